const lookEveryMs = 500;
/** Shorter ones happen in any program. */
const toldFromMs = 1000;

/** Tells afterwards for how long the event loop has stood still. */
export class StandstillWatch {
  readonly #timer: NodeJS.Timeout;

  constructor(tell: (ms: number) => void) {
    let dueMs = performance.now() + lookEveryMs;
    this.#timer = setInterval(() => {
      const lateMs = performance.now() - dueMs;
      dueMs = performance.now() + lookEveryMs;
      if (lateMs >= toldFromMs) tell(lateMs);
    }, lookEveryMs);
    // It keeps no process alive.
    this.#timer.unref();
  }

  close(): void {
    clearInterval(this.#timer);
  }
}
