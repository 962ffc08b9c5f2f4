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
import { type QueryContext, type QueryRule, query, unitCost } from '../contract/machine.ts';
import { needs } from '../contract/permission.ts';
import {
  bullIdCodec,
  bullJobRefFields,
  bullNameCodec,
  bullPriorityCodec,
} from '../jobs/bull-fields.ts';
import { getQueueSettings } from '../jobs/configure.ts';
import { type JobRecord, queueNameCodec, toQueueKey } from '../jobs/job.ts';
import { logLineMaxBytes } from '../jobs/job-log.ts';
import { settingsFields } from '../jobs/settings.ts';
import { type JobsState, jobsSlot } from '../jobs/state.ts';
import { countChildren, listChildren } from './children.ts';
import { countDelayedBefore, countJobs, countWithPriority, listJobNumbers } from './job-lists.ts';
import {
  bullStateCodec,
  bullStates,
  findJob,
  getBullId,
  getBullState,
  jobViewCodec,
  toJobView,
} from './job-view.ts';
import { findOpenWindow } from './rate-limit.ts';
import {
  childStatusCodec,
  metaFieldCodec,
  metricsCodec,
  resultCodec,
  schedulerCodec,
} from './records.ts';
import { type BullmqState, getQueueRecord, toRefKey, valuesWithPrefix } from './state.ts';

type Source = { readonly state: BullmqState; readonly jobs: JobsState; readonly nowMs: number };

type Tables = Omit<Source, 'nowMs'>;

/** Defines a query on one queue, which reads the jobs machine too. */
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
    permission: ({ queue }) => needs.queue('read', queue as string),
    cost: (state: BullmqState, fields, states) =>
      cost({ state, jobs: states[jobsSlot.name] as JobsState }, fields as never),
    execute: (state: BullmqState, fields, { nowMs }: QueryContext, states) =>
      execute({ state, jobs: states?.[jobsSlot.name] as JobsState, nowMs }, fields as never),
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

const job = queueQuery(
  { id },
  { found: optional(jobViewCodec) },
  unitCost,
  ({ jobs: { table } }, ref) => {
    const found = findJob(table, ref);
    return { found: found && toJobView(table, found) };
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

const range = queueQuery(
  { state: bullStateCodec, isAscending: flag, ...pageFields },
  { items: list(id), total: count() },
  ({ jobs }, { queue, state, skip, limit }) =>
    Math.min(skip + limit, countJobs(jobs.table.queue(queue), state)),
  ({ jobs: { table } }, { queue, state, isAscending, ...page }) => {
    const getId = (number: number): string => getBullId(table, table.get(number) as JobRecord);
    const numbers = listJobNumbers(table, queue, state, isAscending);
    const items = takePage(numbers, page, number => getId(number).length).map(getId);
    return { items, total: countJobs(table.queue(queue), state) };
  },
);

const children = queueQuery(
  { id, status: childStatusCodec, ...pageFields },
  { items: list(fields({ ...bullJobRefFields, value: optional(resultCodec) })), total: count() },
  ({ state }, { skip, limit }) => Math.min(skip + limit, state.links.size),
  ({ state, jobs }, { status, ...input }) => {
    const { number = 0 } = findJob(jobs.table, input) ?? {};
    const links = takePage(
      listChildren(state, number, status),
      input,
      link => link.id.length + (link.value?.length ?? 0),
    );
    const items = links.map(({ queue, id, value }) => ({ queue, id, value }));
    return { items, total: countChildren(state, number, status) };
  },
);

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

export const queries = {
  job,
  state,
  queue,
  priorities,
  delayed,
  range,
  children,
  logs,
  metrics,
  clients,
  key,
  scheduler,
  schedulers,
};
