import type { ConditionReport } from '../../common/conditions/condition.ts';
import type { Clock } from './environment.ts';

/** A single pause is only logged. This many within `windowMs` are a condition. */
const reportedCountMin = 3;
const windowMs = 60_000;

type Pause = { readonly endedAtMs: number; readonly durationMs: number };

/** Remembers the recent pauses of this process. */
export class PauseHistory {
  readonly #clock: Pick<Clock, 'monotonicNow'>;
  #pauses: readonly Pause[] = [];

  constructor(clock: Pick<Clock, 'monotonicNow'>) {
    this.#clock = clock;
  }

  record(durationMs: number): void {
    this.#pauses = [...this.#listRecent(), { endedAtMs: this.#clock.monotonicNow(), durationMs }];
  }

  listConditions(server: string): ConditionReport[] {
    const durationsMs = this.#listRecent().map(({ durationMs }) => durationMs);
    if (durationsMs.length < reportedCountMin) return [];
    const cause =
      `the process of ${server} was paused or busy ${durationsMs.length} times in the last ` +
      `minute, for up to ${Math.max(...durationsMs)} ms`;
    return [{ code: 'processPaused', cause }];
  }

  #listRecent(): readonly Pause[] {
    const sinceMs = this.#clock.monotonicNow() - windowMs;
    return this.#pauses.filter(({ endedAtMs }) => endedAtMs > sinceMs);
  }
}
