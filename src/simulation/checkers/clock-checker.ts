import { assertInvariant } from '../core/failure.ts';

/** Tolerance for durations rounded to milliseconds and for consecutive clock readings. */
const roundingToleranceMs = 3;

/** Checks that log time never runs faster than real time, however the wall clocks are stepped. */
export class ClockChecker {
  readonly #clockDrift: number;
  #previous = { logTimeMs: 0, appendedAtMs: 0 };

  constructor(clockDrift: number) {
    this.#clockDrift = clockDrift;
  }

  /** Checks the log time of a command that the leader appended at `appendedAtMs`. */
  checkCommand(logTimeMs: number, appendedAtMs: number): void {
    const elapsedMs = Math.max(0, appendedAtMs - this.#previous.appendedAtMs);
    const advancedMs = logTimeMs - this.#previous.logTimeMs;
    assertInvariant(
      advancedMs <= elapsedMs * (1 + this.#clockDrift) + roundingToleranceMs,
      `log time advanced by ${advancedMs} ms within ${elapsedMs} ms`,
    );
    this.#previous = { logTimeMs, appendedAtMs };
  }
}
