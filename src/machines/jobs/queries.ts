import type { ValueOf, ValuesOf } from '../../common/codec/codec.ts';
import { byteString, count, fields, list, optional, text } from '../../common/codec/codecs.ts';
import { mebibyte } from '../../common/types.ts';
import { getState, type States } from '../contract/draft.ts';
import { type QueryContext, query, unitCost } from '../contract/machine.ts';
import { needs } from '../contract/permission.ts';
import { getQueueSettings } from './configure.ts';
import { countDependencies, type Dependency, listDependencies } from './dependencies.ts';
import {
  type JobRecord,
  type JobState,
  jobIdCodec,
  jobStateCodec,
  jobStates,
  nameMaxBytes,
  parentsMax,
  queueNameCodec,
  retryRulesCodec,
  runCodec,
  workerNameCodec,
} from './job.ts';
import { jobCursorCodec } from './operations/admin-operations.ts';
import { needsClaims, needsJobStatus, needsJobs, needsResults } from './permissions.ts';
import { QueueIndex } from './queue-index.ts';
import { settingsFields, withDefaultCounts } from './settings.ts';
import { countQueues, type JobsState, jobsSlot } from './state.ts';
import { estimateStepScan } from './steps/step-operations.ts';

/** A job summary for listings, without the payload and execution state. */
const summaryFields = {
  number: count(),
  name: optional(jobIdCodec),
  queue: queueNameCodec,
  type: queueNameCodec,
  group: text({ max: nameMaxBytes }),
  priority: count(),
  state: jobStateCodec,
  attempt: count(),
  maxAttempts: count(),
  addedAtMs: count(),
  changedAtMs: count(),
  /** Time until the current state times out (delay, lease or retention). */
  dueInMs: optional(count()),
  startsAtMs: optional(count()),
  worker: optional(workerNameCodec),
  payloadBytes: count(),
};
const summaryCodec = fields(summaryFields);
/** A job that another job waits for. `state` is undefined if it has been removed. */
const dependencyFields = { id: jobIdCodec, state: optional(jobStateCodec) };
const detailsCodec = fields({
  ...summaryFields,
  payload: byteString(),
  rules: retryRulesCodec,
  run: runCodec,
  /** The first jobs that it waits for, and their current states. */
  after: list(fields(dependencyFields)),
});

function toSummary(job: JobRecord, { nowMs }: QueryContext): ValueOf<typeof summaryCodec> {
  const { number, name, queue, type, group, priority, state, addedAtMs, changedAtMs } = job;
  const { payload, dueAtMs, startsAtMs, run, rules } = job;
  return {
    number,
    name,
    queue,
    type,
    group,
    priority: job.bull?.priority || priority,
    state,
    attempt: run.attempt,
    maxAttempts: rules.maxAttempts,
    addedAtMs,
    changedAtMs,
    dueInMs: dueAtMs === 0 ? undefined : Math.max(0, dueAtMs - nowMs),
    startsAtMs: startsAtMs === 0 ? undefined : startsAtMs,
    worker: run.claim?.worker,
    payloadBytes: payload.length,
  };
}

function toDetails(
  job: JobRecord,
  dependencies: Iterable<Dependency>,
  queryContext: QueryContext,
): ValueOf<typeof detailsCodec> {
  const { payload, rules, run } = job;
  const after = Array.from(dependencies, ({ id, state }) => ({ id, state }));
  return { payload, rules, run, after, ...toSummary(job, queryContext) };
}

function estimateDependencies(
  { table }: JobsState,
  { id }: { readonly id: string },
  states: States,
): number {
  const job = table.find(id);
  return 1 + Math.min(parentsMax, job === undefined ? 0 : countDependencies(job, states));
}

export const getJobQuery = query({
  input: { id: jobIdCodec },
  output: { found: optional(detailsCodec) },
  permission: ({ id }, states) => needsJobs('read', [id], states),
  cost: (state: JobsState, input, states) =>
    estimateDependencies(state, input, states) + estimateStepScan(state, input.id),
  execute: ({ table }: JobsState, { id }, queryContext, states) => {
    const job = table.find(id);
    return { found: job && toDetails(job, listDependencies(table, job, states), queryContext) };
  },
});

/** Returns the queue of a job, which any grant on that queue may know. */
export const getJobOwner = query({
  input: { id: jobIdCodec },
  output: { queue: optional(queueNameCodec) },
  permission: ({ id }, states) => needsJobStatus([id], states),
  cost: unitCost,
  execute: ({ table }: JobsState, { id }) => ({ queue: table.find(id)?.queue }),
});

function listDependencyQueues(states: States, id: string, from: number): string[] {
  const { table } = getState(states, jobsSlot);
  const job = table.find(id);
  const dependencies = job === undefined ? [] : [...listDependencies(table, job, states, from)];
  return dependencies.flatMap(({ queue }) => queue ?? []);
}

const resultsMaxBytes = 4 * mebibyte;

/** Returns one page of the results of the jobs that a job waits for, starting at index `from`. */
export const parents = query({
  input: { id: jobIdCodec, from: count() },
  output: {
    found: optional(
      fields({
        parents: list(fields({ ...dependencyFields, result: optional(byteString()) })),
        next: optional(count()),
      }),
    ),
  },
  permission: ({ id, from }, states, level) =>
    needs.all([
      needsJobs('read', [id], states),
      needsResults(getState(states, jobsSlot).table.find(id)?.queue, level, () =>
        listDependencyQueues(states, id, from),
      ),
    ]),
  cost: estimateDependencies,
  execute: ({ table }: JobsState, { id, from }, _, states) => {
    const job = table.find(id);
    if (job === undefined) return { found: undefined };
    const page = [];
    let bytes = 0;
    for (const { id, state, getResult } of listDependencies(table, job, states, from)) {
      const result = getResult();
      bytes += result?.length ?? 0;
      if (bytes > resultsMaxBytes) break;
      page.push({ id, state, result });
    }
    const next = from + page.length;
    return {
      found: { parents: page, next: next < countDependencies(job, states) ? next : undefined },
    };
  },
});

/** Returns the full details of the jobs held under one claim request. */
export const claimedJobsQuery = query({
  input: { claim: workerNameCodec },
  output: { jobs: list(detailsCodec) },
  permission: ({ claim }, states) => needsClaims([{ id: claim, queues: [] }], states),
  cost: ({ table }: JobsState, { claim }) => table.countClaimed(claim),
  execute: ({ table }: JobsState, { claim }, queryContext) => ({
    jobs: table
      .claimed(claim)
      .map(job => toDetails(job, listDependencies(table, job), queryContext)),
  }),
});

const pageMaxJobs = 1000;
/** A page ends after scanning this many jobs, even if none matched. */
const scannedJobsMax = 10_000;

const listInputFields = {
  queue: optional(queueNameCodec),
  state: optional(jobStateCodec),
  type: optional(queueNameCodec),
  worker: optional(workerNameCodec),
  from: jobCursorCodec,
  limit: count({ min: 1, max: pageMaxJobs }),
};

/**
 * Lists jobs: in queue order if both a queue and a state are given, otherwise in creation order.
 */
export const listJobs = query({
  input: listInputFields,
  output: { jobs: list(summaryCodec), next: optional(jobCursorCodec) },
  permission: ({ queue = '' }) => needs.queue('read', queue),
  cost: ({ table }: JobsState, { queue, state, type, worker, limit }) => {
    const isEachListed =
      (type ?? worker) === undefined && (queue === undefined) === (state === undefined);
    return Math.min(table.size, isEachListed ? limit : scannedJobsMax);
  },
  execute: ({ table }: JobsState, filter, queryContext) => {
    const { queue, state, from, limit } = filter;
    const usesQueueOrder = queue !== undefined && state !== undefined;
    const candidates = usesQueueOrder
      ? table.queue(queue)?.jobsIn(state, from)
      : iterateJobNumbers(table, queue, from.place);
    const jobs: ValueOf<typeof summaryCodec>[] = [];
    let scannedCount = 0;
    for (const [cursor, number] of candidates ?? []) {
      if (jobs.length === limit || scannedCount === scannedJobsMax) return { jobs, next: cursor };
      scannedCount += 1;
      const job = table.get(number);
      if (job !== undefined && matchesFilter(job, filter)) jobs.push(toSummary(job, queryContext));
    }
    return { jobs, next: undefined };
  },
});

/** A small queue in a large table is read from its index, or its pages would be mostly empty. */
function* iterateJobNumbers(table: JobsState['table'], queue: string | undefined, from: number) {
  const index =
    queue === undefined || table.size <= scannedJobsMax ? undefined : table.queue(queue);
  const isSmallQueue = index !== undefined && index.size <= scannedJobsMax;
  for (const [number] of isSmallQueue ? sortByNumber(index, from) : table.entries(from))
    yield [{ line: 0, place: number }, number] as const;
}

const sortByNumber = (index: QueueIndex, from: number): (readonly [number: number])[] =>
  jobStates
    .flatMap(state =>
      Array.from(index.jobsIn(state, { line: 0, place: 0 }), ([, number]) => number),
    )
    .filter(number => number >= from)
    .sort((a, b) => a - b)
    .map(number => [number]);

const matchesFilter = (
  job: JobRecord,
  { queue, state, type, worker }: Omit<ValuesOf<typeof listInputFields>, 'from' | 'limit'>,
): boolean =>
  (queue === undefined || job.queue === queue) &&
  (state === undefined || job.state === state) &&
  (type === undefined || job.type === type) &&
  (worker === undefined || job.run.claim?.worker === worker);

const countFields = Object.fromEntries(jobStates.map(state => [state, count()])) as Readonly<
  Record<JobState, ReturnType<typeof count>>
>;
const countsCodec = fields(countFields);
const countByState = (queueIndex: QueueIndex): ValueOf<typeof countsCodec> =>
  Object.fromEntries(jobStates.map(state => [state, queueIndex.countOf(state)])) as ValueOf<
    typeof countsCodec
  >;

export const queueCodec = fields({
  name: queueNameCodec,
  counts: countsCodec,
  /** When the longest-waiting job became ready. Only the first job of each priority is considered. */
  oldestReadyAtMs: optional(count()),
  /** Undefined if the queue uses only default settings. */
  settings: optional(fields(settingsFields)),
});

/** Describing a queue takes as long as listing this many jobs. */
export const rowsPerQueue = 8;

export function describeQueue(state: JobsState, name: string): ValueOf<typeof queueCodec> {
  const queueIndex = state.table.queue(name) ?? new QueueIndex({ bytes: 0 });
  const settings = getQueueSettings(state, name);
  return {
    name,
    counts: countByState(queueIndex),
    oldestReadyAtMs: oldestReadyAtMs(state.table, queueIndex),
    settings: settings && withDefaultCounts(settings),
  };
}

/** Describes one queue, or all queues that have jobs or settings, sorted by name. */
export const queues = query({
  input: { queue: optional(queueNameCodec) },
  output: { queues: list(queueCodec), bytes: count(), bytesMax: count() },
  permission: ({ queue = '' }) => needs.any([needs.queueStatus(queue), needs.monitor()]),
  cost: (state: JobsState, { queue }) =>
    queue === undefined ? rowsPerQueue * countQueues(state) : 1,
  execute: (state: JobsState, { queue }) => {
    const names =
      queue === undefined ? listQueueNames(state).sort((a, b) => (a < b ? -1 : 1)) : [queue];
    return {
      queues: names.map(name => describeQueue(state, name)),
      bytes: state.table.bytes,
      bytesMax: state.bytesMax,
    };
  },
});

/** Lists the queues that have jobs or settings, in unspecified order. */
export function listQueueNames({ table, configured, groupRules }: JobsState): string[] {
  const names = [...table.queueNames()];
  for (const [name] of configured.entries()) if (table.queue(name) === undefined) names.push(name);
  for (const [name] of groupRules.entries())
    if (table.queue(name) === undefined && !configured.has(name)) names.push(name);
  return names;
}

export function oldestReadyAtMs(
  table: JobsState['table'],
  queueIndex: QueueIndex,
): number | undefined {
  const readyTimesMs = [...queueIndex.readyHeads()].flatMap(
    number => table.get(number)?.changedAtMs ?? [],
  );
  // BullMQ allows two million priorities, which is too many arguments for `Math.min`.
  return readyTimesMs.length === 0 ? undefined : readyTimesMs.reduce((a, b) => Math.min(a, b));
}

const workersMax = 10_000;

/** Counts the jobs that each worker holds. Stops once it has found `limit` workers. */
export function countJobsByWorker(table: JobsState['table'], limit: number): Map<string, number> {
  const counts = new Map<string, number>();
  for (const [, numbers] of table.claims()) {
    const [number = 0] = numbers;
    const { worker = '' } = table.get(number)?.run.claim ?? {};
    counts.set(worker, (counts.get(worker) ?? 0) + numbers.size);
    if (counts.size === limit) break;
  }
  return counts;
}

/** Lists the workers that hold jobs, with their job counts, sorted by name. */
export const workers = query({
  input: {},
  output: { workers: list(fields({ worker: workerNameCodec, jobs: count() })) },
  permission: () => needs.any([needs.queueStatus(''), needs.monitor()]),
  cost: ({ table }: JobsState) => table.claimCount,
  execute: ({ table }: JobsState) => {
    const counts = countJobsByWorker(table, workersMax);
    const workerCounts = [...counts].map(([worker, jobs]) => ({ worker, jobs }));
    return { workers: workerCounts.sort((a, b) => (a.worker < b.worker ? -1 : 1)) };
  },
});
