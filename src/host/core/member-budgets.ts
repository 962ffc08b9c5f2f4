import { quotaWarningFraction } from '../../common/conditions/quota-report.ts';
import { quorumSize } from '../../consensus/state/quorum.ts';
import { getState } from '../../machines/contract/draft.ts';
import { keysSlot } from '../../machines/kv/state.ts';
import {
  historyReserveBytes,
  type MeteredState,
  quotaShareBytes,
  usedBytes,
} from '../../machines/runtime/quota/memory-usage.ts';

export type MemberBudget = {
  readonly id: string;
  readonly isVoter: boolean;
  /** Undefined if the member has not reported it. */
  readonly budgetBytes: number | undefined;
};

/** The size of the state. Unlike the quota's usage, it counts the history's size, not its limit. */
export function heldBytes(state: MeteredState): number {
  const { history } = getState(state.states, keysSlot);
  return usedBytes(state) - historyReserveBytes(state) + history.bytes;
}

/**
 * The budget that a server needs to join. The quota is always enough, so that a member can be
 * replaced with an equal one while the state exceeds the quota.
 */
export const joinBudgetBytes = (state: MeteredState): number =>
  Math.min(heldBytes(state), state.quotaBytes ?? Number.POSITIVE_INFINITY);

/** Whether lowering the quota to `quotaBytes` discards nothing and leaves room for writes. */
export function isHarmlessQuota(state: MeteredState, quotaBytes: number): boolean {
  const lowered = { ...state, quotaBytes };
  const { history } = getState(state.states, keysSlot);
  return (
    usedBytes(lowered) < quotaWarningFraction * quotaBytes &&
    history.bytes <= quotaShareBytes(lowered, 'history') &&
    state.idempotency.table.sizeBytes <= quotaShareBytes(lowered, 'idempotency')
  );
}

/**
 * Returns the smallest budget that does no harm as the quota, so that one small member cannot
 * discard history or stop writes. The quota never exceeds what a majority of the voters can hold,
 * because the cluster is unavailable without them.
 *
 * An unknown budget counts as the current quota, because it may be the smallest. Returns infinity
 * if there is no quota yet and no budget qualifies.
 */
export function chooseQuota(state: MeteredState, members: readonly MemberBudget[]): number {
  const currentBytes = state.quotaBytes ?? Number.POSITIVE_INFINITY;
  const getBudget = ({ budgetBytes }: MemberBudget): number => budgetBytes || currentBytes;
  const voterBudgets = members.filter(({ isVoter }) => isVoter).map(getBudget);
  const majorityBytes = voterBudgets.sort((a, b) => b - a)[quorumSize(voterBudgets.length) - 1];
  const harmlessBudgets = members
    .map(getBudget)
    .filter(bytes => bytes >= currentBytes || isHarmlessQuota(state, bytes));
  return Math.min(majorityBytes ?? currentBytes, ...harmlessBudgets);
}
