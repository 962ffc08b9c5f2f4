import { count, fields, flag, list, optional } from '../../common/codec/codecs.ts';
import { PersistentMap } from '../../common/collections/persistent-map.ts';
import { quoteToken } from '../../common/tokenize.ts';
import type { Draft, Slot, States } from '../contract/draft.ts';
import { machine, noLeases, noTimers, operation, persisted, query } from '../contract/machine.ts';
import { type Action, needs, type Permission } from '../contract/permission.ts';
import { addJob } from '../jobs/add.ts';
import { isTerminal, queueName } from '../jobs/job.ts';
import { jobsSlot } from '../jobs/state.ts';
import { scheduleWeigher } from './memory.ts';
import {
  type Recurrence,
  runHistoryMax,
  type ScheduleRecord,
  scheduleFields,
  scheduleId,
  scheduleRecordCodec,
} from './schedule.ts';

export type SchedulesState = { readonly schedules: PersistentMap<ScheduleRecord> };

export const schedulesSlot: Slot<SchedulesState, 'schedules'> = {
  name: 'schedules',
  create: () => ({ schedules: PersistentMap.empty() }),
};

const schedulesMax = 10_000;
/** Maximum number of missed occurrences of one schedule that fire together. */
export const occurrencesPerFireMax = 100;

/**
 * Requires a grant on the schedule's queue. A schedule that does not exist requires a grant on at
 * least one queue.
 */
const needsSchedule = (action: Action<'queues'>, id: string, states: States): Permission =>
  needs.hiddenQueue(
    action,
    (states[schedulesSlot.name] as SchedulesState).schedules.get(id)?.queue,
  );

const put = operation({
  code: 1,
  input: { id: scheduleId, ...scheduleFields },
  output: { isNew: flag },
  permission: ({ id, queue }, states) =>
    needs.all([
      needs.queue('submit', queue),
      needs.queue('manage', queue),
      needsSchedule('manage', id, states),
    ]),
  apply: (draft, input) => {
    const { id, timing, queue, type, group, payload, priority } = input;
    const { ttlMs, rules, missed, overlap } = input;
    const { schedules } = draft.get(schedulesSlot);
    const existing = schedules.get(id);
    draft.require(existing !== undefined || schedules.size < schedulesMax, 'tooManySchedules');
    const { fires = [] } = existing ?? {};
    const job = { queue, type, group, payload, priority, ttlMs, rules };
    // If the cron pattern or interval changed, the schedule starts now and fires no past
    // occurrences. Otherwise it keeps its progress, so an application can register its schedules at
    // every startup without resetting them.
    const isSameTiming = existing !== undefined && isSameRecurrence(existing.timing, timing);
    const throughMs = isSameTiming ? existing.throughMs : draft.at.wallMs;
    const scheduled = { id, timing, ...job, missed, overlap, throughMs, fires };
    draft.set(schedulesSlot, { schedules: schedules.with(id, scheduled) });
    return { isNew: existing === undefined };
  },
  text: ({ id, queue, type }) =>
    `SCHEDULE ${quoteToken(id)} ${quoteToken(queue)} ${quoteToken(type)}`,
});

const isSameRecurrence = (a: Recurrence, b: Recurrence): boolean =>
  a.type === 'every'
    ? b.type === 'every' && b.everyMs === a.everyMs
    : b.type === 'cron' && b.pattern === a.pattern && b.timezone === a.timezone;

const remove = operation({
  code: 2,
  input: { id: scheduleId },
  output: { wasThere: flag },
  permission: ({ id }, states) => needsSchedule('manage', id, states),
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
  input: {
    id: scheduleId,
    slotsMs: list(count(), { max: occurrencesPerFireMax }),
    throughMs: count(),
  },
  output: { jobs: count() },
  permission: needs.server,
  apply: (draft, { id, slotsMs, throughMs }) => {
    const { schedules } = draft.get(schedulesSlot);
    const existing = schedules.get(id);
    if (existing === undefined || throughMs <= existing.throughMs) return { jobs: 0 };
    const dueSlotsMs = slotsMs.filter(slotMs => slotMs > existing.throughMs && slotMs <= throughMs);
    let { fires } = existing;
    for (const slotMs of dueSlotsMs) {
      const job = mayRun(draft, { ...existing, fires })
        ? addScheduledJob(draft, existing)
        : undefined;
      fires = appendRun(fires, { slotMs, job });
    }
    const scheduled = { ...existing, throughMs, fires };
    draft.set(schedulesSlot, { schedules: schedules.with(id, scheduled) });
    return { jobs: dueSlotsMs.length };
  },
  text: ({ id, slotsMs }) => `FIRE ${quoteToken(id)} ${slotsMs.join(' ')}`,
});

/** Appends to the bounded run history. The last run that created a job is always retained. */
function appendRun(
  fires: ScheduleRecord['fires'],
  fire: ScheduleRecord['fires'][number],
): ScheduleRecord['fires'] {
  const allFires = [...fires, fire];
  if (allFires.length <= runHistoryMax) return allFires;
  const isNeeded = allFires.findLastIndex(({ job }) => job !== undefined) === 0;
  return allFires.toSpliced(isNeeded ? 1 : 0, 1);
}

function mayRun(draft: Draft, { overlap, fires }: ScheduleRecord): boolean {
  if (overlap === 'allow') return true;
  const lastFire = fires.findLast(({ job }) => job !== undefined);
  const job = draft.get(jobsSlot).table.get(lastFire?.job ?? 0);
  return job === undefined || isTerminal(job);
}

const addScheduledJob = (draft: Draft, scheduled: ScheduleRecord): number => {
  const { queue, type, group, payload, priority, ttlMs, rules } = scheduled;
  const jobTiming = { delayMs: 0, startsAtMs: 0, ttlMs, after: undefined };
  return addJob(draft, {
    name: undefined,
    queue,
    type,
    group,
    payload,
    priority,
    rules,
    ...jobTiming,
  });
};

const pageMax = 1000;

/** Lists schedules in ID order, starting at `start`. */
const listSchedules = query({
  input: { start: optional(scheduleId), limit: count({ min: 1, max: pageMax }) },
  output: { schedules: list(scheduleRecordCodec), next: optional(scheduleId), count: count() },
  permission: () => needs.queue('read', ''),
  execute: ({ schedules }: SchedulesState, { start, limit }) => {
    const pageRecords: ScheduleRecord[] = [];
    for (const [id, scheduled] of schedules.entries(start)) {
      if (pageRecords.length === limit)
        return { schedules: pageRecords, next: id, count: schedules.size };
      pageRecords.push(scheduled);
    }
    return { schedules: pageRecords, next: undefined, count: schedules.size };
  },
});

/** Like `list`, for the schedules of one queue. */
const inQueue = query({
  input: { queue: queueName, ...listSchedules.input },
  output: listSchedules.output,
  permission: ({ queue }) => needs.queue('read', queue),
  execute: ({ schedules }: SchedulesState, { queue, start = '', limit }) => {
    const all = [...schedules.entries()].flatMap(([, one]) => (one.queue === queue ? [one] : []));
    const rest = all.filter(({ id }) => id >= start);
    return { schedules: rest.slice(0, limit), next: rest[limit]?.id, count: all.length };
  },
});

const get = query({
  input: { id: scheduleId },
  output: { found: optional(scheduleRecordCodec) },
  permission: ({ id }, states) => needsSchedule('read', id, states),
  execute: ({ schedules }: SchedulesState, { id }) => ({ found: schedules.get(id) }),
});

/** The state machine for recurring jobs. Each occurrence fires at most once. */
export const schedules = machine(schedulesSlot, {
  code: 5,
  since: 2,
  operations: { put, remove, fire },
  conditions: {},
  queries: { list: listSchedules, inQueue, get },
  // Only the leader evaluates cron patterns, because time zone data may differ between servers.
  due: noTimers,
  leaseEnded: noLeases,
  parts: {
    schedules: persisted({
      row: fields({ scheduled: scheduleRecordCodec }),
      capture: (schedules: PersistentMap<ScheduleRecord>) => toRows(schedules),
      restore: rows =>
        PersistentMap.fromSorted(rows.map(({ scheduled }) => [scheduled.id, scheduled] as const)),
    }),
  },
  changes: undefined,
  afterRestore: state => state,
  memoryBytes: ({ schedules }) => schedules.weigh(scheduleWeigher),
  metrics: ({ schedules }) => ({ schedules: schedules.size }),
});

function* toRows(
  schedules: PersistentMap<ScheduleRecord>,
): Generator<{ readonly scheduled: ScheduleRecord }> {
  for (const [, scheduled] of schedules.entries()) yield { scheduled };
}
