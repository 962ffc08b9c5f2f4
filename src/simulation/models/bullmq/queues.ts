import { defaultRetryRules } from '../../../machines/jobs/job.ts';
import type { QueueSettings } from '../../../machines/jobs/settings.ts';
import { getJobsData, getQueueSettings, type JobsData } from '../jobs/data.ts';
import { type ModelDraft, withKey } from '../model-draft.ts';
import {
  changeData,
  dropKey,
  dropQueue,
  emit,
  findKey,
  findWindow,
  getBullmqData,
  getQueue,
  listQueueJobs,
  publish,
  putQueue,
  type Request,
} from './data.ts';
import { followJobs, settingsEvent } from './follow.ts';

/* The reference model of BullMQ's operations on a whole queue. */

type Change<Type = string> = Extract<Request<'configure'>['change'], { readonly type: Type }>;

/** Returns the operation's count. */
export function configure(draft: ModelDraft, queue: string, change: Change): number {
  if (change.type === 'client') return changeClient(draft, queue, change);
  putQueue(draft, queue);
  switch (change.type) {
    case 'pause':
      if (change.isPaused === Boolean(getQueueSettings(draft, queue).isPaused))
        emit(draft, queue, change.isPaused ? 'paused' : 'resumed');
      return putSetting(draft, queue, 'isPaused', change.isPaused || undefined);
    case 'concurrency':
      return putSetting(draft, queue, 'concurrency', change.concurrency);
    case 'rate':
      return 2 * putSetting(draft, queue, 'rate', change.rate);
    case 'meta':
      return changeMeta(draft, queue, change);
    case 'closeWindow': {
      const endsAtMs = draft.at.nowMs + change.durationMs;
      putQueue(draft, queue, { window: { endsAtMs, count: Number.MAX_SAFE_INTEGER } });
      return 0;
    }
    case 'resetWindow':
      return resetWindow(draft, queue);
    case 'releaseKey': {
      const key = findKey(draft, { queue, id: change.id });
      if (key === undefined || (change.jobId && change.jobId !== key.jobId)) return 0;
      dropKey(draft, key);
      return 1;
    }
    case 'trimEvents':
      return trimEvents(draft, queue, change.keptCount);
    case 'publish':
      publish(draft, queue, change.fields);
      return getBullmqData(draft).events.length;
  }
}

/** Sets or resets one of our own queue settings. Returns 1 if it came or went. */
function putSetting<Name extends keyof QueueSettings>(
  draft: ModelDraft,
  queue: string,
  name: Name,
  value: QueueSettings[Name],
): number {
  const { queues } = getJobsData(draft);
  const before = getQueueSettings(draft, queue);
  const settings = { ...before, [name]: value } as QueueSettings;
  const config = { queue, settings, rules: defaultRetryRules, window: queues.get(queue)?.window };
  const isDefault = Object.values(settings).every(setting => setting === undefined);
  draft.change<JobsData>('jobs', {
    queues: withKey(queues, queue, isDefault ? undefined : config),
  });
  return Number((value === undefined) !== (before[name] === undefined));
}

function changeMeta(draft: ModelDraft, queue: string, { set, unset }: Change<'meta'>): number {
  const before = getQueue(draft, queue).meta;
  const all = [...before, ...set];
  const names = [...new Set(all.map(({ name }) => name))].filter(name => !unset.includes(name));
  draft.require(names.length <= 100, 'tooManyMetaFields 100');
  putQueue(draft, queue, {
    meta: names.flatMap(name => all.findLast(field => field.name === name) ?? []),
  });
  return Math.abs(names.length - before.length);
}

function resetWindow(draft: ModelDraft, queue: string): number {
  const count = findWindow(draft, queue) === undefined ? 0 : 1;
  putQueue(draft, queue, { window: undefined });
  const { queues } = getJobsData(draft);
  const config = queues.get(queue);
  draft.change<JobsData>('jobs', {
    queues: withKey(queues, queue, config && { ...config, window: undefined }),
  });
  emit(draft, queue, settingsEvent);
  return count;
}

/** Blanks all but the queue's newest events, and returns their number. */
function trimEvents(draft: ModelDraft, queue: string, keptCount: number): number {
  const { events } = getBullmqData(draft);
  const deleted = new Set(
    events
      .filter(event => event.queue === queue)
      .reverse()
      .slice(keptCount),
  );
  changeData(draft, {
    events: events.map(event => (deleted.has(event) ? { queue: '', atMs: 0, fields: [] } : event)),
  });
  return deleted.size;
}

export const listClients = (draft: ModelDraft, queue: string) =>
  getQueue(draft, queue).clients.filter(({ endsAtMs }) => endsAtMs > draft.at.nowMs);

function changeClient(
  draft: ModelDraft,
  queue: string,
  { id, name, ttlMs }: Change<'client'>,
): number {
  const clients = listClients(draft, queue).filter(client => client.id !== id);
  if (ttlMs !== undefined) clients.push({ id, name, endsAtMs: draft.at.nowMs + ttlMs });
  putQueue(draft, queue, { clients });
  const { lastId, meta, window, completed, failed } = getQueue(draft, queue);
  const itemCount = lastId + meta.length + clients.length + listQueueJobs(draft, queue).length;
  if (itemCount === 0 && !window && !completed && !failed) dropQueue(draft, queue);
  return clients.length;
}

/** Removes all of an empty queue but its clients. Returns the code of `obliterate`. */
export function removeQueue(draft: ModelDraft, queue: string, atMs: number): number {
  if (listQueueJobs(draft, queue).length > 0) return 3;
  const { schedulers, unattended } = getBullmqData(draft);
  changeData(draft, {
    schedulers: schedulers.filter(scheduler => scheduler.queue !== queue),
    unattended: unattended.filter(ref => ref.queue !== queue),
  });
  for (const name of ['isPaused', 'concurrency', 'rate'] as const)
    putSetting(draft, queue, name, undefined);
  followJobs(draft, atMs);
  const clients = listClients(draft, queue);
  dropQueue(draft, queue);
  if (clients.length > 0) putQueue(draft, queue, { clients });
  trimEvents(draft, queue, 0);
  return 0;
}
