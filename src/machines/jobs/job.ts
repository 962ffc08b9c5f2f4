import type { ByteString } from '../../common/codec/byte-string.ts';
import type { ValueOf } from '../../common/codec/codec.ts';
import {
  byteString,
  count,
  fields,
  list,
  optional,
  text,
  word,
} from '../../common/codec/codecs.ts';

/** The last four are for good, unless somebody wants the job tried again. In snapshots by place. */
export const jobStates = [
  'blocked',
  'scheduled',
  'ready',
  'claimed',
  'failed',
  'done',
  'dead',
  'cancelled',
  'expired',
] as const;
export type JobState = (typeof jobStates)[number];
export const stateShape = word(...jobStates);
export const restingStates = ['done', 'dead', 'cancelled', 'expired'] as const;
export type RestingState = (typeof restingStates)[number];

export const nameMaxBytes = 100;
export const ownIdMaxBytes = 128;
export const payloadMaxBytes = 1024 * 1024;
export const resultMaxBytes = 64 * 1024;
export const errorMaxBytes = 4 * 1024;
export const progressMaxBytes = 4 * 1024;
export const priorityMax = 1000;
export const usualPriority = 500;
/** A year; no delay, lease, timeout or time to live is longer. */
export const spanMaxMs = 366 * 24 * 60 * 60 * 1000;

export const queueName = text({ min: 1, max: nameMaxBytes });
export const workerName = text({ min: 1, max: 2 * nameMaxBytes });
/** As people name jobs: the name that somebody has given, or `j-17`. */
export const jobId = text({ min: 1, max: ownIdMaxBytes });
export const span = count({ min: 1, max: spanMaxMs });
export const errorText = byteString({ max: errorMaxBytes });

const attemptsMax = count({ min: 1, max: 1000 });
const backoffShape = fields({
  kind: word('exponential', 'fixed'),
  ms: count({ max: spanMaxMs }),
  maxMs: span,
});

/** How a job is tried. */
export const rulesShape = fields({
  /** All attempts together; after the last one the job is dead. */
  maxAttempts: attemptsMax,
  /** Between attempts; twice as long each time, up to `maxMs`, where it grows. */
  backoff: backoffShape,
  /** A worker that says nothing for so long has lost the job. */
  leaseMs: span,
  /** No attempt takes longer. */
  timeoutMs: optional(span),
});
export type JobRules = ValueOf<typeof rulesShape>;

/** What somebody says of them: the rest is as its queue says, or as usual. */
export const rulesGivenShape = fields({
  maxAttempts: optional(attemptsMax),
  backoff: optional(backoffShape),
  leaseMs: optional(span),
  timeoutMs: optional(span),
});
export type RulesGiven = ValueOf<typeof rulesGivenShape>;

export const usualRules: JobRules = {
  maxAttempts: 3,
  backoff: { kind: 'exponential', ms: 1000, maxMs: 5 * 60 * 1000 },
  leaseMs: 30_000,
  timeoutMs: undefined,
};

export const attemptEnds = [
  'done',
  'failed',
  'leaseExpired',
  'timedOut',
  'released',
  'cancelled',
] as const;

/** An attempt that is over. Times are for people. */
export const attemptShape = fields({
  token: count(),
  worker: workerName,
  startedAtMs: count(),
  endedAtMs: count(),
  end: word(...attemptEnds),
  error: optional(errorText),
});
export type Attempt = ValueOf<typeof attemptShape>;
export const attemptsKept = 20;

/** A worker has the job. */
export const claimShape = fields({
  /** Of the request with which the worker got it, perhaps with others. */
  id: text({ min: 1, max: nameMaxBytes }),
  worker: workerName,
  /** For people. */
  startedAtMs: count(),
  /** The worker loses it so long after it was last heard. */
  leaseMs: span,
  /** By the clock of the log. */
  leaseEndsAtMs: count(),
  timesOutAtMs: optional(count()),
  /** Where the job stood in line before, and will again if it is given back. */
  place: count(),
});

/** What workers have made of a job. */
export const runShape = fields({
  /** Attempts that count, the present one included. */
  attempt: count(),
  /** Of the last claim; 0: there was none. */
  token: count(),
  claim: optional(claimShape),
  /** Those that are over, the newest last. */
  attempts: list(attemptShape, { max: attemptsKept }),
  progress: optional(byteString({ max: progressMaxBytes })),
  result: optional(byteString({ max: resultMaxBytes })),
});
export type JobRun = ValueOf<typeof runShape>;

/** Shared by all jobs that nobody has had yet. */
export const neverRun: JobRun = {
  attempt: 0,
  token: 0,
  claim: undefined,
  attempts: [],
  progress: undefined,
  result: undefined,
};

/** Jobs that must come to rest before another one begins. */
export const parentsMax = 1000;
export const flowShape = fields({
  /** Their numbers, in the order in which they were named. */
  parents: list(count(), { max: parentsMax }),
  /** Those for which it still waits. */
  open: list(count(), { max: parentsMax }),
  /** What a parent that comes to nothing does to it. */
  ifDead: word('wait', 'cancel', 'run'),
});
export type Flow = ValueOf<typeof flowShape>;

/** A job as it is kept: never changed, but replaced. */
export type JobRecord = {
  /** In the order in which jobs were added. */
  readonly number: number;
  /** The name that somebody has given it; else it is named by its number. */
  readonly name: string | undefined;
  readonly queue: string;
  readonly type: string;
  /** Groups take turns; empty: that of all jobs that name none. */
  readonly group: string;
  /** JSON, as it was posted. */
  readonly payload: ByteString;
  /** The greater ones come first. */
  readonly priority: number;
  readonly rules: JobRules;
  readonly state: JobState;
  /** Its place in the line of its state: nobody else has the number. */
  readonly place: number;
  /** Wall time, for people. */
  readonly addedAtMs: number;
  readonly changedAtMs: number;
  /** Log time at which its state ends by itself; 0: never. */
  readonly dueAtMs: number;
  /** Wall time before which it does not run; 0: it need not wait for a date. */
  readonly startsAtMs: number;
  /**
   * Log time at which it is not wanted any more unless somebody has it; 0: never. At rest: until
   * when it is kept.
   */
  readonly expiresAtMs: number;
  readonly run: JobRun;
  /** Undefined: it has never had to wait for others. */
  readonly flow: Flow | undefined;
  /** At rest: jobs that wait for it, from this number on, are still to be told; 0: none are. */
  readonly tellsFrom: number;
};

/**
 * The job with some of it changed. Field by field: a copy of a copy of a copy is of a new hidden
 * class each time, and V8 takes its slowest way to make it.
 */
export const changed = (
  job: JobRecord,
  to: { readonly [Name in keyof JobRecord]?: JobRecord[Name] | undefined },
): JobRecord => ({
  number: job.number,
  name: job.name,
  queue: job.queue,
  type: job.type,
  group: job.group,
  payload: job.payload,
  priority: job.priority,
  rules: job.rules,
  state: to.state ?? job.state,
  place: to.place ?? job.place,
  addedAtMs: job.addedAtMs,
  changedAtMs: to.changedAtMs ?? job.changedAtMs,
  dueAtMs: to.dueAtMs ?? job.dueAtMs,
  startsAtMs: to.startsAtMs ?? job.startsAtMs,
  expiresAtMs: to.expiresAtMs ?? job.expiresAtMs,
  run: to.run ?? job.run,
  flow: to.flow ?? job.flow,
  tellsFrom: to.tellsFrom ?? job.tellsFrom,
});

const numberedPattern = /^j-([1-9]\d{0,15})$/;

/** The number in a name that the cluster has given; undefined for other names. */
export function numberOfId(id: string): number | undefined {
  const [, digits] = numberedPattern.exec(id) ?? [];
  return digits === undefined ? undefined : Number(digits);
}

export const idOfNumber = (number: number): string => `j-${number}`;
export const idOf = ({ name, number }: Pick<JobRecord, 'name' | 'number'>): string =>
  name ?? idOfNumber(number);

const isWaitingState: Readonly<Record<JobState, boolean>> = {
  blocked: true,
  scheduled: true,
  ready: true,
  claimed: false,
  failed: true,
  done: false,
  dead: false,
  cancelled: false,
  expired: false,
};
export const isWaiting = ({ state }: Pick<JobRecord, 'state'>): boolean => isWaitingState[state];
export const isAtRest = (job: Pick<JobRecord, 'state'>): boolean =>
  job.state !== 'claimed' && !isWaiting(job);
export const isResting = (job: JobRecord): job is JobRecord & { readonly state: RestingState } =>
  isAtRest(job);

/** What a job takes beside what people have put into it, about. */
const jobOverheadBytes = 250;
const parentBytes = 16;

export const bytesOfJob = ({ payload, run, flow }: JobRecord): number => {
  let bytes = jobOverheadBytes + payload.length;
  if (flow !== undefined) bytes += parentBytes * flow.parents.length;
  if (run === neverRun) return bytes;
  bytes += (run.progress?.length ?? 0) + (run.result?.length ?? 0);
  for (const { error } of run.attempts) bytes += error?.length ?? 0;
  return bytes;
};
