import type { ByteString } from '../../common/codec/byte-string.ts';
import type { ValueOf } from '../../common/codec/codec.ts';
import {
  byteString,
  count,
  enumeration,
  fields,
  list,
  optional,
  text,
} from '../../common/codec/codecs.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import { type BullFields, estimateBullBytes } from './bull/bull-fields.ts';
import { estimateNotesBytes, type JobNotes } from './notes.ts';

/**
 * All job states; the last four are terminal. Snapshots store a state as its array index, so do not
 * reorder them.
 */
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
export const jobStateCodec = enumeration(...jobStates);
export const terminalStates = ['done', 'dead', 'cancelled', 'expired'] as const;
export type TerminalState = (typeof terminalStates)[number];

export const nameMaxBytes = 100;
export const customIdMaxBytes = 128;
export const payloadMaxBytes = 1024 * 1024;
export const resultMaxBytes = payloadMaxBytes;
export const errorMaxBytes = 4 * 1024;
export const progressMaxBytes = payloadMaxBytes;
/** The limits below the feature level `largeJobOutput`. */
export const smallResultMaxBytes = 64 * 1024;
const smallProgressMaxBytes = 4 * 1024;

/** Returns the feature level that a result and a progress value of these sizes need. */
export const getOutputLevel = (resultBytes: number, progressBytes = 0): number =>
  resultBytes > smallResultMaxBytes || progressBytes > smallProgressMaxBytes
    ? featureLevels.largeJobOutput
    : 0;

export const priorityMax = 1000;
export const defaultPriority = 500;
/** Upper bound for every delay, lease, timeout and TTL: one year. */
export const durationMaxMs = 366 * 24 * 60 * 60 * 1000;

export const queueNameCodec = text({ min: 1, max: nameMaxBytes });
export const workerNameCodec = text({ min: 1, max: 2 * nameMaxBytes });
/** A custom job ID, or a generated one such as `j-17`. */
export const jobIdCodec = text({ min: 1, max: customIdMaxBytes });
export const durationCodec = count({ min: 1, max: durationMaxMs });
export const errorTextCodec = byteString({ max: errorMaxBytes });

const maxAttemptsCodec = count({ min: 1, max: 1000 });
const backoffCodec = fields({
  kind: enumeration('exponential', 'fixed'),
  ms: count({ max: durationMaxMs }),
  maxMs: durationCodec,
});

/** A job's retry and timeout policy. */
export const retryRulesCodec = fields({
  /** Total number of attempts, including the first. If the last one fails, the job is dead. */
  maxAttempts: maxAttemptsCodec,
  /** Delay between attempts. Exponential backoff doubles it each time, up to `maxMs`. */
  backoff: backoffCodec,
  /** A worker loses the job if it sends no heartbeat for this long. */
  leaseMs: durationCodec,
  /** Maximum duration of one attempt. */
  timeoutMs: optional(durationCodec),
});
export type JobRules = ValueOf<typeof retryRulesCodec>;

/** Overrides of the retry policy. Omitted fields fall back to the queue's, then to the defaults. */
export const ruleOverridesCodec = fields({
  maxAttempts: optional(maxAttemptsCodec),
  backoff: optional(backoffCodec),
  leaseMs: optional(durationCodec),
  timeoutMs: optional(durationCodec),
});
export type RuleOverrides = ValueOf<typeof ruleOverridesCodec>;

export const defaultRetryRules: JobRules = {
  maxAttempts: 3,
  backoff: { kind: 'exponential', ms: 1000, maxMs: 5 * 60 * 1000 },
  leaseMs: 30_000,
  timeoutMs: undefined,
};

export const attemptOutcomes = [
  'done',
  'failed',
  'leaseExpired',
  'timedOut',
  'released',
  'cancelled',
] as const;

/** A finished attempt. Its timestamps are wall-clock times. */
export const attemptCodec = fields({
  token: count(),
  worker: workerNameCodec,
  startedAtMs: count(),
  endedAtMs: count(),
  end: enumeration(...attemptOutcomes),
  error: optional(errorTextCodec),
});
export type Attempt = ValueOf<typeof attemptCodec>;
export const attemptHistoryMax = 20;

/** A worker's active claim on a job. */
export const claimCodec = fields({
  /** ID of the claim request. One request can claim several jobs. */
  id: text({ min: 1, max: nameMaxBytes }),
  worker: workerNameCodec,
  /** Wall-clock time of the claim, for display. */
  startedAtMs: count(),
  /** The claim expires this long after the worker's last heartbeat. */
  leaseMs: durationCodec,
  /** Log time at which the claim expires. */
  leaseEndsAtMs: count(),
  timesOutAtMs: optional(count()),
  /** The job's sort key in the ready queue, which is restored if the worker releases the job. */
  place: count(),
});

/** A job's execution state: attempts, active claim, progress and result. */
export const runCodec = fields({
  /** Number of attempts counted towards `maxAttempts`, including the current one. */
  attempt: count(),
  /** Fencing token of the latest claim, or 0 if the job was never claimed. */
  token: count(),
  claim: optional(claimCodec),
  /** Finished attempts, oldest first. */
  attempts: list(attemptCodec, { max: attemptHistoryMax }),
  progress: optional(byteString({ max: progressMaxBytes })),
  result: optional(byteString({ max: resultMaxBytes })),
});
export type JobRun = ValueOf<typeof runCodec>;

/** The execution state shared by all jobs that have never been claimed. */
export const initialRunState: JobRun = {
  attempt: 0,
  token: 0,
  claim: undefined,
  attempts: [],
  progress: undefined,
  result: undefined,
};

/** Maximum length of `parents` below. */
export const parentsMax = 1000;
/**
 * A job runs after its prerequisites, and is their dependent. Encoded and public names call a
 * prerequisite a parent. Elsewhere, parent and child are BullMQ's terms, and the parent runs last.
 */
export const dependenciesCodec = fields({
  /** The prerequisites' job numbers, in the order the client listed them. */
  parents: list(count(), { max: parentsMax }),
  /** The prerequisites that the job is still waiting for. */
  open: list(count(), { max: parentsMax }),
  /** If a prerequisite ends without success: keep waiting, cancel this job, or run it anyway. */
  ifDead: enumeration('wait', 'cancel', 'run'),
});
export type JobDependencies = ValueOf<typeof dependenciesCodec>;

/** A stored job. Records are immutable; an update replaces the record. */
export type JobRecord = {
  /** Unique number, increasing in the order jobs were added. */
  readonly number: number;
  /** The custom ID. If undefined, the ID is generated from `number`. */
  readonly name: string | undefined;
  readonly queue: string;
  readonly type: string;
  /** The fairness group; groups are served round-robin. Empty for ungrouped jobs. */
  readonly group: string;
  /** The JSON payload, exactly as submitted. */
  readonly payload: ByteString;
  /** Jobs with a higher priority are claimed first. */
  readonly priority: number;
  readonly rules: JobRules;
  readonly state: JobState;
  /** Unique sort key that orders the job among those in the same queue and state. */
  readonly sortKey: number;
  /** Wall-clock time at which the job was added. */
  readonly addedAtMs: number;
  readonly changedAtMs: number;
  /** Time on the replicated clock at which the job's current state times out, or 0 for never. */
  readonly dueAtMs: number;
  /** Wall-clock time before which the job must not run, or 0 for none. */
  readonly startsAtMs: number;
  /**
   * Log time at which the job expires unless it is claimed, or 0 for never. For a terminal job, the
   * end of its retention period.
   */
  readonly expiresAtMs: number;
  readonly run: JobRun;
  /** The job's prerequisites, if any. */
  readonly flow: JobDependencies | undefined;
  /**
   * For a job that has ended: the job number at which to continue notifying its dependent jobs. 0
   * if none remain.
   */
  readonly nextDependent: number;
  /** Undefined below feature level 13. */
  readonly notes: JobNotes | undefined;
  /** Undefined unless BullMQ has added, claimed or changed the job. */
  readonly bull: BullFields | undefined;
};

/** The fields that a job had before feature level 13. */
export type BasicJobRecord = Omit<JobRecord, 'notes' | 'bull'>;

/** The fields that can change after a job is added. */
export type JobUpdates = Partial<
  Omit<
    JobRecord,
    'number' | 'name' | 'queue' | 'type' | 'group' | 'priority' | 'rules' | 'addedAtMs'
  >
>;

/**
 * Returns a copy of the job with updates applied. Fields are listed explicitly because repeated
 * spreads create a new hidden class each time, which puts V8 on its slow path.
 */
export const updateJob = (
  job: BasicJobRecord & Partial<JobRecord>,
  updates: { readonly [Name in keyof JobUpdates]: JobUpdates[Name] | undefined },
): JobRecord => ({
  number: job.number,
  name: job.name,
  queue: job.queue,
  type: job.type,
  group: job.group,
  payload: updates.payload ?? job.payload,
  priority: job.priority,
  rules: job.rules,
  state: updates.state ?? job.state,
  sortKey: updates.sortKey ?? job.sortKey,
  addedAtMs: job.addedAtMs,
  changedAtMs: updates.changedAtMs ?? job.changedAtMs,
  dueAtMs: updates.dueAtMs ?? job.dueAtMs,
  startsAtMs: updates.startsAtMs ?? job.startsAtMs,
  expiresAtMs: updates.expiresAtMs ?? job.expiresAtMs,
  run: updates.run ?? job.run,
  flow: updates.flow ?? job.flow,
  nextDependent: updates.nextDependent ?? job.nextDependent,
  notes: updates.notes ?? job.notes,
  bull: updates.bull ?? job.bull,
});

const generatedIdPattern = /^j-([1-9]\d{0,15})$/;

/** Parses the number from a generated job ID. Returns undefined for a custom ID. */
export function parseJobNumber(id: string): number | undefined {
  const [, digits] = generatedIdPattern.exec(id) ?? [];
  return digits === undefined ? undefined : Number(digits);
}

/** Returns a map key for a name within a queue. The length prefix keeps such keys distinct. */
export const toQueueKey = (queue: string, name: string): string =>
  `${queue.length}:${queue}${name}`;

export const formatJobId = (number: number): string => `j-${number}`;
export const getJobId = ({ name, number }: Pick<JobRecord, 'name' | 'number'>): string =>
  name ?? formatJobId(number);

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
export const isTerminal = (job: Pick<JobRecord, 'state'>): boolean =>
  job.state !== 'claimed' && !isWaiting(job);
/** Whether the job has been started, and waits out a backoff or a postponement. */
export const isRetrying = ({ state, run }: JobRecord): boolean =>
  state === 'failed' || (state === 'scheduled' && run.token > 0);
/** Whether the job is dead, cancelled or expired, so that it can be retried. */
export const isUnsuccessful = (job: Pick<JobRecord, 'state'>): boolean =>
  isTerminal(job) && job.state !== 'done';
/**
 * Whether the job died in an ordered group, and so has kept its position. Any other dead job got its
 * sort key after its last claim.
 */
export const holdsGroup = ({ state, sortKey, run }: JobRecord): boolean =>
  state === 'dead' && sortKey < run.token;
export const isHeldUnder = (job: JobRecord | undefined, token: number): boolean =>
  job?.run.claim !== undefined && job.run.token === token;
export const isTerminalRecord = (
  job: JobRecord,
): job is JobRecord & { readonly state: TerminalState } => isTerminal(job);

/** Approximate size of a job excluding user data. */
const jobOverheadBytes = 250;
const bytesPerPrerequisite = 16;

export const estimateJobBytes = ({ payload, run, flow, notes, bull }: JobRecord): number => {
  let bytes = jobOverheadBytes + payload.length;
  if (bull !== undefined) bytes += estimateBullBytes(bull);
  if (notes !== undefined) bytes += estimateNotesBytes(notes);
  if (flow !== undefined) bytes += bytesPerPrerequisite * flow.parents.length;
  if (run === initialRunState) return bytes;
  bytes += (run.progress?.length ?? 0) + (run.result?.length ?? 0);
  for (const { error } of run.attempts) bytes += error?.length ?? 0;
  return bytes;
};
