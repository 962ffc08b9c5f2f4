import { decodeUtf8, truncateUtf8 } from '../../common/codec/byte-string.ts';
import type { FieldCodecs, ValuesOf } from '../../common/codec/codec.ts';
import {
  count,
  enumeration,
  fields,
  flag,
  list,
  optional,
  text,
} from '../../common/codec/codecs.ts';
import { mebibyte } from '../../common/types.ts';
import type { States } from '../contract/draft.ts';
import { getState } from '../contract/draft.ts';
import { type QueryContext, type QueryRule, query, unitCost } from '../contract/machine.ts';
import { needs } from '../contract/permission.ts';
import {
  bullIdCodec,
  bullJobRefFields,
  bullNameCodec,
  bullPriorityCodec,
} from '../jobs/bull/bull-fields.ts';
import {
  type ChildStatus,
  childStatusCodec,
  countChildren,
  listChildren,
} from '../jobs/bull/bull-links.ts';
import { getQueueSettings } from '../jobs/configure.ts';
import {
  estimateJobBytes,
  getJobId,
  isTerminal,
  type JobRecord,
  jobIdCodec,
  queueNameCodec,
  toQueueKey,
} from '../jobs/job.ts';
import { logLineMaxBytes } from '../jobs/job-log.ts';
import type { JobTable } from '../jobs/job-table.ts';
import { needsResults } from '../jobs/permissions.ts';
import { settingsFields } from '../jobs/settings.ts';
import { type JobsState, jobsSlot } from '../jobs/state.ts';
import {
  countDelayedBefore,
  countJobs,
  countWithPriority,
  findCursor,
  listJobs,
} from './job-lists.ts';
import {
  bullStateCodec,
  bullStates,
  findJob,
  getBullFields,
  getBullId,
  getBullState,
  getResult,
  jobViewCodec,
  toJobView,
} from './job-view.ts';
import { jobsPerReadMax } from './names.ts';
import { findOpenWindow } from './rate-limit.ts';
import {
  metaFieldCodec,
  metricsCodec,
  resultCodec,
  schedulerCodec,
  timingCodec,
} from './records.ts';
import { toScheduledJobId } from './scheduler-jobs.ts';
import {
  type BullmqState,
  bullmqSlot,
  getQueueRecord,
  type JobRef,
  toRefKey,
  valuesWithPrefix,
} from './state.ts';

type Source = { readonly state: BullmqState; readonly jobs: JobsState; readonly nowMs: number };

type Tables = Omit<Source, 'nowMs'>;

/** Defines a query on the status of one queue, which reads the jobs machine too. */
const queueQuery = <Input extends FieldCodecs, Output extends FieldCodecs>(
  input: Input,
  output: Output,
  cost: (tables: Tables, input: ValuesOf<Input> & { readonly queue: string }) => number,
  execute: (
    source: Source,
    input: ValuesOf<Input> & { readonly queue: string },
  ) => ValuesOf<Output>,
): QueryRule<BullmqState, Input & { queue: typeof queueNameCodec }, Output> =>
  query({
    input: { ...input, queue: queueNameCodec },
    output,
    permission: ({ queue }) => needs.queueStatus(queue as string),
    cost: (state: BullmqState, fields, states) =>
      cost({ state, jobs: getState(states, jobsSlot) }, fields as never),
    execute: (state: BullmqState, fields, { nowMs }: QueryContext, states) =>
      execute({ state, jobs: states?.[jobsSlot.name] as JobsState, nowMs }, fields as never),
  });

/** Restricts a query that returns data, results, errors or logs to the readers of its queue. */
const withContent = <Rule extends object>(rule: Rule): Rule => ({
  ...rule,
  permission: ({ queue }: { readonly queue: string }) => needs.queue('read', queue),
});

const id = bullIdCodec;
/** A page ends at either limit. `total` tells the client whether to ask for more. */
export const pageMaxItems = 10_000;
const pageMaxLength = 2 * mebibyte;
const pageFields = { skip: count(), limit: count({ max: pageMaxItems }) };

function takePage<Item>(
  items: Iterable<Item>,
  { skip, limit }: ValuesOf<typeof pageFields>,
  measure: (item: Item) => number,
): Item[] {
  const page: Item[] = [];
  let index = 0;
  let length = 0;
  for (const item of items) {
    if (page.length === limit || length >= pageMaxLength) break;
    index += 1;
    if (index <= skip) continue;
    page.push(item);
    length += measure(item);
  }
  return page;
}

/** Enough for every state of a job, with BullMQ's aliases. */
const pagesPerReadMax = 10;
/** With the cost of finding each list, this is no more work than one full page. */
const sharedItemsMax = 9000;

/**
 * Defines a query for a page of one list, and one for pages of several lists at the same instant.
 * Those pages share a limit on items, except for one each: an empty page means the end of a list.
 */
function listQueries<
  Input extends FieldCodecs & typeof pageFields,
  Output extends FieldCodecs & { readonly items: unknown },
>(...[input, output, cost, execute]: Parameters<typeof queueQuery<Input, Output>>) {
  const many = queueQuery(
    { pages: list(fields(input), { max: pagesPerReadMax }) },
    { pages: list(fields(output)) },
    (tables, { queue, pages }) =>
      pages.reduce((sum, page) => sum + cost(tables, { ...page, queue }), 0),
    (source, { queue, pages }) => {
      let room = sharedItemsMax;
      const read = (page: ValuesOf<Input>): ValuesOf<Output> => {
        const limit = Math.min(page.limit as number, Math.max(1, room));
        const result = execute(source, { ...page, queue, limit });
        room -= (result.items as readonly unknown[]).length;
        return result;
      };
      return { pages: pages.map(read) };
    },
  );
  return [queueQuery(input, output, cost, execute), many] as const;
}

const job = queueQuery(
  { id },
  { found: optional(jobViewCodec) },
  unitCost,
  ({ jobs: { table } }, ref) => {
    const found = findJob(table, ref);
    return { found: found && toJobView(table, found) };
  },
);

/** Reads jobs by ID. It omits the last ones if the result would be too large. */
const manyJobs = queueQuery(
  { ids: list(id, { max: jobsPerReadMax }) },
  { items: list(fields({ found: optional(jobViewCodec) })) },
  (_, { ids }) => ids.length,
  ({ jobs: { table } }, { queue, ids }) => {
    const records = ids.map(id => findJob(table, { queue, id }));
    const page = takePage(records, { skip: 0, limit: ids.length }, job =>
      job ? estimateJobBytes(job) : 0,
    );
    return { items: page.map(job => ({ found: job && toJobView(table, job) })) };
  },
);

const state = queueQuery({ id }, { state: optional(bullStateCodec) }, unitCost, ({ jobs }, ref) => {
  const found = findJob(jobs.table, ref);
  return { state: found && getBullState(found) };
});

const queue = queueQuery(
  {},
  {
    /** In the order of `bullStates`. */
    counts: list(count()),
    isPaused: flag,
    concurrency: settingsFields.concurrency,
    rate: settingsFields.rate,
    meta: list(metaFieldCodec),
    window: optional(fields({ remainingMs: count(), count: count() })),
    /** The newest event of any queue. */
    cursor: count(),
  },
  unitCost,
  ({ state, jobs, nowMs }, { queue }) => {
    const { isPaused = false, concurrency, rate } = getQueueSettings(jobs, queue) ?? {};
    const window = findOpenWindow(state, queue, nowMs);
    return {
      counts: bullStates.map(name => countJobs(jobs.table.queue(queue), name)),
      isPaused,
      concurrency,
      rate,
      meta: getQueueRecord(state, queue).meta,
      window: window && { remainingMs: Math.ceil(window.endsAtMs - nowMs), count: window.count },
      cursor: state.stream.events.end - 1,
    };
  },
);

const priorities = queueQuery(
  { priorities: list(bullPriorityCodec, { max: pageMaxItems }) },
  { counts: list(count()) },
  (_, { priorities }) => priorities.length,
  ({ jobs }, { queue, priorities }) => ({
    counts: priorities.map(priority => countWithPriority(jobs.table.queue(queue), priority)),
  }),
);

const delayed = queueQuery(
  { beforeMs: count() },
  { count: count() },
  unitCost,
  ({ jobs }, { queue, beforeMs }) => ({
    count: countDelayedBefore(jobs.table.queue(queue), beforeMs),
  }),
);

const [range, ranges] = listQueries(
  { state: bullStateCodec, isAscending: flag, ...pageFields },
  { items: list(id), total: count() },
  ({ jobs }, { queue, state, limit }) => {
    const index = jobs.table.queue(queue);
    const rankCount = state === 'prioritized' ? (index?.ranks.size ?? 0) : 0;
    return rankCount + Math.min(limit, countJobs(index, state));
  },
  ({ jobs: { table } }, { queue, state, isAscending, skip, limit }) => {
    const total = countJobs(table.queue(queue), state);
    const length = Math.min(limit, total - skip);
    const first = isAscending ? skip : total - skip - length;
    const from = length > 0 ? findCursor(table, queue, state, first) : undefined;
    const ids: string[] = [];
    for (const [, job] of from === undefined ? [] : listJobs(table, queue, state, from))
      if (ids.push(getBullId(table, job)) === length) break;
    const items = takePage(isAscending ? ids : ids.reverse(), { skip: 0, limit }, id => id.length);
    return { items, total };
  },
);

type Child = JobRef & { readonly value: string | undefined };

/** The jobs that a job waits for through our own API are children to BullMQ. */
function listOwnChildren(table: JobTable, { flow }: JobRecord, status: ChildStatus): Child[] {
  return (flow?.parents ?? []).flatMap(number => {
    const job = table.get(number);
    if (job === undefined) return [];
    const isIgnored = flow?.ifDead === 'run' && isTerminal(job);
    const ownStatus = job.state === 'done' ? 'processed' : isIgnored ? 'ignored' : 'unprocessed';
    if (ownStatus !== status) return [];
    const reason = status === 'ignored' ? getBullFields(table, job).failedReason : undefined;
    const value = status === 'processed' ? getResult(job) : reason;
    return { queue: job.queue, id: getBullId(table, job), value };
  });
}

const childPageFields = { id, status: childStatusCodec, ...pageFields };
type ChildPage = ValuesOf<typeof childPageFields>;

function readChildren(
  { state, jobs: { table } }: Tables,
  { status, skip, limit, ...ref }: ChildPage & JobRef,
) {
  const parent = findJob(table, ref);
  if (parent === undefined) return { items: [], total: 0 };
  const own = listOwnChildren(table, parent, status);
  const links = listChildren(state, parent.number, status, Math.max(0, skip - own.length));
  const all = (function* chain(): Generator<Child> {
    yield* own.slice(skip);
    for (const { queue, id, value } of links) yield { queue, id, value };
  })();
  const items = takePage(all, { skip: 0, limit }, ({ id, value = '' }) => id.length + value.length);
  return { items, total: own.length + countChildren(state, parent.number, status) };
}

const [children, childPages] = listQueries(
  childPageFields,
  { items: list(fields({ ...bullJobRefFields, value: optional(resultCodec) })), total: count() },
  ({ state, jobs }, { limit, ...ref }) =>
    Math.min(limit, state.links.size) + (findJob(jobs.table, ref)?.flow?.parents.length ?? 0),
  readChildren,
);

function needsChildren(states: States, level: number, queue: string, pages: readonly ChildPage[]) {
  const tables = { state: getState(states, bullmqSlot), jobs: getState(states, jobsSlot) };
  const listQueues = () =>
    pages
      .flatMap(page => readChildren(tables, { ...page, queue }).items)
      .flatMap(child => (child.value === undefined ? [] : child.queue));
  return needs.all([needs.queue('read', queue), needsResults(queue, level, listQueues)]);
}

const logs = queueQuery(
  { id },
  { lines: list(text({ max: logLineMaxBytes })) },
  unitCost,
  ({ jobs }, ref) => {
    const { lines = [] } = jobs.logs.get(String(findJob(jobs.table, ref)?.number)) ?? {};
    return { lines: lines.map(line => truncateUtf8(decodeUtf8(line.text), logLineMaxBytes)) };
  },
);

const metrics = queueQuery(
  { kind: enumeration('completed', 'failed') },
  { found: optional(metricsCodec) },
  unitCost,
  ({ state }, { queue, kind }) => ({ found: getQueueRecord(state, queue)[kind] }),
);

const clients = queueQuery(
  {},
  { clients: list(fields({ id, name: bullNameCodec })) },
  unitCost,
  ({ state, nowMs }, { queue }) => ({
    clients: getQueueRecord(state, queue).clients.flatMap(({ id, name, endsAtMs }) =>
      endsAtMs > nowMs ? { id, name } : [],
    ),
  }),
);

const key = queueQuery({ id }, { jobId: optional(id) }, unitCost, ({ state, nowMs }, ref) => ({
  jobId: state.keys.get(toRefKey(ref), nowMs)?.jobId,
}));

const scheduler = queueQuery(
  { id },
  { found: optional(schedulerCodec) },
  unitCost,
  ({ state }, ref) => ({
    found: state.schedulers.get(toRefKey(ref)),
  }),
);

/** Lists schedulers by the time of their next job. */
const schedulers = queueQuery(
  { isAscending: flag, ...pageFields },
  { items: list(fields({ id, nextAtMs: count() })), total: count() },
  ({ state }) => state.schedulers.size,
  ({ state }, { queue, isAscending, ...page }) => {
    const all = [...valuesWithPrefix(state.schedulers, toQueueKey(queue, ''))];
    if (page.limit > 0) all.sort((a, b) => a.nextAtMs - b.nextAtMs);
    const items = takePage(isAscending ? all : all.reverse(), page, ({ id }) => id.length);
    return { items: items.map(({ id, nextAtMs }) => ({ id, nextAtMs })), total: all.length };
  },
);

const schedulerPageMax = 1000;
export const schedulerKeyMaxBytes = 1200;
const schedulerKeyCodec = text({ min: 1, max: schedulerKeyMaxBytes });

/** Lists the schedulers of one queue or of all, for dashboards. `start` is an earlier `next`. */
const schedulerPage = query({
  input: {
    queue: optional(queueNameCodec),
    start: optional(schedulerKeyCodec),
    limit: count({ min: 1, max: schedulerPageMax }),
  },
  output: {
    schedulers: list(
      fields({
        ...bullJobRefFields,
        timing: timingCodec,
        name: bullNameCodec,
        nextAtMs: count(),
        /** Our own ID of the scheduler's newest job, if that exists. */
        job: optional(jobIdCodec),
      }),
    ),
    next: optional(schedulerKeyCodec),
  },
  permission: ({ queue = '' }) => needs.queueStatus(queue),
  cost: ({ schedulers }: BullmqState, { limit }) => Math.min(limit, schedulers.size),
  execute: ({ schedulers }: BullmqState, { queue: only, start, limit }, _, states) => {
    const { table } = (states as States)[jobsSlot.name] as JobsState;
    const prefix = only === undefined ? '' : toQueueKey(only, '');
    const page = [];
    for (const [key, scheduler] of schedulers.entries(start ?? prefix)) {
      if (!key.startsWith(prefix)) break;
      const { queue, id, timing, nextAtMs } = scheduler;
      if (page.length === limit) return { schedulers: page, next: key };
      const job = findJob(table, { queue, id: toScheduledJobId(id, nextAtMs) });
      page.push({
        queue,
        id,
        timing,
        name: scheduler.job.name,
        nextAtMs,
        job: job && getJobId(job),
      });
    }
    return { schedulers: page, next: undefined };
  },
});

export const queries = {
  job: withContent(job),
  jobs: withContent(manyJobs),
  state,
  queue,
  priorities,
  delayed,
  range,
  ranges,
  children: {
    ...children,
    permission: ({ queue, ...page }, states, level) => needsChildren(states, level, queue, [page]),
  } satisfies typeof children,
  childPages: {
    ...childPages,
    permission: ({ queue, pages }, states, level) => needsChildren(states, level, queue, pages),
  } satisfies typeof childPages,
  logs: withContent(logs),
  metrics,
  clients,
  key,
  scheduler: withContent(scheduler),
  schedulers,
  schedulerPage,
};
