import type { ConditionReport } from '../../common/conditions/condition.ts';
import { quotaWarningFraction, reportLowQuota } from '../../common/conditions/quota-report.ts';
import { formatBytes } from '../../common/format-bytes.ts';
import type { SmallJoiner } from '../../consensus/membership/memory-admission.ts';
import { type MeteredState, usedBytes } from '../../machines/runtime/memory-usage.ts';
import { heldBytes, type MemberBudget } from './member-budgets.ts';

/** Reports a nearly exhausted quota, and the servers whose memory budgets are too small. */
export const listQuotaConditions = (
  state: MeteredState,
  members: readonly MemberBudget[],
  smallJoiners: readonly SmallJoiner[],
): ConditionReport[] => [
  ...reportLowQuota(
    { usedBytes: usedBytes(state), quotaBytes: state.quotaBytes ?? Number.POSITIVE_INFINITY },
    members,
  ),
  ...smallJoiners.map(reportSmallJoiner),
  ...members.flatMap(member => reportSmallMember(state, member)),
];

const reportSmallJoiner = (joiner: SmallJoiner): ConditionReport => ({
  code: 'joinerTooSmall',
  servers: [joiner.id],
  cause: joiner.problem,
  remedy:
    `Restart ${joiner.id} with more memory, admit it with "gossip-raft member add ${joiner.id} ` +
    `--force", or withdraw it with "gossip-raft member remove ${joiner.id}".`,
});

/** The quota does not protect a member whose budget is below it. */
function reportSmallMember(
  state: MeteredState,
  { id, budgetBytes }: MemberBudget,
): ConditionReport[] {
  const { quotaBytes = 0 } = state;
  if (budgetBytes === undefined || budgetBytes >= quotaBytes) return [];
  const stateBytes = heldBytes(state);
  if (stateBytes < quotaWarningFraction * budgetBytes) return [];
  const cause =
    `${id} may run out of memory: its budget is ${formatBytes(budgetBytes)}, but the cluster ` +
    `holds ${formatBytes(stateBytes)} and keeps its quota of ${formatBytes(quotaBytes)}`;
  return [{ code: 'memberTooSmall', servers: [id], cause }];
}
