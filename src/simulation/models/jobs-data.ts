import type { Attempt, JobRecord, JobRun, JobState } from '../../machines/jobs/job.ts';
import type { Configured, QueueSettings } from '../../machines/jobs/settings.ts';
import { type ModelDraft, withKey } from './model-draft.ts';

/** The state of the jobs model. It has no indexes; every lookup scans all jobs. */
export type JobsData = {
  readonly jobs: ReadonlyMap<number, JobRecord>;
  readonly bytesMax: number;
  readonly queues: ReadonlyMap<string, Configured>;
  /** The token of each group's latest claim, keyed by `queue/group`. */
  readonly turns: ReadonlyMap<string, number>;
};

export const jobsDataOf = (draft: ModelDraft): JobsData => draft.get('jobs');
export const settingsIn = (draft: ModelDraft, queue: string): Partial<QueueSettings> =>
  jobsDataOf(draft).queues.get(queue)?.settings ?? {};

/** Returns the names of the queues that have non-default settings. */
export const configuredIn = (draft: ModelDraft): readonly string[] => [
  ...jobsDataOf(draft).queues.keys(),
];

export const jobsIn = (draft: ModelDraft): readonly JobRecord[] => [
  ...draft.get<JobsData>('jobs').jobs.values(),
];

export const jobNamed = (draft: ModelDraft, id: string): JobRecord | undefined =>
  jobsIn(draft).find(({ name, number }) => (name ?? `j-${number}`) === id);

export function putJob(draft: ModelDraft, job: JobRecord): void {
  const { jobs } = draft.get<JobsData>('jobs');
  draft.change<JobsData>('jobs', { jobs: withKey(jobs, job.number, job) });
}

export function dropJob(draft: ModelDraft, { number }: JobRecord): void {
  const { jobs } = draft.get<JobsData>('jobs');
  draft.change<JobsData>('jobs', { jobs: withKey(jobs, number, undefined) });
}

/** Sorts jobs of one state into queue order: by priority if ready, then by position. */
export const inLine = (jobs: readonly JobRecord[]): readonly JobRecord[] =>
  jobs.toSorted((a, b) => {
    const isReady = a.state === 'ready' && b.state === 'ready';
    return (isReady ? b.priority - a.priority : 0) || a.place - b.place;
  });

const dayMs = 86_400_000;
const ends: readonly JobState[] = ['done', 'dead', 'cancelled', 'expired'];
export const isOver = ({ state }: JobRecord): boolean => ends.includes(state);
export const waits = ({ state }: JobRecord): boolean =>
  ['blocked', 'scheduled', 'ready', 'failed'].includes(state);

/** Returns the unfinished jobs that depend on this job. */
export const childrenOf = (draft: ModelDraft, { number }: JobRecord): readonly JobRecord[] =>
  jobsIn(draft).filter(job => !isOver(job) && job.flow?.parents.includes(number));

/** Moves a job to a new state, at the back of that state's queue unless `to` gives a position. */
export function turn(
  draft: ModelDraft,
  job: JobRecord,
  to: Partial<JobRecord> & { readonly state: JobState },
): void {
  const { nowMs, wallMs } = draft.at;
  const place = to.place ?? draft.nextToken();
  const { keepMs = 7 * dayMs } = settingsIn(draft, job.queue);
  const isAtEnd = isOver(to as JobRecord);
  const untilMs = isAtEnd ? nowMs + keepMs : 0;
  // A finished job stays readable for ten seconds even when the retention count is exceeded.
  const isSurplus =
    isAtEnd && countKept(draft, job.queue, to.state) + 1 > maxKept(draft, job.queue, to.state);
  const dueAtMs = isSurplus ? Math.min(untilMs, nowMs + 10_000) : untilMs;
  const expiresAtMs = isAtEnd ? untilMs : job.expiresAtMs;
  const tellsFrom = isAtEnd && childrenOf(draft, job).length > 0 ? 1 : 0;
  const plain = { dueAtMs, expiresAtMs, startsAtMs: 0, tellsFrom };
  putJob(draft, { ...job, ...plain, ...to, place, changedAtMs: wallMs });
  const { turns } = jobsDataOf(draft);
  const isIdle = !jobsIn(draft).some(one => isOfGroup(one, job) && isInTurn(one));
  if (isIdle) draft.change<JobsData>('jobs', { turns: withKey(turns, groupOf(job), undefined) });
}

const isOfGroup = (one: JobRecord, { queue, group }: JobRecord): boolean =>
  one.queue === queue && one.group === group;
export const isInTurn = ({ state }: JobRecord): boolean => state === 'ready' || state === 'claimed';
export const groupOf = ({ queue, group }: JobRecord): string => `${queue}/${group}`;

const lineIn = (draft: ModelDraft, queue: string, state: JobState): readonly JobRecord[] =>
  inLine(jobsIn(draft).filter(job => job.queue === queue && job.state === state));
const countKept = (draft: ModelDraft, queue: string, state: JobState): number =>
  lineIn(draft, queue, state).length;
const maxKept = (draft: ModelDraft, queue: string, state: JobState): number =>
  (settingsIn(draft, queue).keep as Record<string, number> | undefined)?.[state] ?? 1000;

/**
 * Applies retention to a finished job: deletes it if expired, or the oldest job if over the limit.
 */
export function endRest(draft: ModelDraft, job: JobRecord): void {
  if (job.expiresAtMs <= draft.at.nowMs) {
    letGo(draft, job);
    return;
  }
  const { queue, state } = job;
  const line = lineIn(draft, queue, state);
  const [oldest] = line;
  if (oldest !== undefined && line.length > maxKept(draft, queue, state)) letGo(draft, oldest);
  const left = jobsDataOf(draft).jobs.get(job.number);
  if (left?.dueAtMs === job.dueAtMs) putJob(draft, { ...left, dueAtMs: left.expiresAtMs });
}

export function letGo(draft: ModelDraft, job: JobRecord): void {
  const { keepMs = 7 * dayMs } = settingsIn(draft, job.queue);
  if (childrenOf(draft, job).length === 0) dropJob(draft, job);
  else {
    const untilMs = draft.at.nowMs + keepMs;
    putJob(draft, { ...job, place: draft.nextToken(), dueAtMs: untilMs, expiresAtMs: untilMs });
  }
}

/** Returns the job's run record with the current claim moved into the attempt history. */
export function runAfter(
  draft: ModelDraft,
  { run }: JobRecord,
  end: Attempt['end'],
  error?: Attempt['error'],
): JobRun {
  const { claim, token } = run;
  if (claim === undefined) return run;
  const { worker, startedAtMs } = claim;
  const attempt = { token, worker, startedAtMs, endedAtMs: draft.at.wallMs, end, error };
  return { ...run, claim: undefined, attempts: [...run.attempts, attempt].slice(-20) };
}

/** Fails an attempt. The job is retried with backoff, or becomes dead after its last attempt. */
export function failIn(
  draft: ModelDraft,
  job: JobRecord,
  end: 'failed' | 'leaseExpired' | 'timedOut',
  { error, isFinal = false, delayMs }: Partial<Failure> = {},
): void {
  const run = runAfter(draft, job, end, error);
  if (isFinal || run.attempt === job.rules.maxAttempts) turn(draft, job, { state: 'dead', run });
  else {
    const waitMs = delayMs ?? pauseMs(job);
    const dueAtMs = draft.at.nowMs + waitMs;
    turn(draft, job, waitMs === 0 ? { state: 'ready', run } : { state: 'failed', run, dueAtMs });
  }
}
type Failure = {
  readonly error: Attempt['error'];
  readonly isFinal: boolean;
  readonly delayMs: number | undefined;
};

function pauseMs({ rules: { backoff }, run: { attempt, token } }: JobRecord): number {
  if (backoff.kind === 'fixed') return backoff.ms;
  let ms = backoff.ms;
  for (let tried = 1; tried < attempt && ms < backoff.maxMs; tried += 1) ms *= 2;
  const share = Number((BigInt(token % 1_048_576) * 2_654_435_761n) % 4_294_967_296n) / 2 ** 32;
  return Math.floor(Math.min(ms, backoff.maxMs) * (1 + share / 4));
}
