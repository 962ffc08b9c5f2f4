import type { ValueOf } from '../../common/codec/codec.ts';
import { count, fields } from '../../common/codec/codecs.ts';
import { persistedList } from './retention-state.ts';

/* Where the times of entries go back. This outlasts the entries, whose times are gone with them. */

/** Beyond this number, the oldest steps are merged. */
export const clockStepsMax = 100;

/**
 * Between the entries `first - 1` and `last`, the time fell from at most `fromMs` to at least
 * `toMs`. The two numbers are equal unless steps were merged.
 */
const clockStepCodec = fields({ first: count(), last: count(), fromMs: count(), toMs: count() });
export type ClockStep = ValueOf<typeof clockStepCodec>;

export const clockStepsSection = persistedList(clockStepCodec);

export function addClockStep(steps: readonly ClockStep[], step: ClockStep): readonly ClockStep[] {
  const all = [...steps, step] as const;
  const [oldest, next, ...later] = all;
  if (all.length <= clockStepsMax || next === undefined) return all;
  const merged = {
    first: oldest.first,
    last: next.last,
    fromMs: Math.max(oldest.fromMs, next.fromMs),
    toMs: Math.min(oldest.toMs, next.toMs),
  };
  return [merged, ...later];
}

/** Lists the steps at which an entry before `timeMs` may follow one that is not. */
export const listStepsAcross = (steps: readonly ClockStep[], timeMs: number): ClockStep[] =>
  steps.filter(({ fromMs, toMs }) => toMs < timeMs && timeMs <= fromMs);
