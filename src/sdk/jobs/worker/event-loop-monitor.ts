const checkIntervalMs = 500;
/** Shorter stalls are normal and are not reported. */
const stallThresholdMs = 1000;

/** Reports the duration of each event-loop stall after it ends. */
export class EventLoopMonitor {
  readonly #timer: NodeJS.Timeout;

  constructor(onStall: (ms: number) => void) {
    let expectedAtMs = performance.now() + checkIntervalMs;
    this.#timer = setInterval(() => {
      const lagMs = performance.now() - expectedAtMs;
      expectedAtMs = performance.now() + checkIntervalMs;
      if (lagMs >= stallThresholdMs) onStall(lagMs);
    }, checkIntervalMs);
    this.#timer.unref();
  }

  close(): void {
    clearInterval(this.#timer);
  }
}
