import { dayMs } from '../../common/units.ts';
import type { MonotonicMs, WallMs } from '../../consensus/state/types.ts';
import type { Random } from './random.ts';

/**
 * The shortest simulated system suspend. A server could not tell a shorter one from the normal
 * delay between reading its two clocks.
 */
const minSuspendMs = 15;

/** A machine's monotonic and wall clocks, with random offsets and drift. */
export class SimulatedClock {
  readonly #rate: number;
  readonly #random: Random;
  #offsetMs: number;
  #wallOffsetMs: number;
  #suspendedAtMs: number | undefined;

  /**
   * Creates a clock. `random` picks its drift and initial monotonic offset. `offsetRandom` picks
   * wall-clock offsets and the offsets after reboots.
   */
  constructor(driftMax: number, random: Random, offsetRandom: Random) {
    // Prefer the maximum drift, which is the most likely to expose bugs.
    this.#rate = 1 + random.pick([-1, 1, random.between(-1, 1)]) * driftMax;
    this.#offsetMs = random.between(0, 1e6);
    this.#random = offsetRandom;
    this.#wallOffsetMs = this.#randomWallOffset();
  }

  at(simulationMs: number): MonotonicMs {
    return (this.#offsetMs + this.#rate * simulationMs) as MonotonicMs;
  }

  /** Returns the wall-clock time. It may be days off, so correctness must not depend on it. */
  wallAt(simulationMs: number): WallMs {
    return Math.floor(1e12 + this.#wallOffsetMs + this.#rate * simulationMs) as WallMs;
  }

  /** Converts a duration on this clock to drift-free simulation time. */
  trueDuration(durationMs: number): number {
    return durationMs / this.#rate;
  }

  /** Makes the wall clock jump by `stepMs`, or else to a random time. */
  set(stepMs?: number): void {
    this.#wallOffsetMs =
      stepMs === undefined ? this.#randomWallOffset() : this.#wallOffsetMs + stepMs;
  }

  /** Starts a system suspend, during which the monotonic clock does not advance. */
  suspend(simulationMs: number): void {
    this.#suspendedAtMs ??= simulationMs;
  }

  resume(simulationMs: number): void {
    const suspendedMs = simulationMs - (this.#suspendedAtMs ?? simulationMs);
    this.#suspendedAtMs = undefined;
    if (suspendedMs > minSuspendMs) this.#offsetMs -= this.#rate * suspendedMs;
  }

  /** Resets the monotonic clock to a random origin, as a reboot does. */
  reboot(): void {
    this.#suspendedAtMs = undefined;
    this.#offsetMs = this.#random.between(0, 1e6);
  }

  #randomWallOffset(): number {
    return this.#random.between(-3, 3) * dayMs;
  }
}
