import { count, fields, flag, list, optional } from '../../common/codec/codecs.ts';
import { PersistentMap } from '../../common/collections/persistent-map.ts';
import { quoted } from '../../common/tokenize.ts';
import type { Draft, Slot } from '../contract/draft.ts';
import { kept, machine, noLeases, nothingDue, operation, query } from '../contract/machine.ts';
import { addJob } from '../jobs/add.ts';
import { isAtRest } from '../jobs/job.ts';
import { jobsSlot } from '../jobs/state.ts';
import { scheduleWeigher } from './memory.ts';
import {
  firesKept,
  type Recurrence,
  type Scheduled,
  scheduledShape,
  scheduleFields,
  scheduleId,
} from './schedule.ts';

export type SchedulesState = { readonly schedules: PersistentMap<Scheduled> };

export const schedulesSlot: Slot<SchedulesState, 'schedules'> = {
  name: 'schedules',
  create: () => ({ schedules: PersistentMap.empty() }),
};

const schedulesMax = 10_000;
/** Maximum number of missed occurrences of one schedule that fire together. */
export const slotsPerFireMax = 100;

const put = operation({
  code: 1,
  takes: { id: scheduleId, ...scheduleFields },
  gives: { isNew: flag },
  apply: (draft, wanted) => {
    const { id, timing, queue, type, group, payload, priority } = wanted;
    const { ttlMs, rules, missed, overlap } = wanted;
    const { schedules } = draft.get(schedulesSlot);
    const known = schedules.get(id);
    draft.demand(known !== undefined || schedules.size < schedulesMax, 'tooManySchedules');
    const { fires = [] } = known ?? {};
    const job = { queue, type, group, payload, priority, ttlMs, rules };
    // A new timing starts now and fires no past occurrences. An unchanged timing keeps its
    // progress, so an application that puts its schedules at every startup does not reset them.
    const isSameTiming = known !== undefined && isSame(known.timing, timing);
    const throughMs = isSameTiming ? known.throughMs : draft.at.wallMs;
    const scheduled = { id, timing, ...job, missed, overlap, throughMs, fires };
    draft.set(schedulesSlot, { schedules: schedules.with(id, scheduled) });
    return { isNew: known === undefined };
  },
  text: ({ id, queue, type }) => `SCHEDULE ${quoted(id)} ${quoted(queue)} ${quoted(type)}`,
});

const isSame = (one: Recurrence, other: Recurrence): boolean =>
  one.type === 'every'
    ? other.type === 'every' && other.everyMs === one.everyMs
    : other.type === 'cron' && other.pattern === one.pattern && other.timezone === one.timezone;

const remove = operation({
  code: 2,
  takes: { id: scheduleId },
  gives: { wasThere: flag },
  apply: (draft, { id }) => {
    const { schedules } = draft.get(schedulesSlot);
    draft.set(schedulesSlot, { schedules: schedules.without(id) });
    return { wasThere: schedules.has(id) };
  },
  text: ({ id }) => `UNSCHEDULE ${quoted(id)}`,
});

/** Proposed by the leader when occurrences are due. Those already processed are ignored. */
const fire = operation({
  code: 3,
  takes: { id: scheduleId, slotsMs: list(count(), { max: slotsPerFireMax }), throughMs: count() },
  gives: { jobs: count() },
  apply: (draft, { id, slotsMs, throughMs }) => {
    const { schedules } = draft.get(schedulesSlot);
    const known = schedules.get(id);
    if (known === undefined || throughMs <= known.throughMs) return { jobs: 0 };
    const due = slotsMs.filter(slotMs => slotMs > known.throughMs && slotMs <= throughMs);
    let { fires } = known;
    for (const slotMs of due) {
      const job = mayRun(draft, { ...known, fires }) ? addOne(draft, known) : undefined;
      fires = withFire(fires, { slotMs, job });
    }
    const scheduled = { ...known, throughMs, fires };
    draft.set(schedulesSlot, { schedules: schedules.with(id, scheduled) });
    return { jobs: due.length };
  },
  text: ({ id, slotsMs }) => `FIRE ${quoted(id)} ${slotsMs.join(' ')}`,
});

/** Appends to the bounded run history. The last run that created a job is always retained. */
function withFire(fires: Scheduled['fires'], fire: Scheduled['fires'][number]): Scheduled['fires'] {
  const all = [...fires, fire];
  if (all.length <= firesKept) return all;
  const isNeeded = all.findLastIndex(({ job }) => job !== undefined) === 0;
  return all.toSpliced(isNeeded ? 1 : 0, 1);
}

function mayRun(draft: Draft, { overlap, fires }: Scheduled): boolean {
  if (overlap === 'allow') return true;
  const last = fires.findLast(({ job }) => job !== undefined);
  const job = draft.get(jobsSlot).table.get(last?.job ?? 0);
  return job === undefined || isAtRest(job);
}

const addOne = (draft: Draft, scheduled: Scheduled): number => {
  const { queue, type, group, payload, priority, ttlMs, rules } = scheduled;
  const when = { delayMs: 0, startsAtMs: 0, ttlMs, after: undefined };
  return addJob(draft, { name: undefined, queue, type, group, payload, priority, rules, ...when });
};

const pageMax = 1000;

/** Lists schedules in ID order, starting at `start`. */
const page = query({
  takes: { start: optional(scheduleId), limit: count({ min: 1, max: pageMax }) },
  gives: { schedules: list(scheduledShape), next: optional(scheduleId), count: count() },
  answer: ({ schedules }: SchedulesState, { start, limit }) => {
    const found: Scheduled[] = [];
    for (const [id, scheduled] of schedules.entries(start)) {
      if (found.length === limit) return { schedules: found, next: id, count: schedules.size };
      found.push(scheduled);
    }
    return { schedules: found, next: undefined, count: schedules.size };
  },
});

const get = query({
  takes: { id: scheduleId },
  gives: { found: optional(scheduledShape) },
  answer: ({ schedules }: SchedulesState, { id }) => ({ found: schedules.get(id) }),
});

/** The state machine for recurring jobs. Each occurrence fires at most once. */
export const schedules = machine(schedulesSlot, {
  code: 5,
  since: 2,
  operations: { put, remove, fire },
  conditions: {},
  queries: { list: page, get },
  // Only the leader evaluates cron patterns, because time zone data may differ between servers.
  due: nothingDue,
  leaseEnded: noLeases,
  parts: {
    schedules: kept({
      row: fields({ scheduled: scheduledShape }),
      capture: (schedules: PersistentMap<Scheduled>) => rowsOf(schedules),
      restore: rows =>
        PersistentMap.fromSorted(rows.map(({ scheduled }) => [scheduled.id, scheduled] as const)),
    }),
  },
  changes: undefined,
  raised: state => state,
  memoryBytes: ({ schedules }) => schedules.weigh(scheduleWeigher),
  figures: ({ schedules }) => ({ schedules: schedules.size }),
});

function* rowsOf(
  schedules: PersistentMap<Scheduled>,
): Generator<{ readonly scheduled: Scheduled }> {
  for (const [, scheduled] of schedules.entries()) yield { scheduled };
}
