import { createHook } from 'node:async_hooks';
import { renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Duplex } from 'node:stream';
import { isMainThread } from 'node:worker_threads';

/*
 * Preloaded into each server of `npm run bench -- account`. On SIGUSR2, it writes its counts to
 * `$ACCOUNT_DIRECTORY/PID`.
 */

export type ProbeCounts = typeof counts;

const counts = {
  messages: 0,
  envelopeBytes: 0,
  timers: 0,
  immediates: 0,
  threadPoolTrips: 0,
  eventLoopTurns: 0,
};

/** A message between servers starts with its envelope, after gRPC's five-byte prefix. */
const envelopeTagOffset = 5;
const envelopeTag = 0x0a;

function readEnvelopeBytes(frame: Buffer): number {
  const [tag, low = 0, high = 0] = frame.subarray(envelopeTagOffset);
  if (tag !== envelopeTag) return 0;
  return low < 128 ? low : low - 128 + 128 * high;
}

/** grpc-js calls `write` once per message. Unary responses to the client use `end`. */
function countMessages(): void {
  const { write } = Duplex.prototype;
  Duplex.prototype.write = function (this: Duplex, ...args: unknown[]): boolean {
    if (this.constructor.name.endsWith('Http2Stream')) {
      counts.messages += 1;
      counts.envelopeBytes += readEnvelopeBytes(args[0] as Buffer);
    }
    return Reflect.apply(write, this, args);
  };
}

function countResource(_id: number, type: string): void {
  if (type === 'Timeout') counts.timers += 1;
  else if (type === 'Immediate') counts.immediates += 1;
  else if (type.startsWith('FSREQ')) counts.threadPoolTrips += 1;
}

function report(directory: string): void {
  const path = join(directory, String(process.pid));
  counts.eventLoopTurns = performance.nodeTiming.uvMetricsInfo.loopCount;
  writeFileSync(`${path}.tmp`, JSON.stringify(counts));
  renameSync(`${path}.tmp`, path);
}

const directory = process.env['ACCOUNT_DIRECTORY'];
if (isMainThread && directory !== undefined) {
  countMessages();
  createHook({ init: countResource }).enable();
  process.on('SIGUSR2', () => report(directory));
}
