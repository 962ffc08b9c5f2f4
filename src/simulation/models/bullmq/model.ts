import type { MachineModel } from '../model.ts';
import type { ModelDraft } from '../model-draft.ts';
import { add, addStaged, stage } from './add.ts';
import { remove, steer, steerMany, sweep, update } from './admin.ts';
import { type BullmqData, changeData, getBullmqData } from './data.ts';
import { followJobs } from './follow.ts';
import { randomBullmqOperation, randomBullmqQuery } from './generators.ts';
import { importRecords } from './import.ts';
import { configure } from './queues.ts';
import { bullmqQueries } from './reads.ts';
import { advance, resume, schedule, unschedule } from './schedulers.ts';
import { extend, fetchJob, move, recover } from './worker.ts';

type Operations = MachineModel<'bullmq'>['operations'];

const operations: Operations = {
  'bullmq.add': add,
  'bullmq.fetch': (draft, { queue, request, atMs }) => ({
    fetched: fetchJob(draft, queue, request, atMs),
  }),
  'bullmq.move': move,
  'bullmq.extend': extend,
  'bullmq.recover': recover,
  'bullmq.update': update,
  'bullmq.steer': (draft, request) => ({ code: steer(draft, request) }),
  'bullmq.remove': (draft, request) => ({ code: remove(draft, request) }),
  'bullmq.steerMany': steerMany,
  'bullmq.configure': (draft, { queue, change }) => ({
    count: configure(draft, queue, change),
    atMs: draft.at.wallMs,
  }),
  'bullmq.schedule': schedule,
  'bullmq.advance': (draft, request) => ({ jobId: advance(draft, request) }),
  'bullmq.resume': (draft, request) => ({ jobId: resume(draft, request) }),
  'bullmq.unschedule': (draft, ref) => ({ wasThere: unschedule(draft, ref) }),
  'bullmq.import': importRecords,
  'bullmq.sweep': sweep,
  'bullmq.stage': stage,
  'bullmq.addStaged': addStaged,
};

/** Every operation sees the consequences of earlier changes to jobs, and draws its own. */
const followed =
  (run: (draft: ModelDraft, request: never) => object) =>
  (draft: ModelDraft, request: { readonly op: string; readonly atMs?: number }): object => {
    followJobs(draft);
    const result = run(draft, request as never);
    followJobs(draft, request.atMs);
    return result;
  };

/** The reference model of the state machine behind the BullMQ backend. */
export const bullmqModel: MachineModel<'bullmq'> = {
  name: 'bullmq',
  create: (): BullmqData => ({
    queues: [],
    links: [],
    keys: [],
    schedulers: [],
    unattended: [],
    staged: [],
    events: [],
    followedSettings: new Map(),
  }),
  operations: Object.fromEntries(
    Object.entries(operations).map(([op, run]) => [op, followed(run)]),
  ) as unknown as Operations,
  conditions: {},
  queries: bullmqQueries,
  due: draft => {
    const { keys, staged } = getBullmqData(draft);
    const keptParts = staged.filter(({ endsAtMs }) => endsAtMs > draft.at.nowMs);
    if (keptParts.length < staged.length) changeData(draft, { staged: keptParts });
    const heldKeys = keys.filter(({ endsAtMs }) => endsAtMs === 0 || endsAtMs > draft.at.nowMs);
    if (heldKeys.length < keys.length) changeData(draft, { keys: heldKeys });
  },
  leaseEnded: () => undefined,
  passed: () => undefined,
  operation: randomBullmqOperation,
  condition: () => undefined,
  question: randomBullmqQuery,
};
