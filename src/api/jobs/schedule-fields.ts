import { z } from 'zod';
import { cronCalendar, isTimezone } from '../../common/platform/calendar.ts';
import { nameMaxBytes } from '../../machines/jobs/job.ts';
import { scheduleIntervalMinMs } from '../../machines/runtime/input-rules.ts';
import type { Operation } from '../../machines/runtime/registry.ts';
import type { Recurrence } from '../../machines/schedules/schedule.ts';
import { extractRawMember } from '../core/raw-json.ts';
import { boundedNameSchema, millisecondsSchema } from './job-fields.ts';
import { jobTemplateFields, toJobTemplate } from './new-jobs.ts';

/* Validates a schedule and converts it to a `schedules.put` operation. */

const cronError = 'expected a cron pattern with a future occurrence, such as "0 8 * * MON-FRI"';

export const scheduleSchema = z
  .strictObject({
    cron: z.string({ error: cronError }).max(nameMaxBytes, { error: cronError }).optional(),
    timezone: z
      .string({ error: 'expected a time zone' })
      .refine(isTimezone, { error: 'expected a time zone such as "Europe/Rome"' })
      .optional(),
    everyMs: millisecondsSchema(scheduleIntervalMinMs).optional(),
    missed: z.enum(['skip', 'one', 'all']).default('one'),
    overlap: z.enum(['allow', 'skip']).default('allow'),
    ...jobTemplateFields,
  })
  .refine(({ cron, everyMs }) => (cron === undefined) !== (everyMs === undefined), {
    error: 'expected either "cron" or "everyMs"',
  })
  .refine(({ cron, timezone }) => cron !== undefined || timezone === undefined, {
    path: ['timezone'],
    error: 'but a time zone applies only to "cron", not to "everyMs"',
  })
  .refine(({ cron, timezone }) => cron === undefined || hasNextOccurrence(cron, timezone), {
    path: ['cron'],
    error: cronError,
  });
type ScheduleBody = z.output<typeof scheduleSchema>;
export type ScheduleInput = z.input<typeof scheduleSchema>;
const defaultTimezone = 'UTC';

export const scheduleNameSchema = boundedNameSchema(nameMaxBytes);

const hasNextOccurrence = (pattern: string, timezone = defaultTimezone): boolean =>
  cronCalendar.next(pattern, timezone, Date.now()) !== undefined;

type PutScheduleOperation = Extract<Operation, { readonly op: 'schedules.put' }>;

export const toPutSchedule = (
  id: string,
  body: ScheduleBody,
  rawBody: Uint8Array,
): PutScheduleOperation => ({
  op: 'schedules.put',
  id,
  timing: toRecurrence(body),
  ...toJobTemplate(body, limit => extractRawMember(rawBody, 'payload', limit)),
  missed: body.missed,
  overlap: body.overlap,
});

const toRecurrence = ({ cron, everyMs, timezone = defaultTimezone }: ScheduleBody): Recurrence =>
  everyMs === undefined
    ? { type: 'cron', pattern: cron ?? '', timezone }
    : { type: 'every', everyMs };
