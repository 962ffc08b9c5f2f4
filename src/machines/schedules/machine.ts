import { count, fields, flag, list, optional } from '../../common/codec/codecs.ts';
import { PersistentMap } from '../../common/collections/persistent-map.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import { quoteToken } from '../../common/tokenize.ts';
import type { Draft, Slot, States } from '../contract/draft.ts';
import { getState } from '../contract/draft.ts';
import {
  machine,
  noLeases,
  noTimers,
  operation,
  persisted,
  query,
  unitCost,
} from '../contract/machine.ts';
import { noResultBytes } from '../contract/memory-estimate.ts';
import { type Action, needs, type Permission } from '../contract/permission.ts';
import { refused, remedyWithReserve } from '../contract/when-full.ts';
import { addJob } from '../jobs/add.ts';
import { isTerminal, queueNameCodec } from '../jobs/job.ts';
import { getOutcomeQuotaFactor } from '../jobs/quota-rules.ts';
import { jobsSlot } from '../jobs/state.ts';
import { scheduleWeigher } from './memory.ts';
import {
  type Recurrence,
  runHistoryMax,
  type ScheduleRecord,
  scheduleFields,
  scheduleIdCodec,
  scheduleRecordCodec,
} from './schedule.ts';

export type SchedulesState = { readonly schedules: PersistentMap<ScheduleRecord> };

export const schedulesSlot: Slot<SchedulesState, 'schedules'> = {
  name: 'schedules',
  create: () => ({ schedules: PersistentMap.empty() }),
};

export const schedulesMax = 10_000;
/** Maximum number of missed occurrences of one schedule that fire together. */
export const occurrencesPerFireMax = 100;

/**
 * Requires a grant on the schedule's queue. A schedule that does not exist requires a grant on at
 * least one queue.
 */
const needsSchedule = (action: Action<'queues'>, id: string, states: States): Permission =>
  needs.hiddenQueue(action, getState(states, schedulesSlot).schedules.get(id)?.queue);

const putSchedule = operation({
  code: 1,
  since: featureLevels.jobs,
  input: { id: scheduleIdCodec, ...scheduleFields },
  output: { isNew: flag },
  permission: ({ id, queue }, states) =>
    needs.all([
      needs.queue('submit', queue),
      needs.queue('manage', queue),
      needsSchedule('manage', id, states),
    ]),
  proposedBy: 'client',
  isAudited: false,
  whenFull: refused,
  resultBytes: noResultBytes,
  cost: unitCost,
  apply: (draft, input) => {
    const { id, timing, queue, type, group, payload, priority } = input;
    const { ttlMs, rules, missed, overlap } = input;
    const { schedules } = draft.get(schedulesSlot);
    const existingSchedule = schedules.get(id);
    draft.require(
      existingSchedule !== undefined || schedules.size < schedulesMax,
      'tooManySchedules',
    );
    const { fires: runs = [], queue: owner = queue } = existingSchedule ?? {};
    draft.require(owner === queue || draft.level < featureLevels.scheduleOwners, 'scheduleTaken');
    const job = { queue, type, group, payload, priority, ttlMs, rules };
    // If the cron pattern or interval changed, the schedule starts now and fires no past
    // occurrences. Otherwise it keeps its progress, so an application can register its schedules at
    // every startup without resetting them.
    const isSameTiming =
      existingSchedule !== undefined && isSameRecurrence(existingSchedule.timing, timing);
    const processedThroughMs = isSameTiming ? existingSchedule.throughMs : draft.at.wallMs;
    const schedule = {
      id,
      timing,
      ...job,
      missed,
      overlap,
      throughMs: processedThroughMs,
      fires: runs,
    };
    draft.set(schedulesSlot, { schedules: schedules.with(id, schedule) });
    return { isNew: existingSchedule === undefined };
  },
  text: ({ id, queue, type }) =>
    `SCHEDULE ${quoteToken(id)} ${quoteToken(queue)} ${quoteToken(type)}`,
});

const isSameRecurrence = (a: Recurrence, b: Recurrence): boolean =>
  a.type === 'every'
    ? b.type === 'every' && b.everyMs === a.everyMs
    : b.type === 'cron' && b.pattern === a.pattern && b.timezone === a.timezone;

const removeSchedule = operation({
  code: 2,
  since: featureLevels.jobs,
  input: { id: scheduleIdCodec },
  output: { wasThere: flag },
  permission: ({ id }, states) => needsSchedule('manage', id, states),
  proposedBy: 'client',
  isAudited: false,
  whenFull: remedyWithReserve,
  resultBytes: noResultBytes,
  cost: unitCost,
  apply: (draft, { id }) => {
    const { schedules } = draft.get(schedulesSlot);
    draft.set(schedulesSlot, { schedules: schedules.without(id) });
    return { wasThere: schedules.has(id) };
  },
  text: ({ id }) => `UNSCHEDULE ${quoteToken(id)}`,
});

/**
 * Creates the jobs for a schedule's due occurrences. The leader proposes this operation;
 * occurrences that were already processed are ignored.
 */
const fire = operation({
  code: 3,
  since: featureLevels.jobs,
  input: {
    id: scheduleIdCodec,
    /** The times of the occurrences to run. */
    slotsMs: list(count(), { max: occurrencesPerFireMax }),
    /** Occurrences up to this time count as processed. */
    throughMs: count(),
  },
  output: { jobs: count() },
  permission: needs.server,
  proposedBy: 'leader',
  isAudited: false,
  whenFull: {
    ...refused,
    quotaFactor: (input, draft) => (isSoleRun(draft, input) ? getOutcomeQuotaFactor(draft) : 1),
  },
  resultBytes: noResultBytes,
  cost: ({ slotsMs }) => slotsMs.length,
  apply: (draft, { id, slotsMs: occurrencesMs, throughMs: processedThroughMs }) => {
    const { schedules } = draft.get(schedulesSlot);
    const existingSchedule = schedules.get(id);
    if (existingSchedule === undefined || processedThroughMs <= existingSchedule.throughMs)
      return { jobs: 0 };
    const dueTimesMs = occurrencesMs.filter(
      scheduledAtMs =>
        scheduledAtMs > existingSchedule.throughMs && scheduledAtMs <= processedThroughMs,
    );
    const continuesWork = isSoleRun(draft, { id, slotsMs: occurrencesMs });
    let { fires: runs } = existingSchedule;
    for (const scheduledAtMs of dueTimesMs) {
      const job = mayRun(draft, { ...existingSchedule, fires: runs })
        ? addScheduledJob(draft, existingSchedule, continuesWork)
        : undefined;
      runs = appendRun(runs, { slotMs: scheduledAtMs, job });
    }
    const schedule = { ...existingSchedule, throughMs: processedThroughMs, fires: runs };
    draft.set(schedulesSlot, { schedules: schedules.with(id, schedule) });
    return { jobs: dueTimesMs.length };
  },
  text: ({ id, slotsMs: occurrencesMs }) => `FIRE ${quoteToken(id)} ${occurrencesMs.join(' ')}`,
});

/** Appends to the bounded run history. The last run that created a job is always retained. */
function appendRun(
  runs: ScheduleRecord['fires'],
  fire: ScheduleRecord['fires'][number],
): ScheduleRecord['fires'] {
  const allRuns = [...runs, fire];
  if (allRuns.length <= runHistoryMax) return allRuns;
  const mustKeepOldest = allRuns.findLastIndex(({ job }) => job !== undefined) === 0;
  return allRuns.toSpliced(mustKeepOldest ? 1 : 0, 1);
}

/**
 * Whether a schedule adds one job, and has no other unfinished. Such a job is added above the storage
 * limits, because it may be the one that cleans up.
 */
function isSoleRun(
  draft: Draft,
  { id, slotsMs }: { readonly id: string; readonly slotsMs: readonly number[] },
): boolean {
  const schedule = draft.before(schedulesSlot).schedules.get(id);
  return slotsMs.length <= 1 && schedule !== undefined && hasLastJobEnded(draft, schedule);
}

const mayRun = (draft: Draft, schedule: ScheduleRecord): boolean =>
  schedule.overlap === 'allow' || hasLastJobEnded(draft, schedule);

function hasLastJobEnded(draft: Draft, { fires: runs }: ScheduleRecord): boolean {
  const lastRun = runs.findLast(({ job }) => job !== undefined);
  const job = draft.get(jobsSlot).table.get(lastRun?.job ?? 0);
  return job === undefined || isTerminal(job);
}

function addScheduledJob(draft: Draft, schedule: ScheduleRecord, continuesWork: boolean): number {
  const { queue, type, group, payload, priority, ttlMs, rules } = schedule;
  const jobTiming = { delayMs: 0, startsAtMs: 0, ttlMs, after: undefined };
  const job = { name: undefined, queue, type, group, payload, priority, rules, ...jobTiming };
  return addJob(draft, job, 0, continuesWork);
}

const pageMaxSchedules = 1000;

/** Lists schedules in ID order, starting at `start`. */
const listSchedules = query({
  input: { start: optional(scheduleIdCodec), limit: count({ min: 1, max: pageMaxSchedules }) },
  output: { schedules: list(scheduleRecordCodec), next: optional(scheduleIdCodec), count: count() },
  permission: () => needs.queue('read', ''),
  cost: ({ schedules }: SchedulesState, { limit }) => Math.min(limit, schedules.size),
  execute: ({ schedules }: SchedulesState, { start, limit }) => {
    const pageRecords: ScheduleRecord[] = [];
    for (const [id, schedule] of schedules.entries(start)) {
      if (pageRecords.length === limit)
        return { schedules: pageRecords, next: id, count: schedules.size };
      pageRecords.push(schedule);
    }
    return { schedules: pageRecords, next: undefined, count: schedules.size };
  },
});

/** Like `list`, for the schedules of one queue. */
const inQueue = query({
  input: { queue: queueNameCodec, ...listSchedules.input },
  output: listSchedules.output,
  permission: ({ queue }) => needs.queue('read', queue),
  cost: ({ schedules }: SchedulesState) => schedules.size,
  execute: ({ schedules }: SchedulesState, { queue, start = '', limit }) => {
    const all = [...schedules.entries()].flatMap(([, one]) => (one.queue === queue ? [one] : []));
    const rest = all.filter(({ id }) => id >= start);
    return { schedules: rest.slice(0, limit), next: rest[limit]?.id, count: all.length };
  },
});

const getScheduleQuery = query({
  input: { id: scheduleIdCodec },
  output: { found: optional(scheduleRecordCodec) },
  permission: ({ id }, states) => needsSchedule('read', id, states),
  cost: unitCost,
  execute: ({ schedules }: SchedulesState, { id }) => ({ found: schedules.get(id) }),
});

/** Returns the queue of a schedule, which any grant on that queue may know. */
const getOwner = query({
  input: { id: scheduleIdCodec },
  output: { queue: optional(queueNameCodec) },
  permission: ({ id }, states) =>
    needs.queueStatus(getState(states, schedulesSlot).schedules.get(id)?.queue, {
      isNameHidden: true,
    }),
  cost: unitCost,
  execute: ({ schedules }: SchedulesState, { id }) => ({ queue: schedules.get(id)?.queue }),
});

/** The state machine for recurring jobs. Each occurrence fires at most once. */
export const schedules = machine(schedulesSlot, {
  code: 5,
  since: featureLevels.jobs,
  operations: { put: putSchedule, remove: removeSchedule, fire },
  conditions: {},
  queries: { list: listSchedules, inQueue, get: getScheduleQuery, owner: getOwner },
  // Only the leader evaluates cron patterns, because time zone data may differ between servers.
  timerRule: noTimers,
  leasesEnded: noLeases,
  parts: {
    schedules: persisted({
      row: fields({
        /** One schedule. */
        scheduled: scheduleRecordCodec,
      }),
      capture: (schedules: PersistentMap<ScheduleRecord>) => toRows(schedules),
      restore: rows =>
        PersistentMap.fromSorted(
          rows.map(({ scheduled: schedule }) => [schedule.id, schedule] as const),
        ),
    }),
  },
  changes: undefined,
  afterRestore: state => state,
  counters: {},
  countData: ({ schedules }) => ({ schedules: schedules.size }),
  memoryBytes: ({ schedules }) => schedules.weigh(scheduleWeigher),
  metrics: ({ schedules }) => ({ schedules: schedules.size }),
});

function* toRows(
  schedules: PersistentMap<ScheduleRecord>,
): Generator<{ readonly scheduled: ScheduleRecord }> {
  for (const [, schedule] of schedules.entries()) yield { scheduled: schedule };
}
