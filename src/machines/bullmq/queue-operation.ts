import { unreachable } from '../../common/assert.ts';
import type { ValueOf } from '../../common/codec/codec.ts';
import { count, flag, list, optional } from '../../common/codec/codecs.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import { quoteToken } from '../../common/tokenize.ts';
import type { Draft } from '../contract/draft.ts';
import { noResultBytes } from '../contract/memory-estimate.ts';
import { type Action, needs } from '../contract/permission.ts';
import { bullIdCodec, bullNameCodec } from '../jobs/bull/bull-fields.ts';
import { configureQueue, getQueueSettings } from '../jobs/configure.ts';
import { durationCodec, durationMaxMs, queueNameCodec } from '../jobs/job.ts';
import { getSettingsQuotaFactor } from '../jobs/quota-rules.ts';
import { type QueueSettings, settingsFields } from '../jobs/settings.ts';
import { jobsSlot } from '../jobs/state.ts';
import { dropKey, findKey } from './deduplication.ts';
import { trimQueueEvents } from './event-stream.ts';
import { emit, getCursor, publish } from './events.ts';
import { followedOperation } from './follow.ts';
import { settingsEvent } from './names.ts';
import { findOpenWindow } from './rate-limit.ts';
import {
  clientsMax,
  metaFieldCodec,
  metaFieldsMax,
  publishedFieldsCodec,
  type QueueRecord,
} from './records.ts';
import {
  bullmqSlot,
  changeQueue,
  changeState,
  countEvents,
  ensureQueue,
  getQueueRecord,
} from './state.ts';
import { variants } from './variants.ts';

const changeCodec = variants({
  pause: { isPaused: flag },
  concurrency: { concurrency: settingsFields.concurrency },
  rate: { rate: settingsFields.rate },
  meta: {
    set: list(metaFieldCodec, { max: metaFieldsMax }),
    unset: list(bullIdCodec, { max: metaFieldsMax }),
  },
  /** Stops the workers that have a rate limit. */
  closeWindow: { durationMs: count({ max: durationMaxMs }) },
  resetWindow: {},
  /** With `jobId`, only if that job holds the key. */
  releaseKey: { id: bullIdCodec, jobId: optional(bullIdCodec) },
  trimEvents: { keptCount: count() },
  publish: { fields: publishedFieldsCodec },
  /** Lists a worker or listener for `ttlMs`. Without it, the client has closed. */
  client: { id: bullIdCodec, name: bullNameCodec, ttlMs: optional(durationCodec) },
});
export type QueueChange = ValueOf<typeof changeCodec>;

/** A grant of any of these actions allows the change. */
const allowingActions: Readonly<Record<QueueChange['type'], readonly Action<'queues'>[]>> = {
  pause: ['manage'],
  concurrency: ['manage'],
  rate: ['manage'],
  meta: ['submit', 'manage'],
  closeWindow: ['work', 'manage'],
  resetWindow: ['manage'],
  releaseKey: ['work', 'manage'],
  trimEvents: ['manage'],
  publish: ['work', 'manage'],
  client: ['work'],
};

/** The changes that only add data. `client` is none, because a worker lists itself before it works. */
const additions: ReadonlySet<QueueChange['type']> = new Set(['meta', 'publish'] as const);

/** Changes a queue. `count` is the number of things added or removed, or a published event's cursor. */
export const configure = followedOperation({
  code: 10,
  since: featureLevels.bullmq,
  input: { queue: queueNameCodec, change: changeCodec },
  output: { count: count(), atMs: count() },
  permission: ({ queue, change }) =>
    needs.any(allowingActions[change.type].map(action => needs.queue(action, queue))),
  proposedBy: 'client',
  isAudited: false,
  whenFull: {
    isRemedy: ({ change }, level) =>
      level >= featureLevels.maintenanceRemedies && !additions.has(change.type),
    quotaFactor: getSettingsQuotaFactor,
    recordRoom: 'share',
  },
  resultBytes: noResultBytes,
  cost: ({ change }, states) => (change.type === 'trimEvents' ? countEvents(states) : 1),
  apply: (draft, { queue, change }) => ({
    count: applyChange(draft, queue, change),
    atMs: draft.at.wallMs,
  }),
  text: ({ queue, change }) => `BULLMQ CONFIGURE ${quoteToken(queue)} ${change.type}`,
});

function applyChange(draft: Draft, queue: string, change: QueueChange): number {
  if (change.type !== 'client') ensureQueue(draft, queue);
  const { nowMs } = draft.at;
  switch (change.type) {
    case 'pause': {
      const { isPaused } = change;
      if (isPaused === (getQueueSettings(draft.get(jobsSlot), queue)?.isPaused ?? false))
        emit(draft, queue, isPaused ? 'paused' : 'resumed');
      return changeSettings(draft, queue, { isPaused: isPaused || undefined });
    }
    case 'concurrency':
      return changeSettings(draft, queue, { concurrency: change.concurrency });
    case 'rate':
      return 2 * changeSettings(draft, queue, { rate: change.rate });
    case 'meta':
      return changeMeta(draft, queue, change);
    case 'closeWindow':
      changeQueue(draft, queue, {
        window: { endsAtMs: nowMs + change.durationMs, count: Number.MAX_SAFE_INTEGER },
      });
      return 0;
    case 'resetWindow':
      return resetWindow(draft, queue);
    case 'releaseKey': {
      const key = findKey(draft, { queue, id: change.id });
      if (key === undefined || key.jobId !== (change.jobId ?? key.jobId)) return 0;
      dropKey(draft, key);
      return 1;
    }
    case 'trimEvents': {
      const { stream, deletedCount } = trimQueueEvents(
        draft.get(bullmqSlot).stream,
        queue,
        change.keptCount,
      );
      changeState(draft, { stream });
      return deletedCount;
    }
    case 'publish':
      publish(draft, queue, change.fields);
      return getCursor(draft);
    case 'client':
      return changeClient(draft, queue, change);
    default:
      return unreachable(change);
  }
}

/** Sets the given settings, or resets those that are undefined. Returns how many came or went. */
export function changeSettings(
  draft: Draft,
  queue: string,
  changes: Partial<QueueSettings>,
): number {
  const before = getQueueSettings(draft.get(jobsSlot), queue);
  const names = Object.keys(changes) as (keyof QueueSettings)[];
  const unset = names.filter(name => changes[name] === undefined);
  configureQueue.apply(draft, { queue, settings: changes as QueueSettings, unset });
  return names.filter(name => unset.includes(name) !== (before?.[name] === undefined)).length;
}

function changeMeta(
  draft: Draft,
  queue: string,
  { set, unset }: Extract<QueueChange, { type: 'meta' }>,
): number {
  const before = getQueueRecord(draft.get(bullmqSlot), queue).meta;
  const fields = new Map([...before, ...set].map(field => [field.name, field]));
  for (const name of unset) fields.delete(name);
  draft.require(fields.size <= metaFieldsMax, `tooManyMetaFields ${metaFieldsMax}`);
  changeQueue(draft, queue, { meta: [...fields.values()] });
  return Math.abs(fields.size - before.length);
}

function resetWindow(draft: Draft, queue: string): number {
  const wasOpen = findOpenWindow(draft.get(bullmqSlot), queue, draft.at.nowMs) !== undefined;
  changeQueue(draft, queue, { window: undefined });
  const state = draft.get(jobsSlot);
  const config = state.configured.get(queue);
  if (config !== undefined)
    draft.set(jobsSlot, {
      ...state,
      configured: state.configured.with(queue, { ...config, window: undefined }),
    });
  emit(draft, queue, settingsEvent);
  return Number(wasOpen);
}

/** The list keeps the clients that reported last. */
function changeClient(
  draft: Draft,
  queue: string,
  { id, name, ttlMs }: Extract<QueueChange, { type: 'client' }>,
): number {
  const { nowMs } = draft.at;
  const state = draft.get(bullmqSlot);
  const record = getQueueRecord(state, queue);
  const others = record.clients.filter(client => client.id !== id && client.endsAtMs > nowMs);
  const clients =
    ttlMs === undefined
      ? others
      : [...others.slice(1 - clientsMax), { id, name, endsAtMs: nowMs + ttlMs }];
  if (clients.length === 0 && isUnused(draft, record))
    changeState(draft, { queues: state.queues.without(queue) });
  else changeQueue(draft, queue, { clients });
  return clients.length;
}

const isUnused = (
  draft: Draft,
  { queue, lastId, meta, window, completed, failed }: QueueRecord,
): boolean =>
  lastId + meta.length === 0 &&
  (window ?? completed ?? failed ?? draft.get(jobsSlot).table.queue(queue)) === undefined;
