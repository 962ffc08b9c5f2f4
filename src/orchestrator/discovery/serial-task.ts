const retryDelayMs = 2000;

/** Runs a function one call at a time. Requests made during a call share the next one. */
export class SerialTask {
  readonly #work: () => Promise<void>;
  readonly #onError: (error: Error) => void;
  #current: Promise<unknown> = Promise.resolve();
  #next: Promise<void> | undefined;
  #retryAtMs = 0;

  constructor(work: () => Promise<void>, onError: (error: Error) => void) {
    this.#work = work;
    this.#onError = onError;
  }

  /** Settles with a call that starts after this request. */
  run(): Promise<void> {
    if (this.#next !== undefined) return this.#next;
    const next = this.#current.then(() => {
      this.#next = undefined;
      return this.#work();
    });
    this.#next = next;
    this.#current = next.catch((error: Error) => {
      this.#retryAtMs = performance.now() + retryDelayMs;
      this.#onError(error);
    });
    return next;
  }

  /** Requests a call, unless one has just failed. */
  wake(): void {
    if (performance.now() >= this.#retryAtMs) this.run().catch(() => undefined);
  }
}
