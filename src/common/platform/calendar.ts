import { Cron, CronDate, CronPattern } from 'croner';

/** Evaluates cron patterns in a time zone. */
export type Calendar = {
  /**
   * Returns the first matching time after `afterMs`, in Unix milliseconds. Returns undefined if
   * there is none or the pattern is invalid.
   */
  next(pattern: string, timezone: string, afterMs: number): number | undefined;
};

/** Five cron fields, six with seconds or seven with years, or a shortcut such as `@daily`. */
const cronSyntaxPattern = /^(?:@\w+|\S+(?:\s+\S+){4,6})$/;

/** Many schedules share a pattern and fire together, and one result costs up to a millisecond. */
const recentResults = new Map<string, number | undefined>();
const recentResultsMax = 1000;

/** A calendar based on Croner and the time zone data of Node.js. */
export const cronCalendar: Calendar = {
  next(pattern, timezone, afterMs) {
    const key = JSON.stringify([pattern, timezone, afterMs]);
    if (recentResults.has(key)) return recentResults.get(key);
    if (recentResults.size >= recentResultsMax) recentResults.clear();
    const nextMs = evaluatePattern(expandSteps(pattern), timezone, afterMs);
    recentResults.set(key, nextMs);
    return nextMs;
  },
};

/** The last second, minute, hour, day, month, weekday and year. */
const fieldMaxima = [59, 59, 23, 31, 12, 7, 9999];

/** Rewrites a step that has only a start, such as `5/15`, to the standard form `5-59/15`. */
function expandSteps(pattern: string): string {
  const maxima = fieldMaxima.slice(pattern.split(/\s+/).length === 5 ? 1 : 0);
  return pattern.replaceAll(/\S+/g, field =>
    field.replaceAll(/(?<=^|,)(\w+)\//g, `$1-${maxima.shift()}/`),
  );
}

/** Parses a zone such as `+05:30`, which `Intl` accepts in newer versions of Node.js than 20. */
function parseOffsetMs(timezone: string): number | undefined {
  const [, sign, hours, minutes = 0] =
    /^([+-])([01]\d|2[0-3])(?::?([0-5]\d))?$/.exec(timezone) ?? [];
  if (sign === undefined) return undefined;
  return (sign === '+' ? 60_000 : -60_000) * (60 * Number(hours) + Number(minutes));
}

function evaluatePattern(pattern: string, timezone: string, afterMs: number): number | undefined {
  // `?` can mean the time of parsing, which differs between servers.
  if (!cronSyntaxPattern.test(pattern) || pattern.includes('?')) return undefined;
  const offsetMs = parseOffsetMs(timezone);
  if (offsetMs !== undefined) {
    const localMs = evaluatePattern(pattern, 'UTC', afterMs + offsetMs);
    return localMs === undefined ? undefined : localMs - offsetMs;
  }
  try {
    return (
      findRunInMidnightGap(pattern, timezone, afterMs) ?? findNextRunMs(pattern, timezone, afterMs)
    );
  } catch {
    return undefined;
  }
}

/**
 * Times without a wildcard or step run exactly once across a DST change: a skipped time at the end
 * of the gap, a repeated time at its first occurrence. Other patterns follow elapsed time.
 */
const dstRule = { fixedTimeRule: 'no-wildcard' } as const;

const findNextRunMs = (pattern: string, timezone: string, afterMs: number): number | undefined =>
  new Cron(pattern, { timezone, ...dstRule }).nextRun(new Date(afterMs))?.getTime();

/** Croner drops a run whose DST gap ends at midnight (America/Nuuk). Returns that midnight. */
function findRunInMidnightGap(
  pattern: string,
  timezone: string,
  afterMs: number,
): number | undefined {
  const { isFixedTime, hour } = new CronPattern(pattern, timezone, dstRule);
  if (!isFixedTime || !hour[23]) return undefined;
  const dueLocalMs = findNextRunMs(pattern, 'UTC', toLocalMs(afterMs, timezone));
  if (dueLocalMs === undefined) return undefined;
  const nextDay = new Date(new Date(dueLocalMs).setUTCHours(24));
  const cronDateFields = `${nextDay.getUTCDate()} ${nextDay.getUTCMonth() + 1} * ${nextDay.getUTCFullYear()}`;
  const midnightMs = findNextRunMs(`0 0 0 ${cronDateFields}`, timezone, afterMs);
  if (midnightMs === undefined) return undefined;
  return toLocalMs(midnightMs - 1000, timezone) < dueLocalMs ? midnightMs : undefined;
}

/** The local date and time of an instant, encoded as if it were UTC. */
function toLocalMs(atMs: number, timezone: string): number {
  const { year, month, day, hour, minute, second } = new CronDate(new Date(atMs), timezone);
  return Date.UTC(year, month, day, hour, minute, second);
}

export function isTimezone(name: string): boolean {
  if (parseOffsetMs(name) !== undefined) return true;
  try {
    new Intl.DateTimeFormat('en', { timeZone: name });
    return true;
  } catch {
    return false;
  }
}
