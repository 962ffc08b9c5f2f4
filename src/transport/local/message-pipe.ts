import { EventEmitter } from 'node:events';
import { Metadata, type StatusObject, status } from '@grpc/grpc-js';
import { system } from '../../common/platform/system.ts';

/*
 * Hands the messages of a call from a client to a handler in the same process, and back. The two
 * ends have those members of gRPC's calls that the write path uses.
 */

/** The client's end of a call, over the network or through a pipe. */
export type ClientCall<Request, Reply> = {
  readonly writableEnded: boolean;
  write(request: Request, onFlushed?: () => void): unknown;
  on(event: 'data', listener: (reply: Reply) => void): unknown;
  on(event: 'error', listener: (error: Error) => void): unknown;
  on(event: 'end', listener: () => void): unknown;
  once(event: 'data', listener: (reply: Reply) => void): unknown;
  removeAllListeners(event: 'data'): unknown;
  pause(): unknown;
  resume(): unknown;
  cancel(): void;
};

/** Runs a task in the server. A simulated server may delay or drop it. */
export type Enter = (run: () => void) => void;

export type PipeOptions = {
  readonly metadata: Metadata;
  /** The only request of a server-streaming method. */
  readonly request?: unknown;
  /** These fill in the defaults that decoding would. */
  readonly completeRequest?: (request: never) => unknown;
  readonly completeReply: (reply: never) => unknown;
  readonly enter: Enter;
};

type Status = Omit<StatusObject, 'metadata'> & { readonly metadata?: Metadata | undefined };

/** Status output shows callers as `host:port`. Port 0 stands for a call without a socket. */
export const localPeer = '127.0.0.1:0';

/** One direction. Delivery is deferred, because neither the host nor the client is reentrant. */
class Inbox {
  readonly #enter: Enter;
  readonly #deliveries: (() => void)[] = [];
  #isPaused = false;
  #isScheduled = false;

  constructor(enter: Enter) {
    this.#enter = enter;
  }

  get length(): number {
    return this.#deliveries.length;
  }

  add(deliver: () => void): void {
    this.#deliveries.push(deliver);
    this.#schedule();
  }

  setPaused(isPaused: boolean): void {
    this.#isPaused = isPaused;
    this.#schedule();
  }

  /** Drops the messages that wait, and delivers only this one. */
  replace(deliver: () => void): void {
    this.#deliveries.splice(0, this.length, deliver);
    this.setPaused(false);
  }

  #schedule(): void {
    if (this.#isScheduled || this.#isPaused || this.length === 0) return;
    this.#isScheduled = true;
    system.nextTick(() => this.#enter(this.#deliverNext));
  }

  readonly #deliverNext = (): void => {
    this.#isScheduled = false;
    const deliver = this.#isPaused ? undefined : this.#deliveries.shift();
    this.#schedule();
    deliver?.();
  };
}

export class MessagePipe extends EventEmitter {
  readonly server: ServerEnd;
  /** True once the call has ended for any reason. */
  writableEnded = false;
  readonly #options: PipeOptions;
  readonly #requests: Inbox;
  readonly #replies = new Inbox(run => run());

  constructor(handle: (call: ServerEnd) => void, options: PipeOptions) {
    super();
    this.#options = options;
    this.#requests = new Inbox(options.enter);
    this.server = new ServerEnd(this, options, this.#requests, this.#replies);
    this.#requests.add(() => handle(this.server));
  }

  write(request: unknown, onFlushed?: () => void): void {
    if (this.writableEnded) return;
    const message = this.#options.completeRequest?.(request as never);
    this.#requests.add(() => {
      this.server.emit('data', message);
      onFlushed?.();
    });
  }

  pause(): void {
    this.#replies.setPaused(true);
  }

  resume(): void {
    this.#replies.setPaused(false);
  }

  cancel(): void {
    this.finish({ code: status.CANCELLED, details: 'Cancelled on client' });
  }

  /** Ends the call, after the replies that wait. Only the first status counts. */
  finish({ code, details, metadata = new Metadata() }: Status): void {
    if (this.writableEnded) return;
    this.writableEnded = true;
    this.#requests.replace(() => this.server.emit('cancelled'));
    this.#replies.add(() => {
      if (code === status.OK) this.emit('end');
      else this.emit('error', Object.assign(new Error(details), { code, details, metadata }));
    });
    this.emit('finished');
  }
}

export class ServerEnd extends EventEmitter {
  readonly metadata: Metadata;
  readonly request: unknown;
  readonly #client: MessagePipe;
  readonly #completeReply: PipeOptions['completeReply'];
  readonly #requests: Inbox;
  readonly #replies: Inbox;

  constructor(client: MessagePipe, options: PipeOptions, requests: Inbox, replies: Inbox) {
    super();
    this.metadata = options.metadata;
    this.request = options.request;
    this.#client = client;
    this.#completeReply = options.completeReply;
    this.#requests = requests;
    this.#replies = replies;
    // A handler fails a call by emitting its status as an error.
    this.on('error', ({ code = status.UNKNOWN, details = '', metadata }: Partial<Status>) =>
      client.finish({ code, details, metadata }),
    );
  }

  get cancelled(): boolean {
    return this.#client.writableEnded;
  }

  get writableEnded(): boolean {
    return this.cancelled;
  }

  get writableLength(): number {
    return this.#replies.length;
  }

  write(reply: unknown, onFlushed?: () => void): void {
    if (this.cancelled) return;
    const message = this.#completeReply(reply as never);
    this.#replies.add(() => {
      this.#client.emit('data', message);
      onFlushed?.();
    });
  }

  pause(): void {
    if (!this.cancelled) this.#requests.setPaused(true);
  }

  resume(): void {
    this.#requests.setPaused(false);
  }

  end(): void {
    this.#client.finish({ code: status.OK, details: 'OK' });
  }

  getPeer(): string {
    return localPeer;
  }

  /** Our clients read no response metadata. */
  sendMetadata(): void {}
}
