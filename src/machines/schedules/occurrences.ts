import type { Calendar } from '../../common/platform/calendar.ts';
import type { Recurrence } from './schedule.ts';

/** Returns the first occurrence after `atMs`, or undefined if there is none. */
export function slotAfter(
  timing: Recurrence,
  atMs: number,
  calendar: Calendar,
): number | undefined {
  if (timing.type === 'every') return atMs + timing.everyMs;
  return calendar.next(timing.pattern, timing.timezone, atMs);
}

const firstSpanMs = 60_000;
const growth = 8;

/**
 * Returns the latest `max` occurrences in `(throughMs, nowMs]`. It searches backwards in growing
 * windows, so a year of downtime does not require enumerating every occurrence.
 */
export function slotsBetween(
  timing: Recurrence,
  { throughMs, nowMs }: { readonly throughMs: number; readonly nowMs: number },
  max: number,
  calendar: Calendar,
): number[] {
  if (timing.type === 'every') {
    const { everyMs } = timing;
    const count = Math.max(0, Math.floor((nowMs - throughMs) / everyMs));
    const kept = Math.min(count, max);
    return Array.from({ length: kept }, (_, n) => throughMs + (count - kept + n + 1) * everyMs);
  }
  for (let spanMs = firstSpanMs; ; spanMs *= growth) {
    const slotsMs: number[] = [];
    const fromMs = Math.max(throughMs, nowMs - spanMs);
    for (let atMs: number | undefined = fromMs; ; ) {
      atMs = slotAfter(timing, atMs, calendar);
      if (atMs === undefined || atMs > nowMs) break;
      slotsMs.push(atMs);
    }
    if (slotsMs.length >= max || fromMs === throughMs) return slotsMs.slice(-max);
  }
}
