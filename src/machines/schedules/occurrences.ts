import type { Calendar } from '../../common/platform/calendar.ts';
import type { Steps } from '../../common/steps.ts';
import type { Recurrence } from './schedule.ts';

/** Returns the first occurrence after `atMs`, or undefined if there is none. */
export function nextOccurrence(
  timing: Recurrence,
  atMs: number,
  calendar: Calendar,
): number | undefined {
  if (timing.type === 'every') return atMs + timing.everyMs;
  return calendar.next(timing.pattern, timing.timezone, atMs);
}

const initialWindowMs = 1000;
const windowGrowthFactor = 8;

/**
 * Returns the latest `max` occurrences in `(throughMs, nowMs]`. It searches backwards in growing
 * windows, so a year of downtime does not require enumerating every occurrence. Each one that it
 * finds is a step.
 */
export function* findOccurrences(
  timing: Recurrence,
  { throughMs: processedThroughMs, nowMs }: { readonly throughMs: number; readonly nowMs: number },
  occurrencesMax: number,
  calendar: Calendar,
): Steps<number[]> {
  if (timing.type === 'every') {
    const { everyMs } = timing;
    const count = Math.max(0, Math.floor((nowMs - processedThroughMs) / everyMs));
    const resultCount = Math.min(count, occurrencesMax);
    return Array.from(
      { length: resultCount },
      (_, n) => processedThroughMs + (count - resultCount + n + 1) * everyMs,
    );
  }
  for (let windowMs = initialWindowMs; ; windowMs *= windowGrowthFactor) {
    const timesMs: number[] = [];
    // Whole seconds let schedules with the same pattern share the calendar's results.
    const fromMs = Math.max(processedThroughMs, Math.floor((nowMs - windowMs) / 1000) * 1000);
    for (let atMs: number | undefined = fromMs; ;) {
      atMs = nextOccurrence(timing, atMs, calendar);
      if (atMs === undefined || atMs > nowMs) break;
      timesMs.push(atMs);
      yield;
    }
    if (timesMs.length >= occurrencesMax || fromMs === processedThroughMs)
      return timesMs.slice(-occurrencesMax);
  }
}
