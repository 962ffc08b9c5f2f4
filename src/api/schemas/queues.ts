import { z } from 'zod';
import { jobStates } from '../../machines/jobs/job.ts';
import { anyJson, flag, integer, leader, named, text, time } from './fields.ts';
import { retryPolicyFields } from './jobs.ts';

const countBy = <State extends string>(states: readonly State[]) =>
  z.object(Object.fromEntries(states.map(state => [state, integer])) as Record<State, z.ZodInt>);

const limit = integer.nullable();
const rateLimit = z.object({ count: integer, per_ms: integer }).nullable();
export const settingsFields = {
  paused: flag,
  concurrency: integer.nullable(),
  group_concurrency: integer.nullable(),
  group_ordered: flag,
  rate: rateLimit,
  group_rate: rateLimit,
  max_jobs: integer.nullable(),
  keep: z.object({ done: integer, dead: limit, cancelled: limit, expired: limit }).nullable(),
  keep_ms: integer.nullable(),
  defaults: z.object({ priority: integer.nullable(), ...retryPolicyFields }),
};
const rate = named('Rate', z.object({ last_second: z.number(), last_minute: z.number() }));
export const queue = named(
  'Queue',
  z.object({
    queue: text,
    jobs: countBy(jobStates),
    oldest_ready_at: time.nullable(),
    ...settingsFields,
    per_second: z.object({ added: rate, claimed: rate, done: rate }),
    waiting_workers: integer,
    group_holders: integer.describe('The number of dead jobs that hold their ordered groups.'),
  }),
);

export const schedule = named(
  'Schedule',
  z.object({
    id: text,
    every_ms: integer.optional(),
    cron: text.optional(),
    timezone: text.optional(),
    next_at: time.nullable(),
    fires: z.array(z.object({ at: time, job: text.nullable() })).describe('Newest first.'),
    missed: z.enum(['skip', 'one', 'all']),
    overlap: z.enum(['allow', 'skip']),
    queue: text,
    type: text,
    group: text.nullable(),
    priority: integer.nullable(),
    ttl_ms: integer.nullable(),
    ...retryPolicyFields,
    payload: anyJson,
  }),
);
export const changedSchedule = z.object({ id: text, leader });
