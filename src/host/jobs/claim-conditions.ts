import type { ConditionReport } from '../../common/conditions/condition.ts';
import { formatBytes } from '../../common/format-bytes.ts';
import { getState } from '../../machines/contract/draft.ts';
import { jobsSlot } from '../../machines/jobs/state.ts';
import { measureQuota } from '../../machines/runtime/quota-check.ts';
import type { ReplicatedState } from '../../machines/runtime/state-types.ts';
import { countClaimsWithinQuota } from './claim-capacity.ts';

const namedQueuesMax = 5;

/** Reports the queues whose ready jobs wait because their outcomes might not fit into memory. */
export function listClaimConditions(state: ReplicatedState): ConditionReport[] {
  const usage = measureQuota(state);
  // Below the quota, claims are only limited to as many as can be recorded, and never stopped.
  if (usage === undefined || usage.usedBytes < usage.quotaBytes) return [];
  const { table } = getState(state.states, jobsSlot);
  const queues = [...table.queueNames()].filter(
    queue =>
      table.queue(queue)?.countOf('ready') && countClaimsWithinQuota(state, queue, usage) === 0,
  );
  if (queues.length === 0) return [];
  const names = queues.slice(0, namedQueuesMax).map(queue => JSON.stringify(queue));
  const more = queues.length > names.length ? ` and ${queues.length - names.length} more` : '';
  const cause =
    `workers get no further jobs from ${names.join(', ')}${more}, because their results might not ` +
    `fit: the cluster holds ${formatBytes(usage.usedBytes)}, and its memory quota is ` +
    formatBytes(usage.quotaBytes);
  return [{ code: 'claimsHeld', servers: [], cause }];
}
