import {
  decodeResults,
  encodeCalls,
  type FrameCall,
  frameKinds,
} from '../../api/core/call-frames.ts';
import { noLeaderComment } from '../../api/core/problem.ts';
import { sharedCallsMax } from '../../api/core/shared-calls.ts';
import {
  type Credit,
  creditsPerFrameMax,
  decodeChunks,
  encodeCredits,
  firstCreditBytes,
  keepAliveId,
} from '../../api/core/stream-frames.ts';
import { type AbortSource, onAbort } from '../../common/platform/abort.ts';
import { startTimer } from '../../common/platform/response-timer.ts';
import { system } from '../../common/platform/system.ts';
import { mebibyte } from '../../common/types.ts';
import type { StreamResponse } from '../http/event-stream.ts';
import type { GatewaySocket, OpenSocket } from '../http/gateway-socket.ts';
import { CallCollector } from './call-collector.ts';
import { firstAttemptMaxMs } from './retry.ts';

export type StreamSocketOwner = {
  onNoLeader(): void;
  /** `wasOpen` is false if the socket was refused, or could not connect. */
  onClosed(wasOpen: boolean): void;
};

/** The gateway sends a comment every 10 s. */
export const streamSilenceMaxMs = 15_000;
/** The gateway's default for a plain request. */
const startDeadlineMs = 5000;
/** A stream's window grows up to this size while it limits the stream. */
const windowMaxBytes = mebibyte;

/**
 * A WebSocket that carries the event streams of one gateway, and keeps the process alive. Calls have
 * another, so that they never wait behind events, and their timeouts interrupt no stream.
 */
export class StreamSocket {
  readonly #owner: StreamSocketOwner;
  readonly #socket: GatewaySocket;
  readonly #streams = new Map<number, Inbox>();
  readonly #opened = Promise.withResolvers<boolean>();
  readonly #calls = new CallCollector<FrameCall<string | undefined>>(sharedCallsMax, calls =>
    this.#send(encodeCalls(calls)),
  );
  readonly #credits = new CallCollector<Credit>(creditsPerFrameMax, credits =>
    this.#send(encodeCredits(credits)),
  );
  #state: 'connecting' | 'open' | 'closed' = 'connecting';
  #lastId = keepAliveId;
  #heardAtMs = 0;
  #stopTimer: () => void;

  constructor(url: string, open: OpenSocket, owner: StreamSocketOwner) {
    this.#owner = owner;
    this.#socket = open(url, {
      onOpen: () => this.#onOpen(),
      onFrame: frame => this.#guard(() => this.#receive(frame)),
      onClose: reason => this.close(new Error(reason)),
    });
    this.#stopTimer = startTimer(firstAttemptMaxMs, () => this.close(new Error('timed out')));
  }

  /** Waits for the socket, and for the start of the stream. Returns undefined if the socket is refused. */
  async request(
    path: string,
    lastEventId: string | undefined,
    signal: AbortSource,
  ): Promise<StreamResponse | undefined> {
    this.#lastId += 1;
    const id = this.#lastId;
    const inbox = new Inbox(bytes => this.#credits.add([id, bytes], 0, false));
    this.#streams.set(id, inbox);
    onAbort(signal, () => this.#cancel(id, signal.reason));
    if (!(await Promise.race([this.#opened.promise, inbox.wait().then(() => true)])))
      return undefined;
    const call = { id, method: 'GET', path, deadlineMs: startDeadlineMs, body: lastEventId };
    if (this.#streams.has(id))
      this.#calls.add({ ...call, idempotencyKey: undefined }, path.length, false);
    return await inbox.respond();
  }

  /** Fails the streams, after the bytes that they have received. */
  close(error: unknown): void {
    if (this.#state === 'closed') return;
    const wasOpen = this.#state === 'open';
    this.#state = 'closed';
    this.#stopTimer();
    this.#socket.terminate();
    this.#opened.resolve(false);
    this.#owner.onClosed(wasOpen);
    for (const inbox of this.#streams.values()) inbox.end({ error });
    this.#streams.clear();
  }

  #onOpen(): void {
    if (this.#state !== 'connecting') return;
    this.#state = 'open';
    this.#heardAtMs = system.now();
    this.#stopTimer();
    this.#checkSilence();
    this.#opened.resolve(true);
  }

  #checkSilence(): void {
    const leftMs = this.#heardAtMs + streamSilenceMaxMs - system.now();
    if (leftMs > 0) this.#stopTimer = startTimer(leftMs, () => this.#checkSilence());
    else this.close(new Error(`the gateway sent nothing for ${streamSilenceMaxMs} ms`));
  }

  #receive(frame: Buffer): void {
    this.#heardAtMs = system.now();
    if (frame[0] === frameKinds.chunks) {
      for (const { id, bytes } of decodeChunks(frame)) this.#receiveChunk(id, bytes);
      return;
    }
    const [, ...items] = decodeResults(frame);
    for (let at = 0; at < items.length; at += 3) {
      const [id, status, body] = items.slice(at, at + 3) as [number, number, unknown];
      if (status >= 300) this.#end(id, { refusal: { status, text: JSON.stringify(body) } });
    }
  }

  #receiveChunk(id: number, bytes: Buffer): void {
    const inbox = this.#streams.get(id);
    if (id === keepAliveId) {
      if (bytes.includes(noLeaderComment)) this.#owner.onNoLeader();
    } else if (bytes.length === 0) this.#end(id, {});
    // A cancellation can reach the gateway before the stream has started there.
    else if (inbox === undefined) this.#credits.add([id, 0], 0, false);
    else inbox.add(bytes);
  }

  #cancel(id: number, error: unknown): void {
    if (this.#streams.has(id)) this.#credits.add([id, 0], 0, false);
    this.#end(id, { error });
  }

  #end(id: number, ending: Ending): void {
    this.#streams.get(id)?.end(ending);
    if (this.#streams.delete(id) && this.#streams.size === 0) this.close(undefined);
  }

  #send(frame: Buffer): void {
    if (this.#state === 'open') this.#guard(() => this.#socket.send(frame));
  }

  #guard(run: () => void): void {
    try {
      run();
    } catch (error) {
      this.close(error);
    }
  }
}

type Ending = {
  readonly error?: unknown;
  readonly refusal?: { readonly status: number; readonly text: string };
};

/** Holds the unread bytes of one stream, and gives the gateway credit as they are read. */
class Inbox {
  readonly #addCredit: (bytes: number) => void;
  /** A copy in Latin-1. Views would keep whole frames alive, with the bytes of other streams. */
  #unread = '';
  #windowBytes = firstCreditBytes;
  /** The part of the window that has been read, and not yet given back. */
  #dueBytes = 0;
  #ending: Ending | undefined;
  #wake: (() => void) | undefined;

  constructor(addCredit: (bytes: number) => void) {
    this.#addCredit = addCredit;
  }

  add(bytes: Buffer): void {
    this.#unread += bytes.toString('latin1');
    this.#wake?.();
  }

  end(ending: Ending): void {
    this.#ending = ending;
    this.#wake?.();
  }

  /** Resolves once there are unread bytes, or the stream has ended. */
  wait(): Promise<void> {
    return new Promise(resolve => {
      if (this.#unread !== '' || this.#ending !== undefined) resolve();
      else this.#wake = resolve;
    });
  }

  async respond(): Promise<StreamResponse> {
    await this.wait();
    const { status = 200, text = '' } = this.#ending?.refusal ?? {};
    const body = this.#read();
    return { ok: status === 200, status, body, isMonitored: true, text: async () => text };
  }

  async *#read(): AsyncGenerator<Buffer, void> {
    for (await this.wait(); this.#unread !== ''; await this.wait()) yield this.#take();
    if (this.#ending?.error !== undefined) throw this.#ending.error;
  }

  #take(): Buffer {
    const bytes = Buffer.from(this.#unread, 'latin1');
    this.#unread = '';
    this.#dueBytes += bytes.length;
    if (2 * this.#dueBytes < this.#windowBytes || this.#ending !== undefined) return bytes;
    const mayGrow = 4 * bytes.length >= this.#windowBytes && this.#windowBytes < windowMaxBytes;
    const growth = mayGrow ? this.#windowBytes : 0;
    this.#addCredit(this.#dueBytes + growth);
    this.#windowBytes += growth;
    this.#dueBytes = 0;
    return bytes;
  }
}
