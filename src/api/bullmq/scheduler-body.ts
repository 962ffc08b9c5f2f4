import type { QueryResult } from '../../machines/runtime/registry.ts';
import { formatDate } from '../core/format-date.ts';

type Scheduler = QueryResult<'bullmq.schedulerPage'>['schedulers'][number];

const toTimingBody = ({ everyMs, pattern = '', timezone, clientTimezone }: Scheduler['timing']) =>
  everyMs === undefined
    ? { cron: pattern, timezone: timezone ?? clientTimezone ?? 'UTC' }
    : { every_ms: everyMs };

export const toSchedulerBody = ({ id, queue, name, timing, nextAtMs, job }: Scheduler) => ({
  id,
  queue,
  type: name,
  ...toTimingBody(timing),
  next_at: formatDate(nextAtMs),
  next_job: job ?? null,
});
