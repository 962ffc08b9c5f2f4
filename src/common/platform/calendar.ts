import { Cron, CronDate, CronPattern } from 'croner';

/** What people write as patterns; it knows the zones in which their clocks differ. */
export type Calendar = {
  /**
   * The first moment behind one that fits a pattern of cron, in ms since 1970. Undefined: there is
   * none, or nobody could read the pattern.
   */
  next(pattern: string, timezone: string, afterMs: number): number | undefined;
};

/** Of cron: five fields, six with seconds, seven with years; or a name such as `@daily`. */
const patternForm = /^(?:@\w+|\S+(?:\s+\S+){4,6})$/;

/** The calendar of people, with the time zones that Node.js knows. */
export const peoplesCalendar: Calendar = {
  next(pattern, timezone, afterMs) {
    // A question mark would stand for the moment of reading, another one at each server.
    if (!patternForm.test(pattern) || pattern.includes('?')) return undefined;
    try {
      return (
        findRunInMidnightGap(pattern, timezone, afterMs) ?? findRun(pattern, timezone, afterMs)
      );
    } catch {
      return undefined;
    }
  },
};

/**
 * Times without a wildcard or step run exactly once across a DST change: a skipped time at the end
 * of the gap, a repeated time at its first occurrence. Other patterns follow elapsed time.
 */
const dstRule = { fixedTimeRule: 'no-wildcard' } as const;

const findRun = (pattern: string, timezone: string, afterMs: number): number | undefined =>
  new Cron(pattern, { timezone, ...dstRule }).nextRun(new Date(afterMs))?.getTime();

/** Croner drops a run whose DST gap ends at midnight (America/Nuuk). Returns that midnight. */
function findRunInMidnightGap(
  pattern: string,
  timezone: string,
  afterMs: number,
): number | undefined {
  const { isFixedTime, hour } = new CronPattern(pattern, timezone, dstRule);
  if (!isFixedTime || !hour[23]) return undefined;
  const dueLocalMs = findRun(pattern, 'UTC', toLocalMs(afterMs, timezone));
  if (dueLocalMs === undefined) return undefined;
  const nextDay = new Date(new Date(dueLocalMs).setUTCHours(24));
  const date = `${nextDay.getUTCDate()} ${nextDay.getUTCMonth() + 1} * ${nextDay.getUTCFullYear()}`;
  const midnightMs = findRun(`0 0 0 ${date}`, timezone, afterMs);
  if (midnightMs === undefined) return undefined;
  return toLocalMs(midnightMs - 1000, timezone) < dueLocalMs ? midnightMs : undefined;
}

/** The local date and time of an instant, encoded as if it were UTC. */
function toLocalMs(atMs: number, timezone: string): number {
  const { year, month, day, hour, minute, second } = new CronDate(new Date(atMs), timezone);
  return Date.UTC(year, month, day, hour, minute, second);
}

export function isTimezone(name: string): boolean {
  try {
    new Intl.DateTimeFormat('en', { timeZone: name });
    return true;
  } catch {
    return false;
  }
}
