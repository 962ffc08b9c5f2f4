import { system, type Timer } from './system.ts';
import {
  joinParent,
  type StartedThread,
  startThread,
  type ThreadOptions,
} from './thread-channel.ts';

/** A time limit counts ticks instead of reading a clock, so that a pause of the process ends no thread. */
const tickMs = 500;

type ToThread<Request> = { readonly id: number | undefined; readonly request: Request } | 'exit';
type FromThread<Reply, Event> =
  { readonly id: number; readonly reply: Reply } | { readonly event: Event };

export class ThreadTimeoutError extends Error {
  override readonly name = 'ThreadTimeoutError';
}

export type ThreadSettings<Event = never> = ThreadOptions & {
  /** The thread is terminated if it owes a reply and sends none for this long. */
  readonly timeoutMs: number;
  readonly onEvent?: (event: Event) => void;
};

/** A thread that runs `serveRequests`. It keeps the process alive only while it owes a reply. */
export class Thread<Request, Reply, Event = never> {
  /** Resolves to the cause once the thread has exited. */
  readonly exited: Promise<Error>;
  readonly #started: StartedThread;
  readonly #timeoutMs: number;
  readonly #waiters = new Map<number, PromiseWithResolvers<Reply>>();
  readonly #timer: Timer;
  #lastId = 0;
  #silentMs = 0;
  #failure: Error | undefined;

  /** Starts the thread, and throws if that fails. */
  constructor(source: URL | string, { timeoutMs, onEvent, ...options }: ThreadSettings<Event>) {
    this.#timeoutMs = timeoutMs;
    this.#started = startThread(source, options);
    const { worker, port } = this.#started;
    port.on('message', (message: FromThread<Reply, Event>) =>
      'event' in message ? onEvent?.(message.event) : this.#settle(message.id, message.reply),
    );
    worker.on('error', (error: Error) => this.#fail(error));
    this.exited = new Promise(resolve => {
      worker.once('exit', code => {
        system.clearTimeout(this.#timer);
        port.close();
        resolve(this.#fail(new Error(`the thread has exited with code ${code}`)));
      });
    });
    this.#timer = system.setInterval(() => this.#tick(), tickMs).unref();
    port.unref();
    worker.unref();
  }

  get isBusy(): boolean {
    return this.#waiters.size > 0;
  }

  /** Rejects if the thread fails, exits or exceeds its time limit. */
  request(request: Request, transfers?: ArrayBuffer[]): Promise<Reply> {
    return this.#expectReply(id => this.#send({ id, request }, transfers));
  }

  /** Sends a request that gets no reply. */
  post(request: Request): void {
    this.#send({ id: undefined, request });
  }

  /** The thread ends itself, because `terminate()` could interrupt it while it loads a module. */
  async stop(): Promise<void> {
    await this.#expectReply(() => this.#send('exit')).catch(() => undefined);
  }

  async #expectReply(send: (id: number) => void): Promise<Reply> {
    if (this.#failure !== undefined) throw this.#failure;
    const id = ++this.#lastId;
    send(id);
    if (!this.isBusy) this.#started.worker.ref();
    const waiter = Promise.withResolvers<Reply>();
    this.#waiters.set(id, waiter);
    return await waiter.promise;
  }

  #send(message: ToThread<Request>, transfers: ArrayBuffer[] = []): void {
    this.#started.port.postMessage(message, transfers);
  }

  #settle(id: number, reply: Reply): void {
    const waiter = this.#waiters.get(id);
    if (waiter === undefined) return;
    this.#waiters.delete(id);
    this.#silentMs = 0;
    if (!this.isBusy) this.#started.worker.unref();
    waiter.resolve(reply);
  }

  #tick(): void {
    if (!this.isBusy) return;
    this.#silentMs += tickMs;
    if (this.#silentMs <= this.#timeoutMs) return;
    this.#fail(new ThreadTimeoutError(`the thread has not responded for ${this.#timeoutMs} ms`));
    void this.#started.worker.terminate();
  }

  /** Returns the first failure, which is the cause of any other. */
  #fail(error: Error): Error {
    this.#failure ??= error;
    for (const { reject } of this.#waiters.values()) reject(this.#failure);
    this.#waiters.clear();
    return this.#failure;
  }
}

/** Handles the requests of a `Thread`, within that thread. An error in `handle` ends the thread. */
export function serveRequests<Request, Reply>(
  handle: (request: Request) => Reply | Promise<Reply>,
  listTransfers: (reply: Reply) => ArrayBuffer[] = () => [],
): void {
  const { port } = joinParent();
  port.on('message', async (message: ToThread<Request>) => {
    // In a thread, this ends only the thread.
    if (message === 'exit') process.exit(0);
    const { id, request } = message;
    const reply = await handle(request);
    if (id === undefined) return;
    port.postMessage({ id, reply } satisfies FromThread<Reply, never>, listTransfers(reply));
  });
}

/** Calls the `onEvent` of this thread's `Thread`. */
export const postEvent = <Event>(event: Event): void =>
  joinParent().port.postMessage({ event } satisfies FromThread<never, Event>);
