import { system } from './system.ts';
import { Thread } from './thread.ts';

/** The thread ends after one or two such periods without a reply. A failed one is replaced as late. */
const periodMs = 30_000;

/** A thread for work that its caller can do without. It takes about 10 MiB, so it ends when it is idle. */
export class OnDemandThread<Request, Reply> {
  readonly #getFile: () => URL;
  readonly #timeoutMs: number;
  #thread: Thread<Request, Reply> | undefined;
  #wasUsed = false;

  /** `getFile` throws in a bundle without `import.meta.url`, so it runs only for a request. */
  constructor(getFile: () => URL, timeoutMs: number) {
    this.#getFile = getFile;
    this.#timeoutMs = timeoutMs;
  }

  get isStarted(): boolean {
    return this.#thread !== undefined;
  }

  /** Starts the thread if necessary. After a failure, it rejects at once until the thread is replaced. */
  async request(request: Request, transfers?: ArrayBuffer[]): Promise<Reply> {
    this.#thread ??= this.#start();
    const reply = await this.#thread.request(request, transfers);
    this.#wasUsed = true;
    return reply;
  }

  /** Sends a request that gets no reply, if the thread runs. */
  post(request: Request): void {
    this.#thread?.post(request);
  }

  #start(): Thread<Request, Reply> {
    const thread = new Thread<Request, Reply>(this.#getFile(), {
      timeoutMs: this.#timeoutMs,
      resourceLimits: { maxYoungGenerationSizeMb: 1 },
    });
    const stopIfIdle = (): void => {
      const isIdle = !this.#wasUsed && !thread.isBusy;
      this.#wasUsed = false;
      if (!isIdle) return;
      system.clearTimeout(timer);
      this.#thread = undefined;
      void thread.stop();
    };
    const timer = system.setInterval(stopIfIdle, periodMs).unref();
    return thread;
  }
}
