import { fields } from '../../common/codec/codecs.ts';
import { PersistentMap } from '../../common/collections/persistent-map.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import {
  machine,
  noLeases,
  persistedExpiringMap,
  persistedMap,
  persistedUnlessZero,
} from '../contract/machine.ts';
import { bullJobRefFields } from '../jobs/bull/bull-fields.ts';
import { childLinkCodec } from '../jobs/bull/bull-links.ts';
import { add } from './add.ts';
import { steerMany, sweep } from './bulk-operation.ts';
import { emptyStream, streamSection } from './event-stream.ts';
import { changes } from './feed.ts';
import { extend, fetch, recover } from './fetch.ts';
import { importOperation } from './import.ts';
import { steer, update } from './job-operations.ts';
import { move } from './move.ts';
import { queries } from './queries.ts';
import { configure } from './queue-operation.ts';
import {
  deduplicationKeyCodec,
  flowPartCodec,
  queueRecordCodec,
  schedulerCodec,
} from './records.ts';
import { remove } from './remove-operation.ts';
import { advance, resume, schedule, unschedule } from './schedulers.ts';
import { addStaged, stage } from './staged-flows.ts';
import {
  type BullmqState,
  bullmqSlot,
  changeState,
  estimateStateBytes,
  noFlowParts,
  noKeys,
  toLinkKey,
  toRefKey,
} from './state.ts';

/**
 * The operations of the BullMQ backend. Its jobs are those of the jobs machine; this machine adds
 * BullMQ's flows, deduplication, schedulers and events.
 */
export const bullmq = machine(bullmqSlot, {
  code: 10,
  since: featureLevels.bullmq,
  operations: {
    add,
    fetch,
    move,
    extend,
    recover,
    update,
    steer,
    remove,
    steerMany,
    configure,
    schedule,
    advance,
    resume,
    unschedule,
    import: importOperation,
    sweep,
    stage,
    addStaged,
  },
  conditions: {},
  queries,
  timerRule: {
    nextMs: ({ keys, staged }: BullmqState) => {
      const never = Number.POSITIVE_INFINITY;
      const atMs = Math.min(
        keys.nextToExpire?.endsAtMs ?? never,
        staged.nextToExpire?.endsAtMs ?? never,
      );
      return atMs === never ? undefined : atMs;
    },
    fire: (draft, limit) => {
      const before = draft.get(bullmqSlot);
      const keys = before.keys.withoutExpired(draft.at.nowMs, limit);
      const keyCount = before.keys.size - keys.size;
      const staged = before.staged.withoutExpired(draft.at.nowMs, limit - keyCount);
      changeState(draft, { keys, staged });
      return keyCount + before.staged.size - staged.size;
    },
  },
  leasesEnded: noLeases,
  parts: {
    queues: persistedMap(queueRecordCodec, ({ queue }) => queue),
    links: persistedMap(childLinkCodec, toLinkKey),
    keys: persistedExpiringMap(deduplicationKeyCodec, noKeys),
    schedulers: persistedMap(schedulerCodec, toRefKey),
    unattended: persistedMap(fields(bullJobRefFields), toRefKey),
    stream: streamSection,
    staged: persistedExpiringMap(flowPartCodec, noFlowParts),
    idFloor: persistedUnlessZero,
  },
  changes,
  // The original cluster may have issued further job IDs and event cursors.
  afterRestore: (state, floor) => ({
    ...state,
    queues: PersistentMap.fromSorted(
      state.queues
        .values()
        .map(
          record => [record.queue, { ...record, lastId: Math.max(record.lastId, floor) }] as const,
        ),
    ),
    stream: emptyStream(Math.max(state.stream.events.end, floor + 1)),
  }),
  counters: {
    jobId: {
      last: ({ idFloor }: BullmqState) => idFloor,
      jump: (state: BullmqState, idFloor: number) => ({ ...state, idFloor }),
    },
    event: {
      last: changes.cursor,
      jump: (state: BullmqState, floor: number) => ({ ...state, stream: emptyStream(floor + 1) }),
    },
  },
  countData: ({ queues, schedulers }) => ({
    'BullMQ queues': queues.size,
    'BullMQ schedulers': schedulers.size,
  }),
  memoryBytes: estimateStateBytes,
  metrics: ({ schedulers }) => ({ schedulers: schedulers.size }),
});
