import { z } from 'zod';
import { isTimezone, peoplesCalendar } from '../../common/platform/calendar.ts';
import { everyMinMs } from '../../machines/contract/input-rules.ts';
import { nameMaxBytes } from '../../machines/jobs/job.ts';
import type { Operation } from '../../machines/runtime/registry.ts';
import type { Recurrence } from '../../machines/schedules/schedule.ts';
import { writtenMember } from '../core/raw-json.ts';
import { milliseconds, nameUpTo } from './job-fields.ts';
import { workFields, workOf } from './new-jobs.ts';

/* Validates a schedule and converts it to a `schedules.put` operation. */

const cronProblem = 'expected a cron pattern with a future occurrence, such as "0 8 * * MON-FRI"';

export const scheduleShape = z
  .strictObject({
    cron: z.string({ error: cronProblem }).max(nameMaxBytes, { error: cronProblem }).optional(),
    timezone: z
      .string({ error: 'expected a time zone' })
      .refine(isTimezone, { error: 'expected a time zone such as "Europe/Rome"' })
      .optional(),
    everyMs: milliseconds(everyMinMs).optional(),
    missed: z.enum(['skip', 'one', 'all']).default('one'),
    overlap: z.enum(['allow', 'skip']).default('allow'),
    ...workFields,
  })
  .refine(({ cron, everyMs }) => (cron === undefined) !== (everyMs === undefined), {
    error: 'expected either "cron" or "everyMs"',
  })
  .refine(({ cron, timezone }) => cron !== undefined || timezone === undefined, {
    path: ['timezone'],
    error: 'but a time zone applies only to "cron", not to "everyMs"',
  })
  .refine(({ cron, timezone }) => cron === undefined || comesAgain(cron, timezone), {
    path: ['cron'],
    error: cronProblem,
  });
type ScheduleBody = z.output<typeof scheduleShape>;
const usualTimezone = 'UTC';

export const scheduleName = nameUpTo(nameMaxBytes);

const comesAgain = (pattern: string, timezone = usualTimezone): boolean =>
  peoplesCalendar.next(pattern, timezone, Date.now()) !== undefined;

type PutSchedule = Extract<Operation, { readonly op: 'schedules.put' }>;

export const putScheduleOf = (id: string, body: ScheduleBody, text: Uint8Array): PutSchedule => ({
  op: 'schedules.put',
  id,
  timing: timingOf(body),
  ...workOf(body, limit => writtenMember(text, 'payload', limit)),
  missed: body.missed,
  overlap: body.overlap,
});

const timingOf = ({ cron, everyMs, timezone = usualTimezone }: ScheduleBody): Recurrence =>
  everyMs === undefined
    ? { type: 'cron', pattern: cron ?? '', timezone }
    : { type: 'every', everyMs };
