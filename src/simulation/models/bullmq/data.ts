import { type ByteString, decodeUtf8, truncateUtf8 } from '../../../common/codec/byte-string.ts';
import type { StreamEvent } from '../../../machines/bullmq/event-stream.ts';
import type { BullState, JobView } from '../../../machines/bullmq/job-view.ts';
import type {
  DeduplicationKey,
  FlowPart,
  QueueRecord,
  Scheduler,
} from '../../../machines/bullmq/records.ts';
import type { JobRef } from '../../../machines/bullmq/state.ts';
import type { BullFields } from '../../../machines/jobs/bull/bull-fields.ts';
import type { ChildLink, ChildStatus } from '../../../machines/jobs/bull/bull-links.ts';
import type { JobRecord, JobState } from '../../../machines/jobs/job.ts';
import type { Operation } from '../../../machines/runtime/registry.ts';
import { awaitsClaim, findFailedReason } from '../jobs/bull.ts';
import {
  isFinished,
  type JobsData,
  listDelayedJobs,
  listJobs,
  sortInQueueOrder,
} from '../jobs/data.ts';
import type { ModelDraft } from '../model-draft.ts';

/** The state of the BullMQ model. Its jobs are those of the jobs model. */
export type BullmqData = {
  readonly queues: readonly QueueRecord[];
  readonly links: readonly ChildLink[];
  readonly keys: readonly DeduplicationKey[];
  readonly schedulers: readonly Scheduler[];
  readonly unattended: readonly JobRef[];
  readonly staged: readonly FlowPart[];
  /** Every event. The first has cursor 1, because no run is long enough to drop any. */
  readonly events: readonly StreamEvent[];
  /** The queue settings for which events have been emitted. */
  readonly followedSettings: JobsData['queues'];
};

export type Request<Name extends string> = Extract<Operation, { readonly op: `bullmq.${Name}` }>;

export const getBullmqData = (draft: ModelDraft): BullmqData => draft.get('bullmq');
export const changeData = (draft: ModelDraft, patch: Partial<BullmqData>): void =>
  draft.change<BullmqData>('bullmq', patch);

export const isSame = (a: JobRef, b: JobRef): boolean => a.queue === b.queue && a.id === b.id;
export const without = <Item extends JobRef>(items: readonly Item[], ref: JobRef): Item[] =>
  items.filter(item => !isSame(item, ref));

export const findQueue = (draft: ModelDraft, queue: string): QueueRecord | undefined =>
  getBullmqData(draft).queues.find(record => record.queue === queue);

export const getQueue = (draft: ModelDraft, queue: string): QueueRecord =>
  findQueue(draft, queue) ?? {
    queue,
    lastId: 0,
    meta: [],
    window: undefined,
    completed: undefined,
    failed: undefined,
    clients: [],
  };

export function dropQueue(draft: ModelDraft, queue: string): void {
  changeData(draft, { queues: getBullmqData(draft).queues.filter(other => other.queue !== queue) });
}

/** Updates a queue's record, or creates it. */
export function putQueue(draft: ModelDraft, queue: string, patch: Partial<QueueRecord> = {}): void {
  const record = { ...getQueue(draft, queue), ...patch };
  dropQueue(draft, queue);
  changeData(draft, { queues: [...getBullmqData(draft).queues, record] });
}

export function findWindow(draft: ModelDraft, queue: string): QueueRecord['window'] {
  const { window } = getQueue(draft, queue);
  return window !== undefined && window.endsAtMs > draft.at.nowMs ? window : undefined;
}

/** Counts a claim in the queue's rate limit window, which the first claim opens. */
export function countClaim(draft: ModelDraft, queue: string, perMs: number): void {
  const { endsAtMs, count } = findWindow(draft, queue) ?? {
    endsAtMs: draft.at.nowMs + perMs,
    count: 0,
  };
  const window = { endsAtMs, count: Math.min(count + 1, Number.MAX_SAFE_INTEGER) };
  putQueue(draft, queue, { window });
}

export function publish(draft: ModelDraft, queue: string, fields: readonly string[]): void {
  const event = { queue, atMs: draft.at.wallMs, fields };
  changeData(draft, { events: [...getBullmqData(draft).events, event] });
}

/** Appends an event. Details without a value are left out. */
export function emit(
  draft: ModelDraft,
  queue: string,
  event: string,
  details: Readonly<Record<string, string | number | undefined>> = {},
): void {
  const pairs = Object.entries({ event, ...details }).filter(([, value]) => value !== undefined);
  publish(draft, queue, pairs.flat().map(String));
}

export const findKey = (draft: ModelDraft, ref: JobRef): DeduplicationKey | undefined =>
  getBullmqData(draft).keys.find(key => isSame(key, ref));
export const dropKey = (draft: ModelDraft, ref: JobRef): void =>
  changeData(draft, { keys: without(getBullmqData(draft).keys, ref) });
export const putKey = (draft: ModelDraft, key: DeduplicationKey): void =>
  changeData(draft, { keys: [...without(getBullmqData(draft).keys, key), key] });

/** Returns a parent's links, sorted by status, queue and ID. */
export function listLinks(draft: ModelDraft, parent: number, status?: ChildStatus): ChildLink[] {
  const toKey = (link: ChildLink): string => [link.status, link.queue, link.id].join('\0');
  return getBullmqData(draft)
    .links.filter(link => link.parent === parent && link.status === (status ?? link.status))
    .sort((a, b) => (toKey(a) < toKey(b) ? -1 : 1));
}

/** Replaces a parent's link to a child, or without a status removes it. */
export function putLink(
  draft: ModelDraft,
  { number: parent }: JobRecord,
  { queue, id }: JobRef,
  { status, value }: Partial<Pick<ChildLink, 'status' | 'value'>> = {},
): void {
  const links = getBullmqData(draft).links.filter(
    link => link.parent !== parent || !isSame(link, { queue, id }),
  );
  if (status !== undefined) links.push({ parent, status, queue, id, value });
  changeData(draft, { links });
}

export const findScheduler = (draft: ModelDraft, ref: JobRef): Scheduler | undefined =>
  getBullmqData(draft).schedulers.find(scheduler => isSame(scheduler, ref));

/** Returns the scheduler whose newest job this is. */
export const findOwner = (draft: ModelDraft, { queue, bull }: JobRecord): Scheduler | undefined =>
  getBullmqData(draft).schedulers.find(
    ({ id, nextAtMs, ...scheduler }) =>
      scheduler.queue === queue &&
      id === bull?.spec.scheduler?.id &&
      bull.spec.id === `repeat:${id}:${nextAtMs}`,
  );

export const listQueueJobs = (draft: ModelDraft, queue: string): readonly JobRecord[] =>
  listJobs(draft).filter(job => job.queue === queue);

const getOwnId = ({ name, number }: JobRecord): string => name ?? `j-${number}`;

/** Finds a job by its BullMQ ID, or else a job that BullMQ has not touched by our own ID. */
export function findJob(draft: ModelDraft, { queue, id }: JobRef): JobRecord | undefined {
  const jobs = listQueueJobs(draft, queue);
  return (
    jobs.find(job => job.bull?.spec.id === id) ??
    jobs.find(job => job.bull === undefined && getOwnId(job) === id)
  );
}

/** A job of our own API gets a suffix if a BullMQ job has its ID. */
export function getId(draft: ModelDraft, job: JobRecord): string {
  if (job.bull !== undefined) return job.bull.spec.id;
  const takenIds = listQueueJobs(draft, job.queue).map(({ bull }) => bull?.spec.id);
  let id = getOwnId(job);
  for (let suffix = job.number; takenIds.includes(id); suffix += 1)
    id = `${getOwnId(job)}#${suffix}`;
  return id;
}

/** Our own states behind each of BullMQ's, in the order in which their jobs are listed. */
export const ownStates: Readonly<Record<BullState, readonly JobState[]>> = {
  waiting: ['ready'],
  prioritized: ['ready'],
  delayed: ['scheduled', 'failed'],
  'waiting-children': ['blocked'],
  active: ['claimed'],
  completed: ['done'],
  failed: ['expired', 'cancelled', 'dead'],
};
export const states = Object.keys(ownStates) as [BullState, ...BullState[]];

export function getState({ state, bull }: JobRecord): BullState {
  if (state === 'ready' && bull?.priority) return 'prioritized';
  return states.find(name => ownStates[name].includes(state)) ?? 'waiting';
}

/** Lists a queue's jobs in one of BullMQ's states. The next to run or the oldest comes first. */
export function listInState(draft: ModelDraft, queue: string, state: BullState): JobRecord[] {
  const jobs = listQueueJobs(draft, queue).filter(
    job => getState(job) === state && !awaitsClaim(job),
  );
  return [
    ...(state === 'delayed' ? listDelayedJobs(draft, queue) : []),
    ...ownStates[state].flatMap(own => sortInQueueOrder(jobs.filter(job => job.state === own))),
  ];
}

export const initialFields: Omit<BullFields, 'spec'> = {
  priority: 0,
  delayMs: 0,
  startCount: 0,
  stallCount: 0,
  processedAtMs: 0,
  finishedAtMs: 0,
  processedBy: undefined,
  failedReason: undefined,
  stacktrace: undefined,
  deferredFailure: undefined,
  lock: undefined,
};

/** Returns a job's BullMQ fields, which are derived for a job of our own API. */
export function getFields(draft: ModelDraft, job: JobRecord): BullFields {
  if (job.bull !== undefined) return job.bull;
  const { rules, run, state } = job;
  const backoff = { type: rules.backoff.kind, delay: rules.backoff.ms };
  return {
    ...initialFields,
    spec: {
      id: getId(draft, job),
      name: job.type,
      options: JSON.stringify({ attempts: rules.maxAttempts, backoff }),
      timestampMs: job.addedAtMs,
      attempts: rules.maxAttempts,
      parent: undefined,
      scheduler: undefined,
      keepCompleted: undefined,
      keepFailed: undefined,
      deduplicationId: undefined,
      isAdopted: true,
    },
    startCount: run.attempt,
    processedAtMs: (run.claim ?? run.attempts.at(-1))?.startedAtMs ?? 0,
    finishedAtMs: isFinished(job) ? job.changedAtMs : 0,
    failedReason: findFailedReason(state, run, true),
  };
}

/** Returns the job with changed BullMQ fields. Its queue has events from now on. */
export function withFields(
  draft: ModelDraft,
  job: JobRecord,
  patch: Partial<BullFields>,
): JobRecord {
  putQueue(draft, job.queue);
  return { ...job, bull: { ...getFields(draft, job), ...patch } };
}

/** Replacing invalid UTF-8 can make a text longer than its bytes. */
export const toText = (bytes: ByteString, maxBytes: number): string =>
  truncateUtf8(decodeUtf8(bytes), maxBytes);

export const getResult = ({ run: { result } }: JobRecord): string =>
  result === undefined ? 'null' : toText(result, (result.length > 64 * 1024 ? 1024 : 64) * 1024);

export const toView = (draft: ModelDraft, job: JobRecord): JobView => ({
  state: getState(job),
  bull: { ...getFields(draft, job), lock: undefined },
  data: toText(job.payload, 1024 * 1024),
  attemptsMade: job.run.attempt - (job.state === 'claimed' ? 1 : 0),
  progress: job.run.progress && toText(job.run.progress, 1024 * 1024),
  result: job.state === 'done' ? getResult(job) : undefined,
});

/** Whether a worker holds the job. BullMQ's token `0` takes no lock. */
export function isLocked(draft: ModelDraft, { bull, run: { claim } }: JobRecord): boolean {
  if (claim === undefined) return false;
  if (bull?.lock === undefined) return true;
  return bull.lock.token !== '0' && draft.at.nowMs < claim.leaseEndsAtMs;
}
