import test from 'ava';
import { cronCalendar, isTimezone } from '../../../src/common/platform/calendar.ts';
import { runToEnd } from '../../../src/common/steps.ts';
import { findOccurrences, nextOccurrence } from '../../../src/machines/schedules/occurrences.ts';

const occurrencesBetween = (...input: Parameters<typeof findOccurrences>): number[] =>
  runToEnd(findOccurrences(...input));
const cron = (pattern: string, timezone = 'UTC') => ({ type: 'cron', pattern, timezone }) as const;
const at = (text: string): number => Date.parse(text);
const dates = (times: readonly number[]): string[] =>
  times.map(ms => new Date(ms).toISOString().slice(0, 19));

test('a daily schedule fires exactly once per day across DST changes', t => {
  const early = cron('30 2 * * *', 'Europe/Rome');
  const listOccurrencesBetween = (from: string, to: string): string[] => {
    const span = { throughMs: at(from), nowMs: at(to) };
    return dates(occurrencesBetween(early, span, 10, cronCalendar));
  };
  // On 29 March the clock skips from 02:00 to 03:00. On 25 October, 02:30 occurs twice.
  const march = listOccurrencesBetween('2026-03-28T00:00:00Z', '2026-03-31T00:00:00Z');
  t.deepEqual(march, ['2026-03-28T01:30:00', '2026-03-29T01:00:00', '2026-03-30T00:30:00']);
  const october = listOccurrencesBetween('2026-10-24T00:00:00Z', '2026-10-27T00:00:00Z');
  t.is(october.length, 3);
});

test("findOccurrences finds a schedule's most recent run times after a year of downtime without iterating over all missed runs", t => {
  const span = { throughMs: at('2025-01-01T00:00:00Z'), nowMs: at('2026-01-01T00:00:00Z') };
  let calls = 0;
  const calendar = {
    next(pattern: string, timezone: string, afterMs: number) {
      calls += 1;
      return cronCalendar.next(pattern, timezone, afterMs);
    },
  };
  const seconds = occurrencesBetween(cron('* * * * * *'), span, 2, calendar);
  t.deepEqual(dates(seconds), ['2025-12-31T23:59:59', '2026-01-01T00:00:00']);
  t.true(calls < 100, String(calls));
  t.deepEqual(dates(occurrencesBetween(cron('0 0 1 7 *'), span, 2, calendar)), [
    '2025-07-01T00:00:00',
  ]);
  const every = occurrencesBetween({ type: 'every', everyMs: 7000 }, span, 2, calendar);
  const [last = 0] = every.slice(-1);
  t.is((last - span.throughMs) % 7000, 0);
  t.true(last <= span.nowMs && last > span.nowMs - 7000);
});

test('nextOccurrence returns undefined for an invalid cron pattern or time zone', t => {
  for (const pattern of [
    '',
    'daily',
    '61 * * * *',
    '@reboot',
    '? * * * *',
    '2030-01-01T00:00:00',
  ]) {
    t.is(nextOccurrence(cron(pattern), 0, cronCalendar), undefined, pattern);
  }
  t.is(nextOccurrence(cron('* * * * *', 'Mars/Base'), 0, cronCalendar), undefined);
});

const clockChanges = [
  ['30 2,14 * * *', 'Europe/Berlin', '2026-03-28T20:00Z', ['01:00', '12:30']],
  ['30 2,14 * * *', 'Europe/Berlin', '2026-10-24T20:00Z', ['00:30', '13:30']],
  ['30 1-3 * * *', 'America/New_York', '2026-03-08T00:00Z', ['06:30', '07:00', '07:30']],
  ['15,45 1 * * *', 'America/New_York', '2026-11-01T00:00Z', ['05:15', '05:45']],
  ['15 2,14 * * *', 'Australia/Lord_Howe', '2025-10-04T10:00Z', ['15:30', '03:15']],
  ['@daily', 'America/Santiago', '2025-09-06T20:00Z', ['04:00']],
  ['30 11,23 * * *', 'America/Nuuk', '2025-03-29T20:00Z', ['01:00', '12:30']],
  ['30 11,23 * * *', 'America/Nuuk', '2025-10-25T20:00Z', ['00:30', '13:30']],
] as const;
const hourMs = 3_600_000;

for (const [pattern, timezone, from, expected] of clockChanges) {
  test(`cron pattern "${pattern}" fires once per scheduled time across the DST change in ${timezone} after ${from}`, t => {
    const timing = cron(pattern, timezone);
    const span = { throughMs: at(from), nowMs: at(from) + 20 * hourMs };
    const slots = occurrencesBetween(timing, span, 10, cronCalendar);
    t.deepEqual(
      dates(slots).map(date => date.slice(11, 16)),
      [...expected],
    );
    // A new leader may start searching at any instant, including within the repeated hour.
    for (let ms = span.throughMs; ms < Math.max(...slots); ms += hourMs / 3) {
      t.is(
        nextOccurrence(timing, ms, cronCalendar),
        slots.find(slot => slot > ms),
      );
    }
  });
}

test('an hourly cron pattern fires once per elapsed hour when DST starts and when it ends', t => {
  for (const from of ['2026-03-28T22:00Z', '2026-10-24T22:00Z']) {
    const span = { throughMs: at(from), nowMs: at(from) + 5 * hourMs };
    t.deepEqual(
      occurrencesBetween(cron('0 * * * *', 'Europe/Berlin'), span, 10, cronCalendar),
      [1, 2, 3, 4, 5].map(hours => at(from) + hours * hourMs),
    );
  }
});

test('a UTC offset is a time zone on every version of Node.js', t => {
  const afterMs = Date.UTC(2030, 0, 1);
  const zones = { '+05:30': 'Asia/Kolkata', '-0930': 'Pacific/Marquesas', '+09': 'Asia/Tokyo' };
  for (const [offset, zone] of Object.entries(zones)) {
    t.true(isTimezone(offset));
    t.is(
      cronCalendar.next('0 1 * * MON', offset, afterMs),
      cronCalendar.next('0 1 * * MON', zone, afterMs),
    );
  }
  t.false(isTimezone('+24:00'));
});

test('a cron step may have only a start', t => {
  const afterMs = Date.parse('2030-01-01T00:46Z');
  for (const [pattern, expected] of [
    ['0/15 * * * *', '2030-01-01T01:00Z'],
    ['0 0/5 * * * *', '2030-01-01T00:50Z'],
    ['1,7/20 * * * *', '2030-01-01T00:47Z'],
    ['0 3/6 2/10 FEB/3 *', '2030-02-02T03:00Z'],
    ['0 0 * * 1/2', '2030-01-02T00:00Z'],
  ] as const)
    t.is(cronCalendar.next(pattern, 'UTC', afterMs), Date.parse(expected), pattern);
});

test('a pattern whose last year has passed still has a run after 1970', t => {
  t.is(cronCalendar.next('0 0 0 1 1 * 2025', 'UTC', 0), Date.UTC(2025, 0, 1));
});
