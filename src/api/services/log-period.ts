import { z } from 'zod';
import { dayMs } from '../../common/units.ts';
import { parseDurationMs } from '../../orchestrator/compose/keys/scalars.ts';

export const tailMaxLines = 10_000;
const defaultTailLines = 100;

/** A period would otherwise be cut to its last lines without notice. */
export const getDefaultTail = (sinceMs: number | undefined): number =>
  sinceMs === undefined ? defaultTailLines : tailMaxLines;

/** `Date.parse` takes 30 February for a day in March. */
const isCalendarDate = (date: string): boolean => z.iso.date().safeParse(date).success;

/** Parses a date, or a duration before now, into Unix milliseconds. Returns NaN if it is neither. */
function parseLogTime(text: string): number {
  if (/^\d{4}-\d\d-\d\d(T\d\d:\d\d(:\d\d(\.\d+)?)?(Z|[+-]\d\d:\d\d)?)?$/.test(text))
    return isCalendarDate(text.slice(0, 10))
      ? Date.parse(text.includes('T') ? text : `${text}T00:00`)
      : Number.NaN;
  const days = /^(\d+)d$/.exec(text)?.[1];
  return Date.now() - (days === undefined ? parseDurationMs(text) : Number(days) * dayMs);
}

export const logTimeSchema = z
  .string()
  .refine(text => !Number.isNaN(parseLogTime(text)), {
    error: 'expected a duration such as 10m, 2h or 7d, or a time such as 2027-01-31T14:00:00Z',
  })
  .transform(text => Math.max(0, parseLogTime(text)));

/** Returns why a period cannot be read, if it cannot. */
export function checkPeriod(period: {
  readonly since?: number | undefined;
  readonly until?: number | undefined;
  readonly follow?: boolean | undefined;
}): string | undefined {
  const { since = 0, until, follow } = period;
  if (until === undefined) return undefined;
  if (follow === true) return 'cannot be combined with following the logs';
  return until < since ? 'is earlier than "since"; a duration counts back from now' : undefined;
}
