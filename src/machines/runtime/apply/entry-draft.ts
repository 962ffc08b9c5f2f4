import { rowsPerStep, type Steps } from '../../../common/steps.ts';
import { followJobChanges } from '../../bullmq/follow.ts';
import { type ApplyPoint, Draft } from '../../contract/draft.ts';
import { findJobChanges } from '../../jobs/state.ts';
import { createQuotaMeter } from '../quota/quota-check.ts';
import { machines } from '../registry.ts';
import type { AppliedEntry, ReplicatedState } from '../state-types.ts';
import type { Transaction } from '../transaction.ts';

/* Creates and commits the drafts in which a log entry changes the state. */

export const toApplyPoint = (
  { clock }: ReplicatedState,
  entry: AppliedEntry,
  item: number,
): ApplyPoint => ({
  term: entry.term,
  index: entry.index,
  item,
  nowMs: clock.nowMs,
  wallMs: clock.wallMs,
  payload: entry.payload,
});

export const createDraft = (
  state: ReplicatedState,
  at: ApplyPoint,
  transaction?: Transaction,
): Draft =>
  new Draft(at, state, notifyLeasesEnded, transaction && createQuotaMeter(state, transaction));

function notifyLeasesEnded(draft: Draft, leases: readonly number[]): void {
  for (const { leasesEnded } of machines) leasesEnded(draft, leases);
}

/** Does the work of `commitDraft` that grows with the changes. Call that next. */
export function* prepareCommit(draft: Draft): Steps<void> {
  if ((findJobChanges(draft)?.length ?? 0) <= rowsPerStep) return;
  while (!followJobChanges(draft, rowsPerStep)) yield;
  yield* draft.prepareCommit();
}

export function commitDraft(state: ReplicatedState, draft: Draft): void {
  followJobChanges(draft);
  const { states, token } = draft.commit();
  state.states = states;
  state.token = token;
}
