import { peoplesCalendar } from '../../common/platform/calendar.ts';
import { idOfNumber } from '../../machines/jobs/job.ts';
import type { QueryAnswer } from '../../machines/runtime/registry.ts';
import { slotAfter } from '../../machines/schedules/occurrences.ts';
import type { Recurrence } from '../../machines/schedules/schedule.ts';
import { dateOf, withWritten } from './job-body.ts';
import { rulesBody } from './retry-policy.ts';

type Scheduled = QueryAnswer<'schedules.list'>['schedules'][number];

/** Serializes a schedule to JSON. The payload keeps its original bytes. */
export function scheduleText(scheduled: Scheduled): string {
  const { id, timing, queue, type, group, priority, ttlMs, rules, missed } = scheduled;
  const nextMs = slotAfter(timing, scheduled.throughMs, peoplesCalendar);
  const body = {
    id,
    ...timingBody(timing),
    next_at: nextMs === undefined ? null : dateOf(nextMs),
    fires: scheduled.fires.toReversed().map(({ slotMs, job }) => ({
      at: dateOf(slotMs),
      job: job === undefined ? null : idOfNumber(job),
    })),
    ...{ missed, overlap: scheduled.overlap, queue, type },
    group: group === '' ? null : group,
    priority: priority ?? null,
    ttl_ms: ttlMs ?? null,
    ...rulesBody(rules),
  };
  return withWritten(body, { payload: scheduled.payload });
}

const timingBody = (timing: Recurrence) =>
  timing.type === 'every'
    ? { every_ms: timing.everyMs }
    : { cron: timing.pattern, timezone: timing.timezone };
