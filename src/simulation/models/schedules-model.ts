import { utf8BytesOf } from '../../common/codec/byte-string.ts';
import type { Scheduled } from '../../machines/schedules/schedule.ts';
import { canonical } from './canonical.ts';
import { isOver, jobsDataOf } from './jobs-data.ts';
import { addIn } from './jobs-model.ts';
import type { Known, MachineModel } from './model.ts';
import { type ModelDraft, withKey } from './model-draft.ts';

type SchedulesData = { readonly schedules: ReadonlyMap<string, Scheduled> };

const schedulesOf = (draft: ModelDraft): ReadonlyMap<string, Scheduled> =>
  draft.get<SchedulesData>('schedules').schedules;

const set = (draft: ModelDraft, id: string, scheduled: Scheduled | undefined): void =>
  draft.change<SchedulesData>('schedules', {
    schedules: withKey(schedulesOf(draft), id, scheduled),
  });

/** Returns all schedules, sorted by ID. */
export const schedulesIn = (draft: ModelDraft): readonly Scheduled[] =>
  [...schedulesOf(draft).values()].sort((a, b) => (a.id < b.id ? -1 : 1));

function fireOne(draft: ModelDraft, id: string, slotMs: number): void {
  const known = schedulesOf(draft).get(id);
  if (known === undefined) return;
  const { queue, type, group, payload, priority, ttlMs, rules, overlap, fires } = known;
  const last = fires.filter(({ job }) => job !== undefined).at(-1);
  const before = jobsDataOf(draft).jobs.get(last?.job ?? 0);
  const isFree = overlap === 'allow' || before === undefined || isOver(before);
  const wanted = { name: undefined, queue, type, group, payload, priority, ttlMs, rules };
  const job = isFree
    ? addIn(draft, { ...wanted, delayMs: 0, startsAtMs: 0, after: undefined }, 0)
    : undefined;
  const newest = [...fires, { slotMs, job }].slice(-10);
  const hasJob = newest.some(fire => fire.job !== undefined);
  const kept = hasJob || last === undefined ? newest : [last, ...newest.slice(1)];
  set(draft, id, { ...known, fires: kept });
}

const ids = ['hourly', 'daily'] as const;
const anyId = ({ value }: Known): string => ids[value.length % 2] ?? 'hourly';

/** The reference model of job schedules. Each scheduled time fires at most once. */
export const schedulesModel: MachineModel<'schedules'> = {
  name: 'schedules',
  create: (): SchedulesData => ({ schedules: new Map() }),
  operations: {
    'schedules.put': (draft, { op: _, id, ...wanted }) => {
      const known = schedulesOf(draft).get(id);
      const isSame = canonical(known?.timing) === canonical(wanted.timing);
      const throughMs = isSame && known !== undefined ? known.throughMs : draft.at.wallMs;
      set(draft, id, { id, ...wanted, throughMs, fires: known?.fires ?? [] });
      return { isNew: known === undefined };
    },
    'schedules.remove': (draft, { id }) => {
      const wasThere = schedulesOf(draft).has(id);
      set(draft, id, undefined);
      return { wasThere };
    },
    'schedules.fire': (draft, { id, slotsMs, throughMs }) => {
      const known = schedulesOf(draft).get(id);
      if (known === undefined || known.throughMs >= throughMs) return { jobs: 0 };
      const due = slotsMs.filter(slotMs => slotMs > known.throughMs && slotMs <= throughMs);
      for (const slotMs of due) fireOne(draft, id, slotMs);
      const fired = schedulesOf(draft).get(id);
      if (fired !== undefined) set(draft, id, { ...fired, throughMs });
      return { jobs: due.length };
    },
  },
  conditions: {},
  queries: {
    'schedules.list': draft => ({
      schedules: schedulesIn(draft),
      next: undefined,
      count: schedulesIn(draft).length,
    }),
    'schedules.get': (draft, { id }: { readonly id: string }) => ({
      found: schedulesOf(draft).get(id),
    }),
  },
  due: () => undefined,
  leaseEnded: () => undefined,
  passed: () => undefined,
  operation: (random, known) => {
    const id = anyId(known);
    if (random.chance(0.2)) return { op: 'schedules.remove', id };
    if (random.chance(0.4)) {
      const { wallMs } = known.draft.at;
      const slotsMs = [wallMs - random.below(200), wallMs];
      return { op: 'schedules.fire', id, slotsMs, throughMs: wallMs };
    }
    return {
      op: 'schedules.put',
      id,
      timing: { type: 'every', everyMs: Math.ceil(known.ttlMs * random.between(0.5, 3)) },
      queue: random.pick(['red', 'blue'] as const),
      type: 'any',
      group: '',
      payload: utf8BytesOf(`"${known.value}"`),
      priority: undefined,
      ttlMs: known.ttlMs,
      rules: undefined,
      missed: random.pick(['skip', 'one', 'all'] as const),
      overlap: random.pick(['allow', 'skip'] as const),
    };
  },
  condition: () => undefined,
  question: (random, known) =>
    random.chance(0.5)
      ? { name: 'schedules.list', query: { start: undefined, limit: 10 } }
      : { name: 'schedules.get', query: { id: anyId(known) } },
};
