import type { JobInput } from '../../../api/jobs/new-jobs.ts';
import { rejectUndefined } from '../../../common/errors/invalid-argument.ts';
import type { ExactOptional } from '../../../common/field-name.ts';
import type { Check } from '../arguments/checks.ts';

/** Whether each field of a new job is refused if it is present but undefined. */
export const isExactJobField = {
  queue: true,
  id: true,
  deduplication: true,
  group: true,
  after: true,
  runAt: true,
  delayMs: true,
  ttlMs: true,
  timeoutMs: true,
  type: false,
  payload: false,
  ifDead: false,
  trace: false,
  priority: false,
  maxAttempts: false,
  backoff: false,
  leaseMs: false,
} as const satisfies Record<keyof JobInput, boolean>;

type ExactJobField = {
  [Name in keyof JobInput]-?: (typeof isExactJobField)[Name] extends true ? Name : never;
}[keyof JobInput];

export type ExactJobInput = ExactOptional<JobInput, ExactJobField>;

/** The server checks the values, but JSON would drop an undefined field before it got there. */
export const checkExactJobFields: Check = (job, path) => {
  for (const [name, value] of Object.entries(job as object)) {
    if (value === undefined && Reflect.get(isExactJobField, name) === true)
      rejectUndefined(`${path}.${name}`);
  }
};
