import {
  type Chunk,
  type Credit,
  chunkHeaderBytes,
  encodeChunks,
  firstCreditBytes,
  keepAliveId,
} from '../../api/core/stream-frames.ts';
import { system } from '../../common/platform/system.ts';
import { scheduler } from '../../common/scheduling/scheduler.ts';
import type { GatewayContext } from '../http/context.ts';
import { keepStreamAlive } from '../http/stream-keep-alive.ts';

/** One frame is in flight at a time, so this is also how far streams get ahead of a result. */
const frameMaxBytes = 256 * 1024;
const noBytes = new Uint8Array();

type Write = { bytes: Uint8Array; readonly onFlushed: () => void };

/** Sends the event streams of one socket in turns, each as far as its client has given credit. */
export class StreamChannel {
  readonly #send: (frame: Buffer, onFlushed: () => void) => void;
  readonly #stopKeepAlive: () => void;
  readonly #streams = new Map<number, SocketResponse>();
  /** The streams that may have something to send. The first has waited for longest. */
  readonly #ready = new Set<SocketResponse>();
  #comment: Chunk | undefined;
  #state: 'idle' | 'sending' | 'closed' = 'idle';

  constructor(send: (frame: Buffer, onFlushed: () => void) => void, context: GatewayContext) {
    this.#send = send;
    this.#stopKeepAlive = keepStreamAlive(context, text => {
      this.#comment = { id: keepAliveId, bytes: Buffer.from(text) };
      this.#sendSoon();
    });
  }

  /** Creates the response of the call with this ID. */
  open(id: number): SocketResponse {
    this.#streams.get(id)?.close();
    const stream = new SocketResponse(id, this);
    this.#streams.set(id, stream);
    if (this.#state === 'closed') stream.close();
    return stream;
  }

  addCredits(credits: readonly Credit[]): void {
    for (const [id, bytes] of credits) {
      const stream = this.#streams.get(id);
      if (bytes === 0) stream?.close();
      else stream?.addCredit(bytes);
    }
  }

  close(): void {
    this.#state = 'closed';
    this.#stopKeepAlive();
    for (const stream of this.#streams.values()) stream.close();
  }

  wake(stream: SocketResponse): void {
    this.#ready.add(stream);
    this.#sendSoon();
  }

  forget(stream: SocketResponse): void {
    this.#streams.delete(stream.id);
    this.#ready.delete(stream);
  }

  #sendSoon(): void {
    if (this.#state !== 'idle') return;
    this.#state = 'sending';
    system.setImmediate(this.#sendFrame);
  }

  readonly #sendFrame = (): void => {
    if (this.#state === 'closed') return;
    const chunks = this.#comment === undefined ? [] : [this.#comment];
    const onFlushed: (() => void)[] = [];
    this.#comment = undefined;
    let roomBytes = frameMaxBytes;
    for (const stream of this.#ready) {
      this.#ready.delete(stream);
      const bytes = stream.take(roomBytes, onFlushed);
      if (bytes === undefined) continue;
      chunks.push({ id: stream.id, bytes });
      if (bytes.length === 0) stream.close();
      else this.#ready.add(stream);
      roomBytes -= chunkHeaderBytes + bytes.length;
      if (roomBytes <= 0) break;
    }
    if (chunks.length === 0) this.#onSent();
    else this.#send(encodeChunks(chunks), this.#onSent);
    for (const run of onFlushed) run();
  };

  readonly #onSent = (): void => {
    if (this.#state === 'closed') return;
    this.#state = 'idle';
    if (this.#ready.size > 0 || this.#comment !== undefined) this.#sendSoon();
  };
}

/** The part of a ServerResponse that the route of an event stream uses. */
export class SocketResponse {
  readonly id: number;
  /** Whether it takes no further write. */
  destroyed = false;
  closed = false;
  readonly #channel: StreamChannel;
  readonly #closeListeners: (() => void)[] = [];
  /** The route's outbox counts these bytes, and limits them. */
  #writes: Write[] = [];
  #creditBytes = firstCreditBytes;
  #isEnding = false;

  constructor(id: number, channel: StreamChannel) {
    this.id = id;
    this.#channel = channel;
  }

  writeHead(): void {}

  /** It emits no `error`. */
  on(): void {}

  once(_: 'close', listener: () => void): void {
    this.#closeListeners.push(listener);
  }

  write(bytes: Uint8Array, onFlushed: () => void): void {
    if (this.destroyed) return;
    this.#writes.push({ bytes, onFlushed });
    if (this.#creditBytes > 0) this.#channel.wake(this);
  }

  end(): void {
    this.#isEnding = true;
    if (!this.closed) this.#channel.wake(this);
  }

  /** Ends the stream without its unsent bytes. The client resumes it as after a lost connection. */
  destroy(): void {
    this.destroyed = true;
    this.#writes = [];
    this.end();
  }

  addCredit(bytes: number): void {
    this.#creditBytes += bytes;
    if (this.#writes.length > 0) this.#channel.wake(this);
  }

  /** Returns the next chunk if it may send one, and adds the callback of a write that it completes. */
  take(maxBytes: number, onFlushed: (() => void)[]): Uint8Array | undefined {
    const [write] = this.#writes;
    if (write === undefined) return this.#isEnding ? noBytes : undefined;
    const bytes = write.bytes.subarray(0, Math.min(maxBytes, this.#creditBytes));
    this.#creditBytes -= bytes.length;
    if (bytes.length === write.bytes.length) {
      this.#writes.shift();
      onFlushed.push(write.onFlushed);
    } else write.bytes = write.bytes.subarray(bytes.length);
    return bytes.length > 0 ? bytes : undefined;
  }

  /** Frees the stream without telling the client. */
  close(): void {
    if (this.closed) return;
    this.closed = true;
    this.destroyed = true;
    this.#writes = [];
    this.#channel.forget(this);
    // Thousands of streams close with their socket, which must not block the event loop.
    scheduler.wake(() => {
      for (const listener of this.#closeListeners.splice(0)) listener();
    }, 'closing streams');
  }
}
