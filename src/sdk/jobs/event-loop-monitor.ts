const lookEveryMs = 500;
/** Shorter stalls are normal and are not reported. */
const toldFromMs = 1000;

/** Reports the duration of each event-loop stall after it ends. */
export class StandstillWatch {
  readonly #timer: NodeJS.Timeout;

  constructor(tell: (ms: number) => void) {
    let dueMs = performance.now() + lookEveryMs;
    this.#timer = setInterval(() => {
      const lateMs = performance.now() - dueMs;
      dueMs = performance.now() + lookEveryMs;
      if (lateMs >= toldFromMs) tell(lateMs);
    }, lookEveryMs);
    this.#timer.unref();
  }

  close(): void {
    clearInterval(this.#timer);
  }
}
