import { encodeUtf8 } from '../../../common/codec/byte-string.ts';
import { featureLevels } from '../../../common/feature-levels.ts';
import type { ScheduleRecord } from '../../../machines/schedules/schedule.ts';
import { toCanonicalJson } from '../canonical.ts';
import type { GeneratorContext, MachineModel } from '../model.ts';
import { type ModelDraft, withKey } from '../model-draft.ts';
import { addJob } from './add.ts';
import { getJobsData, isFinished } from './data.ts';

type SchedulesData = { readonly schedules: ReadonlyMap<string, ScheduleRecord> };

const getSchedules = (draft: ModelDraft): ReadonlyMap<string, ScheduleRecord> =>
  draft.get<SchedulesData>('schedules').schedules;

const storeSchedule = (draft: ModelDraft, id: string, schedule: ScheduleRecord | undefined): void =>
  draft.change<SchedulesData>('schedules', {
    schedules: withKey(getSchedules(draft), id, schedule),
  });

/** Returns all schedules, sorted by ID. */
export const listSchedules = (draft: ModelDraft): readonly ScheduleRecord[] =>
  [...getSchedules(draft).values()].sort((a, b) => (a.id < b.id ? -1 : 1));

function fireSchedule(draft: ModelDraft, id: string, slotMs: number): void {
  const existingSchedule = getSchedules(draft).get(id);
  if (existingSchedule === undefined) return;
  const { queue, type, group, payload, priority, ttlMs, rules, overlap, fires } = existingSchedule;
  const lastFire = fires.filter(({ job }) => job !== undefined).at(-1);
  const previousJob = getJobsData(draft).jobs.get(lastFire?.job ?? 0);
  const mayFire = overlap === 'allow' || previousJob === undefined || isFinished(previousJob);
  const spec = { name: undefined, queue, type, group, payload, priority, ttlMs, rules };
  const job = mayFire
    ? addJob(draft, { ...spec, delayMs: 0, startsAtMs: 0, after: undefined }, 0)
    : undefined;
  const recentFires = [...fires, { slotMs, job }].slice(-10);
  const hasJob = recentFires.some(fire => fire.job !== undefined);
  const history =
    hasJob || lastFire === undefined ? recentFires : [lastFire, ...recentFires.slice(1)];
  storeSchedule(draft, id, { ...existingSchedule, fires: history });
}

/** Models a step of the clock: intervals keep their pace, and cron times that never fired reopen. */
export function shiftSchedules(draft: ModelDraft, stepMs: number): void {
  for (const schedule of listSchedules(draft)) {
    const closedTimesMs = [draft.at.wallMs, ...schedule.fires.map(({ slotMs }) => slotMs)];
    const throughMs =
      schedule.timing.type === 'every'
        ? Math.max(0, schedule.throughMs + stepMs)
        : Math.min(schedule.throughMs, Math.max(...closedTimesMs));
    storeSchedule(draft, schedule.id, { ...schedule, throughMs });
  }
}

const scheduleIds = ['hourly', 'daily'] as const;
const randomId = ({ value }: GeneratorContext): string => scheduleIds[value.length % 2] ?? 'hourly';

/** The reference model of job schedules. Each scheduled time fires at most once. */
export const schedulesModel: MachineModel<'schedules'> = {
  name: 'schedules',
  create: (): SchedulesData => ({ schedules: new Map() }),
  operations: {
    'schedules.put': (draft, { op: _, id, ...spec }) => {
      const existingSchedule = getSchedules(draft).get(id);
      if (existingSchedule !== undefined && draft.at.level >= featureLevels.scheduleOwners)
        draft.require(existingSchedule.queue === spec.queue, 'scheduleTaken');
      const isSameTiming =
        toCanonicalJson(existingSchedule?.timing) === toCanonicalJson(spec.timing);
      const throughMs =
        isSameTiming && existingSchedule !== undefined
          ? existingSchedule.throughMs
          : draft.at.wallMs;
      storeSchedule(draft, id, { id, ...spec, throughMs, fires: existingSchedule?.fires ?? [] });
      return { isNew: existingSchedule === undefined };
    },
    'schedules.remove': (draft, { id }) => {
      const existed = getSchedules(draft).has(id);
      storeSchedule(draft, id, undefined);
      return { wasThere: existed };
    },
    'schedules.fire': (draft, { id, slotsMs, throughMs }) => {
      const existingSchedule = getSchedules(draft).get(id);
      if (existingSchedule === undefined || existingSchedule.throughMs >= throughMs)
        return { jobs: 0 };
      const dueSlotsMs = slotsMs.filter(
        slotMs => slotMs > existingSchedule.throughMs && slotMs <= throughMs,
      );
      for (const slotMs of dueSlotsMs) fireSchedule(draft, id, slotMs);
      const firedSchedule = getSchedules(draft).get(id);
      if (firedSchedule !== undefined) storeSchedule(draft, id, { ...firedSchedule, throughMs });
      return { jobs: dueSlotsMs.length };
    },
  },
  conditions: {},
  queries: {
    'schedules.list': draft => ({
      schedules: listSchedules(draft),
      next: undefined,
      count: listSchedules(draft).length,
    }),
    'schedules.get': (draft, { id }: { readonly id: string }) => ({
      found: getSchedules(draft).get(id),
    }),
  },
  due: () => undefined,
  leaseEnded: () => undefined,
  passed: () => undefined,
  operation: (random, context) => {
    const id = randomId(context);
    if (random.chance(0.2)) return { op: 'schedules.remove', id };
    if (random.chance(0.4)) {
      const { wallMs } = context.draft.at;
      const slotsMs = [wallMs - random.below(200), wallMs];
      return { op: 'schedules.fire', id, slotsMs, throughMs: wallMs };
    }
    return {
      op: 'schedules.put',
      id,
      timing: { type: 'every', everyMs: Math.ceil(context.ttlMs * random.between(0.5, 3)) },
      queue: random.pick(['red', 'blue'] as const),
      type: 'any',
      group: '',
      payload: encodeUtf8(`"${context.value}"`),
      priority: undefined,
      ttlMs: context.ttlMs,
      rules: undefined,
      missed: random.pick(['skip', 'one', 'all'] as const),
      overlap: random.pick(['allow', 'skip'] as const),
    };
  },
  condition: () => undefined,
  question: (random, context) =>
    random.chance(0.5)
      ? { name: 'schedules.list', query: { start: undefined, limit: 10 } }
      : { name: 'schedules.get', query: { id: randomId(context) } },
};
