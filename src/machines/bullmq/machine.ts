import { count, fields, optional } from '../../common/codec/codecs.ts';
import { PersistentMap } from '../../common/collections/persistent-map.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import {
  changeFeed,
  machine,
  noLeases,
  persistedExpiringMap,
  persistedMap,
  QueryRefused,
} from '../contract/machine.ts';
import { sumBytes } from '../contract/memory-estimate.ts';
import { needs } from '../contract/permission.ts';
import { bullJobRefFields } from '../jobs/bull-fields.ts';
import { queueNameCodec } from '../jobs/job.ts';
import { add } from './add.ts';
import { steerMany } from './bulk-operation.ts';
import { emptyStream, streamSection } from './event-stream.ts';
import { extend, fetch, recover } from './fetch.ts';
import { importOperation } from './import.ts';
import { steer, update } from './job-operations.ts';
import { move } from './move.ts';
import { queries } from './queries.ts';
import { configure } from './queue-operation.ts';
import {
  childLinkCodec,
  deduplicationKeyCodec,
  eventFieldsCodec,
  queueRecordCodec,
  schedulerCodec,
} from './records.ts';
import { remove } from './remove-operation.ts';
import { advance, resume, schedule, unschedule } from './schedulers.ts';
import {
  type BullmqState,
  bullmqSlot,
  changeState,
  estimateStateBytes,
  noKeys,
  toLinkKey,
  toRefKey,
} from './state.ts';

const eventOverheadBytes = 50;

/** The events of one queue, or of all. */
const changes = changeFeed({
  input: { queue: optional(queueNameCodec) },
  output: { cursor: count(), queue: queueNameCodec, atMs: count(), fields: eventFieldsCodec },
  permission: ({ queue = '' }) => needs.queue('read', queue),
  cursor: ({ stream }: BullmqState) => stream.events.end - 1,
  after: ({ stream: { events } }: BullmqState, { cursor, maxBytes }, { queue }) => {
    const oldest = events.first - 1;
    if (cursor < oldest)
      throw new QueryRefused('forgotten', `events up to ${oldest} have been compacted`, oldest);
    const found = [];
    let through = cursor;
    let bytes = 0;
    for (const event of events.items(cursor + 1)) {
      if (bytes >= maxBytes) break;
      through += 1;
      if (event.queue === '' || event.queue !== (queue ?? event.queue)) continue;
      found.push({ cursor: through, ...event });
      bytes += eventOverheadBytes + sumBytes(event.fields, ({ length }) => length);
    }
    return { changes: found, through };
  },
});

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
  },
  conditions: {},
  queries,
  timerRule: {
    nextMs: ({ keys }: BullmqState) => keys.nextToExpire?.endsAtMs,
    fire: (draft, limit) => {
      const before = draft.get(bullmqSlot).keys;
      const keys = before.withoutExpired(draft.at.nowMs, limit);
      changeState(draft, { keys });
      return before.size - keys.size;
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
  memoryBytes: estimateStateBytes,
  metrics: ({ schedulers }) => ({ schedulers: schedulers.size }),
});
