import type { JobInput } from '../../api/jobs/new-jobs.ts';
import type { ExactJobInput } from '../client/transactions/job-fields.ts';

/** Options of a job. docs/guides/jobs.md describes them. */
export type JobOptions = Omit<
  ExactJobInput,
  'queue' | 'type' | 'payload' | 'runAt' | 'maxAttempts'
> & {
  /**
   * Total attempts, from 1 to 1,000. Defaults to the queue's setting, or 3. It is also the default
   * for each `step`.
   */
  readonly maxAttempts?: number | undefined;
  /** Earliest start, as a Date, an ISO 8601 string or Unix milliseconds. Defaults to now. */
  readonly runAt?: Date | string | number;
};

/** The options that do not identify or link a particular job. */
export type TemplateOptions = Pick<
  JobOptions,
  'priority' | 'group' | 'maxAttempts' | 'backoff' | 'leaseMs' | 'timeoutMs' | 'ttlMs'
>;

/** The options that belong to one job, and so cannot be a queue's default. */
export type OwnJobOption = 'id' | 'runAt' | 'after' | 'ifDead' | 'deduplication' | 'trace';

export type ScheduleOptions<Data = unknown, Type extends string = string> = TemplateOptions & {
  /** A cron pattern with five fields, or six with seconds first. Set either this or `everyMs`. */
  readonly cron?: string | undefined;
  /** The IANA time zone of `cron`. Defaults to UTC. */
  readonly timezone?: string | undefined;
  /** Milliseconds between runs, at least 1000. */
  readonly everyMs?: number | undefined;
  /** Which runs to make up after an outage: none, `one` (the default) or the last 100. */
  readonly missed?: 'skip' | 'one' | 'all' | undefined;
  /** Whether to add a job while the previous one is unfinished. Defaults to `allow`. */
  readonly overlap?: 'allow' | 'skip' | undefined;
  /** The type of the jobs. */
  readonly type: Type;
  /** The data of the jobs. */
  readonly data: Data;
};

/** Fills in the options that a job leaves undefined. */
export function withDefaults<Options extends JobOptions>(
  options: Options,
  defaults: JobOptions | undefined,
): Options {
  if (defaults === undefined) return options;
  const { runAt, after, deduplication } = options;
  const hasOwnStart = (runAt ?? after ?? deduplication?.debounceMs) !== undefined;
  const given = Object.entries(options).filter(([, value]) => value !== undefined);
  return {
    ...defaults,
    ...(hasOwnStart && { delayMs: undefined }),
    ...Object.fromEntries(given),
  } as Options;
}

export const toJobInput = (
  queue: string,
  { data = null, runAt, ...job }: JobOptions & { readonly type: string; readonly data?: unknown },
): JobInput =>
  Object.assign(job, {
    queue,
    payload: data,
    runAt: runAt instanceof Date ? runAt.toISOString() : runAt,
  });
