import type { BufferHolder } from '../../common/memory/buffer-holder.ts';
import { scheduler } from '../../common/scheduling/scheduler.ts';
import type { Steps } from '../../common/steps.ts';
import { mebibyte } from '../../common/types.ts';
import { etcdError } from '../wire/errors.ts';
import type { Encoded } from '../wire/messages.ts';
import { buffersFullError, throwIfEnded } from './call.ts';
import { requestTimeoutMs } from './leader-link.ts';

/** gRPC needs the length of a message first, so a response is encoded in full before it is sent. */
const responseMaxBytes = 512 * mebibyte;

/** Counts a response in the buffer budget while it is being encoded. */
export class ResponseMeter {
  /** The size so far. */
  bytes = 0;
  /** Set once the budget has no room. The encoder then only reports sizes, and keeps nothing. */
  isMeasuring = false;
  readonly #memory: BufferHolder;
  readonly #reservedBytes: number | undefined;

  constructor(memory: BufferHolder, reservedBytes?: number) {
    this.#memory = memory;
    this.#reservedBytes = reservedBytes;
  }

  /** Throws if the response is too large or the call has ended. */
  add(bytes: number): void {
    throwIfEnded(this.#memory);
    this.bytes += bytes;
    if (this.bytes > responseMaxBytes) {
      const limit = `${responseMaxBytes / mebibyte} MiB`;
      throw etcdError('tooManyRequests', `the response exceeds ${limit}; read in pages`);
    }
    if (this.#reservedBytes === undefined) this.isMeasuring ||= !this.#memory.tryAdd(bytes);
    else if (this.bytes > this.#reservedBytes) this.#memory.add(bytes);
  }
}

/**
 * Encodes a response from immutable state. One that does not fit is measured, and encoded again
 * once there is room, because partial responses that waited for each other could fill the budget.
 */
export async function encodeWithinBudget(
  memory: BufferHolder,
  expectedBytes: number,
  encode: (meter: ResponseMeter) => Steps<Encoded>,
): Promise<Encoded> {
  const requestBytes = memory.bytes;
  memory.setStage('response');
  const meter = new ResponseMeter(memory);
  const steps = encode(meter);
  // Most responses take one step, and must not wait for long ones.
  const first = steps.next();
  const response = first.done ? first.value : await scheduler.run(expectedBytes, steps);
  if (!meter.isMeasuring) return response;
  memory.resize(requestBytes);
  // Awaiting here would keep the partial response in memory.
  return memory.waitFor(meter.bytes, requestTimeoutMs).then(hasRoom => {
    if (!hasRoom) throw buffersFullError();
    return scheduler.run(meter.bytes, encode(new ResponseMeter(memory, meter.bytes)));
  });
}
