import type { ValueOf, ValuesOf } from '../../common/codec/codec.ts';
import { byteString, count, fields, list, optional, text } from '../../common/codec/codecs.ts';
import { mebibyte } from '../../common/types.ts';
import { changesOf, QueryRefused, type QueryView, query } from '../contract/machine.ts';
import { placeShape } from './admin-operations.ts';
import { settingsOf } from './configure.ts';
import {
  idOf,
  type JobRecord,
  type JobState,
  jobId,
  jobStates,
  nameMaxBytes,
  queueName,
  rulesShape,
  runShape,
  stateShape,
  workerName,
} from './job.ts';
import { QueueLines } from './queue-index.ts';
import { settingsFields } from './settings.ts';
import type { JobEvent, JobsState } from './state.ts';

/** A job summary for listings, without the payload and execution state. */
const toldFields = {
  number: count(),
  name: optional(jobId),
  queue: queueName,
  type: queueName,
  group: text({ max: nameMaxBytes }),
  priority: count(),
  state: stateShape,
  attempt: count(),
  maxAttempts: count(),
  addedAtMs: count(),
  changedAtMs: count(),
  /** Time until the current state times out (delay, lease or retention). */
  dueInMs: optional(count()),
  startsAtMs: optional(count()),
  worker: optional(workerName),
  payloadBytes: count(),
};
const toldShape = fields(toldFields);
/** A parent job. `state` is undefined if it has been removed. */
const parentFields = { id: jobId, state: optional(stateShape) };
const toldWholeShape = fields({
  ...toldFields,
  payload: byteString(),
  rules: rulesShape,
  run: runShape,
  /** The job's parents and their current states. */
  after: list(fields(parentFields)),
});

function told(job: JobRecord, { nowMs }: QueryView): ValueOf<typeof toldShape> {
  const { number, name, queue, type, group, priority, state, addedAtMs, changedAtMs } = job;
  const { payload, dueAtMs, startsAtMs, run, rules } = job;
  return {
    ...{ number, name, queue, type, group, priority, state, attempt: run.attempt },
    maxAttempts: rules.maxAttempts,
    addedAtMs,
    changedAtMs,
    dueInMs: dueAtMs === 0 ? undefined : Math.max(0, dueAtMs - nowMs),
    startsAtMs: startsAtMs === 0 ? undefined : startsAtMs,
    worker: run.claim?.worker,
    payloadBytes: payload.length,
  };
}

function toldWhole(
  table: JobsState['table'],
  job: JobRecord,
  view: QueryView,
): ValueOf<typeof toldWholeShape> {
  const { payload, rules, run, flow } = job;
  const after = (flow?.parents ?? []).map(number => toldParent(table, number));
  return { ...told(job, view), payload, rules, run, after };
}

function toldParent(table: JobsState['table'], number: number) {
  const parent = table.get(number);
  return { id: idOf(parent ?? { number, name: undefined }), state: parent?.state };
}

export const get = query({
  takes: { id: jobId },
  gives: { found: optional(toldWholeShape) },
  answer: ({ table }: JobsState, { id }, view) => {
    const job = table.find(id);
    return { found: job && toldWhole(table, job, view) };
  },
});

const resultsMaxBytes = 4 * mebibyte;

/** Returns one page of the results of a job's parents, starting at index `from`. */
export const parents = query({
  takes: { id: jobId, from: count() },
  gives: {
    found: optional(
      fields({
        parents: list(fields({ ...parentFields, result: optional(byteString()) })),
        next: optional(count()),
      }),
    ),
  },
  answer: ({ table }: JobsState, { id, from }) => {
    const job = table.find(id);
    if (job === undefined) return { found: undefined };
    const numbers = job.flow?.parents ?? [];
    const found = [];
    let bytes = 0;
    for (const number of numbers.slice(from)) {
      const { result } = table.get(number)?.run ?? {};
      bytes += result?.length ?? 0;
      if (bytes > resultsMaxBytes) break;
      found.push({ ...toldParent(table, number), result });
    }
    const next = from + found.length;
    return { found: { parents: found, next: next < numbers.length ? next : undefined } };
  },
});

/** Returns the full details of the jobs held under one claim request. */
export const claimed = query({
  takes: { claim: workerName },
  gives: { jobs: list(toldWholeShape) },
  answer: ({ table }: JobsState, { claim }, view) => ({
    jobs: table.claimed(claim).map(job => toldWhole(table, job, view)),
  }),
});

const pageMaxJobs = 1000;
/** A page ends after scanning this many jobs, even if none matched. */
const lookedAtMax = 10_000;

const listTakes = {
  queue: optional(queueName),
  state: optional(stateShape),
  type: optional(queueName),
  worker: optional(workerName),
  from: placeShape,
  limit: count({ min: 1, max: pageMaxJobs }),
};

/**
 * Lists jobs: in queue order if both a queue and a state are given, otherwise in creation order.
 */
export const page = query({
  takes: listTakes,
  gives: { jobs: list(toldShape), next: optional(placeShape) },
  answer: ({ table }: JobsState, asked, view) => {
    const { queue, state, from, limit } = asked;
    const isInLine = queue !== undefined && state !== undefined;
    const all = isInLine ? table.queue(queue)?.jobsIn(state, from) : numbersFrom(table, from.place);
    const jobs: ValueOf<typeof toldShape>[] = [];
    let looked = 0;
    for (const [at, number] of all ?? []) {
      if (jobs.length === limit || looked === lookedAtMax) return { jobs, next: at };
      looked += 1;
      const job = table.get(number);
      if (job !== undefined && isAskedFor(job, asked)) jobs.push(told(job, view));
    }
    return { jobs, next: undefined };
  },
});

function* numbersFrom(table: JobsState['table'], from: number) {
  for (const [number] of table.entries(from)) yield [{ line: 0, place: number }, number] as const;
}

const isAskedFor = (
  job: JobRecord,
  { queue, state, type, worker }: Omit<ValuesOf<typeof listTakes>, 'from' | 'limit'>,
): boolean =>
  (queue === undefined || job.queue === queue) &&
  (state === undefined || job.state === state) &&
  (type === undefined || job.type === type) &&
  (worker === undefined || job.run.claim?.worker === worker);

const countFields = Object.fromEntries(jobStates.map(state => [state, count()])) as Readonly<
  Record<JobState, ReturnType<typeof count>>
>;
const countsShape = fields(countFields);
const countsOf = (lines: QueueLines): ValueOf<typeof countsShape> =>
  Object.fromEntries(jobStates.map(state => [state, lines.countOf(state)])) as ValueOf<
    typeof countsShape
  >;

/** Describes one queue, or all queues that have jobs or settings, sorted by name. */
export const queues = query({
  takes: { queue: optional(queueName) },
  gives: {
    queues: list(
      fields({
        name: queueName,
        counts: countsShape,
        /** The earliest time at which the head job of any priority became ready. */
        oldestReadyAtMs: optional(count()),
        /** Undefined if the queue uses only default settings. */
        settings: optional(fields(settingsFields)),
      }),
    ),
    bytes: count(),
    bytesMax: count(),
  },
  answer: (state: JobsState, { queue }) => {
    const { table, bytesMax, configured } = state;
    const names = table.queues().map(([name]) => name);
    const all = new Set([...names, ...Array.from(configured.entries(), ([name]) => name)]);
    const asked = queue === undefined ? [...all].sort((a, b) => (a < b ? -1 : 1)) : [queue];
    return {
      queues: asked.map(name => {
        const lines = table.queue(name) ?? new QueueLines({ bytes: 0 });
        const settings = settingsOf(state, name);
        return {
          name,
          counts: countsOf(lines),
          oldestReadyAtMs: oldestReadyAtMs(table, lines),
          settings,
        };
      }),
      bytes: table.bytes,
      bytesMax,
    };
  },
});

export function oldestReadyAtMs(table: JobsState['table'], lines: QueueLines): number | undefined {
  const times = [...lines.firstsReady()].flatMap(number => table.get(number)?.changedAtMs ?? []);
  return times.length === 0 ? undefined : Math.min(...times);
}

const workersMax = 10_000;

/** Lists the workers that hold jobs, with their job counts, sorted by name. */
export const workers = query({
  takes: {},
  gives: { workers: list(fields({ worker: workerName, jobs: count() })) },
  answer: ({ table }: JobsState) => {
    const counts = new Map<string, number>();
    for (const [, numbers] of table.claims()) {
      const [number = 0] = numbers;
      const { worker = '' } = table.get(number)?.run.claim ?? {};
      counts.set(worker, (counts.get(worker) ?? 0) + numbers.size);
      if (counts.size === workersMax) break;
    }
    const all = [...counts].map(([worker, jobs]) => ({ worker, jobs }));
    return { workers: all.sort((a, b) => (a.worker < b.worker ? -1 : 1)) };
  },
});

/** A job state change. `place` is the event's cursor; `state` is undefined for a removal. */
const eventFields = {
  place: count(),
  number: count(),
  name: optional(jobId),
  queue: queueName,
  type: queueName,
  state: optional(stateShape),
  attempt: count(),
  worker: optional(workerName),
  atMs: count(),
};
const eventBytes = 100;

export const changes = changesOf({
  /** An omitted filter matches all queues or jobs. */
  takes: { queue: optional(queueName), id: optional(jobId) },
  gives: eventFields,
  place: ({ events }: JobsState) => events.end - 1,
  after: ({ events }: JobsState, { place, maxBytes }, { queue, id }) => {
    if (place < events.first - 1) {
      const oldest = events.first - 1;
      throw new QueryRefused('forgotten', `events up to ${oldest} have been compacted`, oldest);
    }
    const found: ValuesOf<typeof eventFields>[] = [];
    let through = place;
    for (const event of events.items(place + 1)) {
      if (found.length * eventBytes >= maxBytes) break;
      through += 1;
      const isMeant = queue === undefined || event.queue === queue;
      if (isMeant && (id === undefined || isOf(event, id))) found.push(toldEvent(event, through));
    }
    return { changes: found, through };
  },
});

/** Returns the cursor of the latest event. A watch that starts there receives all later events. */
export const newest = query({
  takes: {},
  gives: { revision: count() },
  answer: ({ events }: JobsState) => ({ revision: events.end - 1 }),
});

const isOf = (event: JobEvent, id: string): boolean => id === idOf(event);

const toldEvent = ({ state, ...event }: JobEvent, place: number): ValuesOf<typeof eventFields> => ({
  place,
  ...event,
  state: state === 'removed' ? undefined : state,
});
