import { InvalidArgumentError, rejectPromise } from '../../../common/errors/invalid-argument.ts';
import { durationMaxMs } from '../../../machines/jobs/job.ts';
import type { JobOptions } from '../job-options.ts';

/** Job options that also accept BullMQ's spellings. */
export type BullMqJobOptions = Omit<JobOptions, 'backoff' | 'deduplication'> & {
  /** BullMQ's name for `id`. */
  readonly jobId?: string | undefined;
  /** BullMQ's name for `maxAttempts`. */
  readonly attempts?: number | undefined;
  /** BullMQ's name for `delayMs`. */
  readonly delay?: number | undefined;
  /** The retry delay. A number is a fixed delay in milliseconds. */
  readonly backoff?:
    | JobOptions['backoff']
    | number
    | { readonly type: 'fixed' | 'exponential'; readonly delay?: number };
  /** BullMQ's `ttl` throttles. With `extend`, `replace` and an equal `delay`, it debounces. */
  readonly deduplication?:
    | JobOptions['deduplication']
    | {
        readonly id: string;
        readonly ttl?: number;
        readonly extend?: boolean;
        readonly replace?: boolean;
      };
};

type Fields = Record<string, unknown>;

export const isObject = (value: unknown): value is Fields =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/** Renames options. Throws if both spellings of one are set. */
export function renameOptions(
  call: string,
  options: Fields,
  names: Readonly<Record<string, string>>,
): Fields {
  const renamed = { ...options };
  for (const [theirs, ours] of Object.entries(names)) {
    const value = renamed[theirs];
    if (value !== undefined && renamed[ours] !== undefined) {
      throw new InvalidArgumentError(
        `${call}: "${theirs}" and "${ours}" are both set; remove "${theirs}"`,
      );
    }
    if (value !== undefined) renamed[ours] = value;
    Reflect.deleteProperty(renamed, theirs);
  }
  return renamed;
}

const jobOptionNames = { jobId: 'id', attempts: 'maxAttempts', delay: 'delayMs' };

const isBullMqBackoff = (backoff: unknown): boolean =>
  typeof backoff === 'number' ||
  (isObject(backoff) && ['fixed', 'exponential'].includes(backoff['type'] as string));

/**
 * Converts the BullMQ options that have an exact equivalent. Anything else is left for validation,
 * whose error names the replacement.
 */
export function translateJobOptions(
  call: string,
  options: BullMqJobOptions,
  isBullMq = false,
): JobOptions {
  if (!isObject(options)) return options;
  rejectPromise(`${call}: options`, options);
  rejectPromise(`${call}: options.deduplication`, options.deduplication);
  const hasBullMqOption =
    Object.keys(jobOptionNames).some(name => name in options) ||
    isBullMqBackoff(options.backoff) ||
    (isObject(options.deduplication) && 'ttl' in options.deduplication);
  if (!hasBullMqOption && !isBullMq) return options as JobOptions;
  if (options.priority !== undefined) {
    throw new InvalidArgumentError(
      `${call}: "priority" is not BullMQ's: higher priorities run first, from 0 to 1000 with 500 ` +
        'as the default. Convert it, and use our spellings with it ("type", "id", "maxAttempts", ' +
        '"delayMs", backoff: { kind, ms })',
    );
  }
  const fields = renameOptions(call, options, jobOptionNames);
  // A delay is often computed from a date, so it may be fractional or already over.
  if (typeof options.delay === 'number') fields['delayMs'] = Math.max(0, Math.ceil(options.delay));
  if (isBullMqBackoff(options.backoff))
    fields['backoff'] = translateBackoff(call, fields['backoff']);
  return translateDeduplication(fields) as JobOptions;
}

function translateBackoff(call: string, backoff: unknown): Fields {
  if (!isObject(backoff)) return { kind: 'fixed', ms: backoff };
  // BullMQ's exponential backoff has no upper limit.
  return {
    ms: 0,
    maxMs: durationMaxMs,
    ...renameOptions(call, backoff, { type: 'kind', delay: 'ms' }),
  };
}

function translateDeduplication(fields: Fields): Fields {
  const { deduplication, delayMs, ...others } = fields;
  if (!isObject(deduplication)) return fields;
  const { ttl, extend = false, replace = false, ...rest } = deduplication;
  if (!extend && !replace) return { ...fields, deduplication: { ...rest, throttleMs: ttl } };
  const isDebounce = extend && replace && ttl === delayMs;
  return isDebounce ? { ...others, deduplication: { ...rest, debounceMs: ttl } } : fields;
}
