import { featureLevels } from '../../common/feature-levels.ts';
import type { States } from '../contract/draft.ts';
import { getState } from '../contract/draft.ts';
import { type Action, needs, type Permission } from '../contract/permission.ts';
import { jobsSlot } from './state.ts';

const getTable = (states: States) => getState(states, jobsSlot).table;

/** Requires a grant on each of the queues. An empty list requires a grant on at least one queue. */
export function needsQueues(
  action: Action<'queues'>,
  queues: readonly (string | undefined)[],
  needsQueue = needs.queue,
): Permission {
  if (queues.length <= 1) return needsQueue(action, queues[0]);
  return needs.all([...new Set(queues)].map(queue => needsQueue(action, queue)));
}

/**
 * Requires a grant on the queue of each job. A job that does not exist requires a grant on at least
 * one queue.
 */
export function needsJobs(
  action: Action<'queues'>,
  ids: readonly string[],
  states: States,
  needsQueue = needs.hiddenQueue,
): Permission {
  const queues = ids.map(id => getTable(states).find(id)?.queue);
  return needsQueues(action, queues, needsQueue);
}

/** Requires a grant of any action on each of the queues, or if there are none, on at least one. */
export const needsQueueStatus = (queues: readonly string[]): Permission =>
  needsQueues('read', queues, (_, queue) => needs.queueStatus(queue));

/** Like `needsQueueStatus`, for the queues of jobs. */
export const needsJobStatus = (ids: readonly string[], states: States): Permission =>
  needsJobs('read', ids, states, (_, queue) => needs.queueStatus(queue, { isNameHidden: true }));

/** Requires `queues:read` on each of the queues, which are listed only if that is necessary. */
const needsContent = (listQueues: () => readonly string[]): Permission =>
  needs.lookedUp(needs.queue('read', ''), () =>
    needs.all([...new Set(listQueues())].map(queue => needs.hiddenQueue('read', queue))),
  );

/**
 * Guards the results that a job in `queue` has received from other queues. Its workers may read them
 * once `needsToFollow` guards who can make it receive them.
 */
export function needsResults(
  queue: string | undefined,
  level: number,
  listQueues: () => readonly string[],
): Permission {
  if (level < featureLevels.sharedJobRules) return needsContent(listQueues);
  return needs.any([needsContent(listQueues), needs.hiddenQueue('work', queue)]);
}

/**
 * Requires `queues:read` on the queues of the existing jobs whose results a request passes on to another
 * queue. Otherwise a user who may only submit to a queue could read its results through a job of their own.
 */
export const needsToFollow = (level: number, listQueues: () => readonly string[]): Permission =>
  level < featureLevels.sharedJobRules ? needs.all([]) : needsContent(listQueues);

/**
 * Returns the permission needed to add jobs. It also covers the queues of their prerequisites,
 * because a job receives their results.
 */
export function needsSubmit(
  jobs: readonly {
    readonly queue: string;
    readonly after: { readonly ids: readonly string[] } | undefined;
  }[],
  states: States,
): Permission {
  const queues = jobs.map(({ queue }) => queue);
  const prerequisites = jobs.flatMap(({ after }) => after?.ids ?? []);
  return needs.all([needsQueues('submit', queues), needsJobs('submit', prerequisites, states)]);
}

/**
 * Returns the permission needed for claim requests. It also covers jobs already claimed under the
 * same request ID, because clients choose the IDs and a repeated ID returns those jobs.
 */
export function needsClaims(
  requests: readonly { readonly id: string; readonly queues: readonly string[] }[],
  states: States,
): Permission {
  const needsClaimedQueues = (): Permission => {
    const claimedJobs = requests.flatMap(({ id }) => getTable(states).claimed(id));
    return needsQueues(
      'work',
      claimedJobs.map(({ queue }) => queue),
      needs.hiddenQueue,
    );
  };
  return needs.all([
    needsQueues(
      'work',
      requests.flatMap(({ queues }) => queues),
    ),
    needs.lookedUp(needs.queue('work', ''), needsClaimedQueues),
  ]);
}
