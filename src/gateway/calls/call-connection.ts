import type { IncomingMessage } from 'node:http';
import {
  decodeCalls,
  drainedCloseCode,
  frameKinds,
  type ResultsEncoder,
  socketPath,
  socketReadMaxLength,
} from '../../api/core/call-frames.ts';
import { decodeCredits } from '../../api/core/stream-frames.ts';
import { type BufferHolder, uncountedMaxBytes } from '../../common/memory/buffer-holder.ts';
import { isBacklogFull } from '../../common/memory/outbox.ts';
import { system } from '../../common/platform/system.ts';
import { mebibyte } from '../../common/types.ts';
import type { GatewayContext } from '../http/context.ts';
import type { Exchange } from '../http/exchange.ts';
import { scheduleBeside } from '../http/guards/request-scheduler.ts';
import { holdForRequest } from '../http/request-buffers.ts';
import { formatOwnRole } from '../http/role-header.ts';
import { ResultFrames } from './result-frames.ts';
import type { Call, Carrier, RunCalls } from './run-calls.ts';
import { repeatAlone } from './shared-reads.ts';
import { StreamChannel } from './stream-channel.ts';

/** The part of a WebSocket that a connection uses. */
export type FrameSocket = {
  send(frame: Buffer, onFlushed: () => void): void;
  close(code: number, reason?: string): void;
  pause(): void;
  resume(): void;
};

type Frame = { readonly bytes: Buffer; readonly arrivedAtMs: number };

/** Further frames wait while a socket has this many calls running, or this much to send. */
const [runningCallsMax, unsentMaxBytes] = [512, mebibyte];
/** The socket is not read while this many frames wait. */
const waitingFramesMax = 16;
/** An estimate of the objects that a frame needs beside its bytes. */
const frameOverheadBytes = 256;
const protocolErrorCloseCode = 1002;

/** Serves the frames of one socket, in the order of their arrival. */
export class CallConnection {
  readonly #socket: FrameSocket;
  /** The request that opened the socket. Its response closes with the socket. */
  readonly #upgrade: Exchange;
  readonly #context: GatewayContext;
  readonly #runCalls: RunCalls;
  /** Counts the frames that are arriving, waiting or running. */
  readonly #input: BufferHolder;
  /** Counts the results that the client has not read. */
  readonly #output: BufferHolder;
  /** Writes that commit together share a frame, so that their callers write together again. */
  readonly #writeResults: ResultFrames;
  readonly #waiting: Frame[] = [];
  /** Created for the first event stream. */
  #streams: StreamChannel | undefined;
  #partialBytes = 0;
  /** The calls that have left `#waiting`, until their results are sent. */
  #runningCount = 0;
  #isScheduled = false;
  #isPaused = false;
  /** Set once the connection starts no further frame. */
  #closure: { readonly code: number; readonly reason: string } | undefined;

  constructor(socket: FrameSocket, upgrade: Exchange, context: GatewayContext, runCalls: RunCalls) {
    this.#socket = socket;
    this.#upgrade = upgrade;
    this.#context = context;
    this.#runCalls = runCalls;
    this.#input = holdForRequest(upgrade, 'upload');
    this.#output = holdForRequest(upgrade, 'response');
    this.#output.setState('awaitsClient');
    this.#writeResults = new ResultFrames(this.#send);
  }

  receive(bytes: Buffer): void {
    if (bytes[0] === frameKinds.credits) {
      this.#addCredits(bytes);
      return;
    }
    if (this.#closure !== undefined || !this.#reserve(bytes.length + frameOverheadBytes)) return;
    this.#waiting.push({ bytes, arrivedAtMs: system.now() });
    this.#advance();
  }

  /** Counts the bytes of a frame that has not arrived completely. */
  countPartialFrame(bytes: number): void {
    if (bytes === 0 && this.#partialBytes === 0) return;
    const growth = bytes - this.#partialBytes;
    if (growth <= 0) this.#input.add(growth);
    else if (!this.#reserve(growth)) return;
    this.#partialBytes = bytes;
    this.#advance();
  }

  /** Starts no further frame, and closes the socket once the running calls have their results. */
  drain(reason: string, code = drainedCloseCode): void {
    this.#closure ??= { code, reason };
    for (const { bytes } of this.#waiting.splice(0))
      this.#input.add(-bytes.length - frameOverheadBytes);
    this.#advance();
  }

  #addCredits(frame: Buffer): void {
    try {
      this.#streams?.addCredits(decodeCredits(frame));
    } catch {
      this.drain('a frame is malformed', protocolErrorCloseCode);
    }
  }

  #createStreams(): StreamChannel {
    const streams = new StreamChannel(this.#sendFrame, this.#context);
    this.#upgrade.res.once('close', () => streams.close());
    if (this.#upgrade.res.destroyed) streams.close();
    return streams;
  }

  /** Without room, the client must use plain requests, which wait for memory in turns. */
  #reserve(bytes: number): boolean {
    if (this.#input.tryAdd(bytes)) return true;
    this.drain('its memory for requests is used up');
    this.#socket.pause();
    return false;
  }

  #advance(): void {
    const isBlocked = isBacklogFull(this.#output, unsentMaxBytes);
    this.#input.setState(isBlocked || this.#runningCount === 0 ? 'awaitsClient' : 'busy');
    if (this.#closure !== undefined) {
      if (this.#runningCount === 0) this.#socket.close(this.#closure.code, this.#closure.reason);
      return;
    }
    const mayStart = !this.#isScheduled && !isBlocked && this.#runningCount < runningCallsMax;
    const frame = mayStart ? this.#waiting.shift() : undefined;
    const isFull = this.#waiting.length >= waitingFramesMax;
    if (isFull !== this.#isPaused) this.#socket[isFull ? 'pause' : 'resume']();
    this.#isPaused = isFull;
    if (frame !== undefined) this.#schedule(frame);
  }

  #schedule({ bytes, arrivedAtMs }: Frame): void {
    let calls: Call[];
    try {
      calls = decodeCalls(bytes);
    } catch {
      this.drain('a frame is malformed', protocolErrorCloseCode);
      return;
    }
    const carrier = this.#createCarrier(calls, bytes.length + frameOverheadBytes);
    this.#runningCount += calls.length;
    this.#isScheduled = true;
    scheduleBeside(this.#upgrade.req, carrier.req, arrivedAtMs, () => {
      this.#isScheduled = false;
      this.#runCalls(calls, carrier, this.#context);
      this.#advance();
    });
  }

  #createCarrier(calls: readonly Call[], heldBytes: number): Carrier {
    const { req, res } = this.#upgrade;
    const { host, authorization } = req.headers;
    const headers = { host, authorization, 'x-deadline-ms': calls[0]?.deadlineMs?.toString() };
    const request = { socket: req.socket, method: 'POST', url: socketPath, headers };
    // The reads of two frames stay apart, so that the client works on one while the other runs.
    const readResults = new ResultFrames(this.#send);
    let openCount = calls.length;
    return {
      req: request as unknown as IncomingMessage,
      res,
      requestId: system.randomUUID(),
      readMaxLength: socketReadMaxLength,
      openStream: id => {
        this.#streams ??= this.#createStreams();
        return this.#streams.open(id);
      },
      onStart: (id, isWrite) => {
        const results = isWrite ? this.#writeResults : readResults;
        results.expect();
        return response => {
          openCount -= 1;
          if (openCount === 0) this.#input.add(-heldBytes);
          // A write has had its effect, so only a read can be asked to wait for memory elsewhere.
          const { status, json } = isWrite || this.#hasRoom(response.json) ? response : repeatAlone;
          results.add(id, status, json);
        };
      },
    };
  }

  #hasRoom({ length }: string | Buffer): boolean {
    if (length <= uncountedMaxBytes && !this.#output.budget.isTight) return true;
    if (!this.#output.tryAdd(length)) return false;
    this.#output.add(-length);
    return true;
  }

  readonly #send = (results: ResultsEncoder, count: number): void => {
    if (this.#output.isClosed) return;
    this.#sendFrame(results.finish(formatOwnRole(this.#context)));
    this.#runningCount -= count;
    this.#advance();
  };

  readonly #sendFrame = (frame: Buffer, onFlushed?: () => void): void => {
    const heldBytes = frame.length + frameOverheadBytes;
    this.#output.add(heldBytes);
    this.#socket.send(frame, () => {
      this.#output.setState('awaitsClient');
      this.#output.add(-heldBytes);
      this.#advance();
      onFlushed?.();
    });
  };
}
