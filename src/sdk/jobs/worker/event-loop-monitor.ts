import { system, type Timer } from '../../../common/platform/system.ts';

const checkIntervalMs = 500;
/** Shorter stalls are normal and are not reported. */
const stallThresholdMs = 1000;

/** Reports the duration of each event-loop stall after it ends. */
export class EventLoopMonitor {
  readonly #timer: Timer;

  constructor(onStall: (ms: number) => void) {
    let expectedAtMs = system.now() + checkIntervalMs;
    this.#timer = system.setInterval(() => {
      const lagMs = system.now() - expectedAtMs;
      expectedAtMs = system.now() + checkIntervalMs;
      if (lagMs >= stallThresholdMs) onStall(lagMs);
    }, checkIntervalMs);
    this.#timer.unref();
  }

  close(): void {
    system.clearTimeout(this.#timer);
  }
}
