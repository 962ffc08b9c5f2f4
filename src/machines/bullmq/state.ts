import { TreeWeigher } from '../../common/collections/btree-weight.ts';
import { ExpiringMap, toSortable } from '../../common/collections/expiring-map.ts';
import { PersistentMap } from '../../common/collections/persistent-map.ts';
import { type Draft, getState, type Slot, type States } from '../contract/draft.ts';
import { stringBytes, sumBytes } from '../contract/memory-estimate.ts';
import { type ChildLink, toLinkPrefix } from '../jobs/bull/bull-links.ts';
import { toQueueKey } from '../jobs/job.ts';
import { type EventStream, emptyStream } from './event-stream.ts';
import type { DeduplicationKey, FlowPart, NewBullJob, QueueRecord, Scheduler } from './records.ts';

/** What BullMQ keeps beside its jobs. The jobs themselves are in the jobs machine. */
export type BullmqState = {
  /** By queue name. Only these queues have events. */
  readonly queues: PersistentMap<QueueRecord>;
  readonly links: PersistentMap<ChildLink>;
  readonly keys: ExpiringMap<DeduplicationKey>;
  readonly schedulers: PersistentMap<Scheduler>;
  /** The schedulers whose newest job no BullMQ worker will start, so the leader adds the next. */
  readonly unattended: PersistentMap<JobRef>;
  readonly stream: EventStream;
  /** The parts of flows that are being uploaded. */
  readonly staged: ExpiringMap<FlowPart>;
  /** Generated job IDs exceed this, also in a queue that is created after a restore. */
  readonly idFloor: number;
};

export type JobRef = { readonly queue: string; readonly id: string };
export const toRefKey = ({ queue, id }: JobRef): string => toQueueKey(queue, id);

export const toLinkKey = (link: Omit<ChildLink, 'value'>): string =>
  `${toLinkPrefix(link.parent, link.status)}${link.queue}\0${link.id}`;

/** Yields the values whose keys start with `prefix`, in key order. */
export function* valuesWithPrefix<Value extends object>(
  map: PersistentMap<Value>,
  prefix: string,
): Generator<Value> {
  for (const [key, value] of map.entries(prefix)) {
    if (!key.startsWith(prefix)) return;
    yield value;
  }
}

const recordOverheadBytes = 400;
const weighRef = ({ queue, id }: JobRef): number =>
  recordOverheadBytes + 2 * (stringBytes(queue) + stringBytes(id));
const weighJob = ({ name, data, options }: NewBullJob): number =>
  recordOverheadBytes + stringBytes(name) + stringBytes(data) + stringBytes(options);

export const noKeys = ExpiringMap.empty<DeduplicationKey>({
  getKey: toRefKey,
  weigh: key => weighRef(key) + stringBytes(key.jobId) + (key.next ? weighJob(key.next) : 0),
});

/** The parts of a flow are adjacent, in order. */
export const toFlowPrefix = (flow: JobRef): string => toQueueKey(toRefKey(flow), '');

export const noFlowParts = ExpiringMap.empty<FlowPart>({
  getKey: part => toFlowPrefix(part) + toSortable(part.index),
  weigh: part =>
    weighRef(part) +
    sumBytes(part.jobs, job => weighJob(job) + stringBytes(job.id) + stringBytes(job.parent?.id)),
});

const queueWeigher = new TreeWeigher<QueueRecord>(
  ({ meta, clients, completed, failed }) =>
    2 * recordOverheadBytes +
    sumBytes(meta, ({ name, value }) => 50 + stringBytes(name) + stringBytes(value)) +
    sumBytes(clients, ({ id, name }) => 50 + stringBytes(id) + stringBytes(name)) +
    8 * ((completed?.points.length ?? 0) + (failed?.points.length ?? 0)),
);
const linkWeigher = new TreeWeigher<ChildLink>(link => weighRef(link) + stringBytes(link.value));
const schedulerWeigher = new TreeWeigher<Scheduler>(
  scheduler =>
    2 * weighRef(scheduler) +
    weighJob(scheduler.job) +
    stringBytes(scheduler.templateOptions) +
    stringBytes(scheduler.timing.pattern),
);

/** The event stream has a fixed limit instead. */
export function estimateStateBytes(state: BullmqState): number {
  const { queues, links, keys, schedulers, staged } = state;
  const expiringBytes = keys.memoryBytes + staged.memoryBytes;
  if (queues.size === 0) return expiringBytes;
  return (
    expiringBytes +
    queues.weigh(queueWeigher) +
    links.weigh(linkWeigher) +
    schedulers.weigh(schedulerWeigher)
  );
}

export const bullmqSlot: Slot<BullmqState, 'bullmq'> = {
  name: 'bullmq',
  create: () => ({
    queues: PersistentMap.empty(),
    links: PersistentMap.empty(),
    keys: noKeys,
    schedulers: PersistentMap.empty(),
    unattended: PersistentMap.empty(),
    stream: emptyStream(1),
    staged: noFlowParts,
    idFloor: 0,
  }),
};

export function changeState(draft: Draft, changes: Partial<BullmqState>): void {
  const state = draft.get(bullmqSlot);
  draft.set(bullmqSlot, {
    queues: changes.queues ?? state.queues,
    links: changes.links ?? state.links,
    keys: changes.keys ?? state.keys,
    schedulers: changes.schedulers ?? state.schedulers,
    unattended: changes.unattended ?? state.unattended,
    stream: changes.stream ?? state.stream,
    staged: changes.staged ?? state.staged,
    idFloor: changes.idFloor ?? state.idFloor,
  });
}

export const createQueueRecord = (queue: string): QueueRecord => ({
  queue,
  lastId: 0,
  meta: [],
  window: undefined,
  completed: undefined,
  failed: undefined,
  clients: [],
});

export const getQueueRecord = ({ queues }: BullmqState, queue: string): QueueRecord =>
  queues.get(queue) ?? createQueueRecord(queue);

/** Updates a queue's record, and creates it if the queue has none. */
export function changeQueue(draft: Draft, queue: string, changes: Partial<QueueRecord>): void {
  const state = draft.get(bullmqSlot);
  const record = { ...getQueueRecord(state, queue), ...changes };
  changeState(draft, { queues: state.queues.with(queue, record) });
}

export function ensureQueue(draft: Draft, queue: string): void {
  if (!draft.get(bullmqSlot).queues.has(queue)) changeQueue(draft, queue, {});
}

/** The retained events of all queues, which a trim of one queue's events scans. */
export const countEvents = (states: States): number =>
  getState(states, bullmqSlot).stream.events.length;
