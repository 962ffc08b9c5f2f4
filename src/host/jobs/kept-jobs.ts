import type { ConditionReport } from '../../common/conditions/condition.ts';
import { formatBytes } from '../../common/format-bytes.ts';
import { quoteForShell } from '../../common/shell-quote.ts';
import { getState } from '../../machines/contract/draft.ts';
import { getJobId, terminalStates } from '../../machines/jobs/job.ts';
import type { QueueIndex } from '../../machines/jobs/queue-index.ts';
import { type JobsState, jobsSlot } from '../../machines/jobs/state.ts';
import type { ReplicatedState } from '../../machines/runtime/state-types.ts';

/** The share of the room for jobs from which finished jobs are reported. */
const reportedFraction = 1 / 4;
const reportedQueuesMax = 5;

/** Reports the finished jobs that need an operator, because they fill the memory or hold a group. */
export function listKeptJobConditions({ states, quotaBytes }: ReplicatedState): ConditionReport[] {
  const jobs = getState(states, jobsSlot);
  const roomBytes = Math.min(jobs.bytesMax, quotaBytes ?? Number.POSITIVE_INFINITY);
  return [...reportMemory(jobs, roomBytes), ...reportHeldGroups(jobs)];
}

function reportMemory({ table }: JobsState, roomBytes: number): ConditionReport[] {
  let totalBytes = 0;
  let largest: { readonly queue: string; readonly index: QueueIndex } | undefined;
  for (const queue of table.queueNames()) {
    const index = table.queue(queue);
    if (index === undefined) continue;
    totalBytes += index.finished.bytes;
    if (index.finished.bytes > (largest?.index.finished.bytes ?? 0)) largest = { queue, index };
  }
  if (largest === undefined || totalBytes < reportedFraction * roomBytes) return [];
  const { queue, index } = largest;
  const state = terminalStates.reduce((a, b) => (index.countOf(b) > index.countOf(a) ? b : a));
  const cause =
    `finished jobs hold ${formatBytes(totalBytes)} of the ${formatBytes(roomBytes)} that jobs can use, ` +
    `and ${JSON.stringify(queue)} holds the most, with ${index.countOf(state).toLocaleString('en-US')} ${state} jobs`;
  const remedy =
    `Retry those that should still run, and remove the others with \`gossip-raft queue clean ${quoteForShell(queue)} --state ${state}\`. ` +
    'To remove them automatically, set "keep" or "keepMs" on the queue.';
  return [{ code: 'keptJobsLarge', servers: [], cause, remedy }];
}

function reportHeldGroups({ table, groupRules }: JobsState): ConditionReport[] {
  const reports: ConditionReport[] = [];
  for (const [queue, { isOrdered }] of groupRules.entries()) {
    const holders = isOrdered ? table.queue(queue)?.groupHolders : undefined;
    const job = table.get(holders?.first?.[0] ?? 0);
    if (holders === undefined || job === undefined) continue;
    const id = getJobId(job);
    const others = holders.size > 1 ? `, and ${holders.size - 1} more hold theirs` : '';
    const cause = `the dead job ${JSON.stringify(id)} holds its ordered group in ${JSON.stringify(queue)}${others}`;
    const remedy =
      `Run \`gossip-raft job retry ${quoteForShell(id)}\`, or skip the job with \`gossip-raft job remove ${quoteForShell(id)}\`. ` +
      `\`gossip-raft job list --queue ${quoteForShell(queue)} --state dead\` lists the dead jobs and their groups.`;
    if (reports.push({ code: 'groupHeld', servers: [], cause, remedy }) === reportedQueuesMax)
      break;
  }
  return reports;
}
