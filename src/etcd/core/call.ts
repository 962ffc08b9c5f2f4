import type { Writable } from 'node:stream';
import { BufferGate } from '../../common/memory/buffer-gate.ts';
import type { BufferHolder } from '../../common/memory/buffer-holder.ts';
import { Outbox } from '../../common/memory/outbox.ts';
import { mebibyte } from '../../common/types.ts';
import { type EtcdError, etcdError, toEtcdError } from '../wire/errors.ts';
import type { Encoded } from '../wire/messages.ts';
import type { EtcdCaller } from './caller.ts';

/** etcd's default limit on a request that writes. */
export const writeMaxBytes = 1.5 * mebibyte;
/** etcd's default limit on any request. */
export const requestMaxBytes = 2 * mebibyte;

/** A call over gRPC or over a JSON route. */
export type Call = {
  readonly caller: EtcdCaller;
  /** Counts the requests, and the response of a unary call, in the buffer budget. */
  readonly memory: BufferHolder;
  /** Whether the client prefers an error to a member without a leader. */
  readonly requiresLeader: boolean;
};

export const buffersFullError = (): EtcdError =>
  etcdError('tooManyRequests', 'requests and responses have used up the memory of this member');

/** Adds to a call's memory. Throws if there is no room, or if the call has ended. */
export function reserve(memory: BufferHolder, bytes: number): void {
  if (memory.tryAdd(bytes)) return;
  throwIfEnded(memory);
  memory.reportDelay();
  throw buffersFullError();
}

/** Stops the work for a call whose client has gone. */
export function throwIfEnded(memory: BufferHolder): void {
  if (memory.isClosed) throw etcdError('timedOut', 'the call has ended');
}

export type StreamFormat = {
  /** Converts a response to the bytes to send. */
  frame(response: Encoded): Encoded;
  /** Ends the response stream with the call's status. */
  finish(error: EtcdError | undefined): void;
};

/** The responses of a streaming call, with backpressure. */
export class ResponseStream {
  /** Resolves when the client has gone or `end` was called. */
  readonly closed: Promise<void>;
  readonly #outbox: Outbox;
  readonly #gate: BufferGate;
  readonly #format: StreamFormat;
  readonly #closing = Promise.withResolvers<void>();
  #drainListeners: (() => void)[] = [];
  #isClosed = false;
  #isEnded = false;

  constructor(output: Writable, { budget, owner }: BufferHolder, format: StreamFormat) {
    this.#outbox = new Outbox(output, budget.open(owner, 'response'));
    this.#gate = new BufferGate(budget.open(owner, 'response'), () => this.#notifyIfDrained());
    this.#format = format;
    this.closed = this.#closing.promise;
    if (output.destroyed) this.#close();
    else output.once('close', () => this.#close());
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Whether the client went away, or its deadline passed, before `end` was called. */
  get isCancelled(): boolean {
    return this.#isClosed && !this.#isEnded;
  }

  get isFull(): boolean {
    return (this.#outbox.isFull || this.#gate.isWaiting) && !this.#isClosed;
  }

  /** Resolves once the stream is not full. */
  drained(): Promise<void> | undefined {
    if (!this.isFull) return undefined;
    if (this.#drainListeners.length === 0) this.#awaitOutbox();
    return new Promise(resolve => this.#drainListeners.push(resolve));
  }

  /**
   * Returns whether the buffer budget has room for a response. If not, the stream is full until the
   * memory has been reserved, and the next call succeeds.
   */
  hasRoomFor(bytes: number): boolean {
    return this.#gate.pass(bytes);
  }

  /** Frees reserved memory that the stream no longer needs. */
  releaseReserved(): void {
    this.#gate.release();
  }

  send(response: Encoded): void {
    if (this.#isClosed) return;
    try {
      this.#outbox.writeAll(this.#format.frame(response));
    } catch (error) {
      const reason = toEtcdError(error);
      if (reason === undefined) throw error;
      this.end(reason);
    }
  }

  end(error?: EtcdError): void {
    if (this.#isClosed) return;
    this.#isEnded = true;
    this.cancel(error);
  }

  /** Like `end`, but on the client's behalf. */
  cancel(error: EtcdError | undefined): void {
    if (this.#isClosed) return;
    this.#close();
    this.#outbox.end(() => this.#format.finish(error));
  }

  #close(): void {
    this.#isClosed = true;
    this.#gate.close();
    this.#closing.resolve();
    this.#notifyIfDrained();
  }

  #awaitOutbox(): void {
    if (!this.#outbox.isFull) return;
    // Only the outbox can be evicted, so a stalled client must not keep a reservation.
    this.#gate.release();
    this.#outbox.onceDrained(() => this.#notifyIfDrained());
  }

  #notifyIfDrained(): void {
    if (this.#drainListeners.length === 0) return;
    if (this.isFull) {
      this.#awaitOutbox();
      return;
    }
    const listeners = this.#drainListeners;
    this.#drainListeners = [];
    for (const listener of listeners) listener();
  }
}
