import { cronCalendar } from '../../common/platform/calendar.ts';
import { formatJobId } from '../../machines/jobs/job.ts';
import type { QueryResult } from '../../machines/runtime/registry.ts';
import { nextOccurrence } from '../../machines/schedules/occurrences.ts';
import type { Recurrence } from '../../machines/schedules/schedule.ts';
import { formatDate } from '../core/format-date.ts';
import { stringifyWithRaw } from './job-body.ts';
import { toRetryPolicyBody } from './retry-policy.ts';

type Schedule = QueryResult<'schedules.list'>['schedules'][number];

/** The JSON body of `GET /v1/schedules/{id}`. */
export type ScheduleBody<Data = unknown> = ReturnType<typeof toScheduleFields> & {
  readonly payload: Data;
};

/** Serializes a schedule to JSON. The payload keeps its original bytes. */
export const serializeSchedule = (schedule: Schedule): string =>
  stringifyWithRaw(toScheduleFields(schedule), { payload: schedule.payload });

function toScheduleFields(schedule: Schedule) {
  const { id, timing, queue, type, group, priority, ttlMs, rules, missed } = schedule;
  const nextFireAtMs = nextOccurrence(timing, schedule.throughMs, cronCalendar);
  return {
    id,
    ...toTimingBody(timing),
    next_at: nextFireAtMs === undefined ? null : formatDate(nextFireAtMs),
    fires: schedule.fires.toReversed().map(({ slotMs, job }) => ({
      at: formatDate(slotMs),
      job: job === undefined ? null : formatJobId(job),
    })),
    missed,
    overlap: schedule.overlap,
    queue,
    type,
    group: group === '' ? null : group,
    priority: priority ?? null,
    ttl_ms: ttlMs ?? null,
    ...toRetryPolicyBody(rules),
  };
}

const toTimingBody = (timing: Recurrence) =>
  timing.type === 'every'
    ? { every_ms: timing.everyMs }
    : { cron: timing.pattern, timezone: timing.timezone };
