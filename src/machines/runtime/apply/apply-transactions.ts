import { featureLevels } from '../../../common/feature-levels.ts';
import type { Steps } from '../../../common/steps.ts';
import { formatDenial } from '../../auth/principal.ts';
import type { TransactionEffects } from '../../contract/call-effects.ts';
import { Aborted, type Draft } from '../../contract/draft.ts';
import { isAppend, nameRepeatedBatch } from '../../journal/appends.ts';
import { journalSlot } from '../../journal/state.ts';
import { type AccessHooks, recheckAccess, unattributedHooks } from '../access/access-hooks.ts';
import type { Command, CommandItem } from '../command.ts';
import { quotaShareBytes } from '../quota/memory-usage.ts';
import type { Result } from '../result.ts';
import {
  checkIdempotency,
  isResultTooLarge,
  type RecordPlan,
  recordResult,
} from '../retries/deduplication.ts';
import { evictLargestOwnersResults } from '../retries/session-shares.ts';
import {
  type CachedResult,
  cacheResult,
  enforceValueLimit,
  evictResults,
  findCachedResult,
  pruneResults,
  type Session,
  touchOwnedSession,
} from '../retries/sessions.ts';
import type { AppliedEntry, AppliedItem, ReplicatedState } from '../state-types.ts';
import { type Transaction, transact } from '../transaction.ts';
import { commitDraft, createDraft, prepareCommit, toApplyPoint } from './entry-draft.ts';
import { isStale } from './machine-calls.ts';

/** Applies the transactions of a client's command, each at most once. */
export function* applyTransactions(
  state: ReplicatedState,
  entry: AppliedEntry,
  { session: id, owner, ackedBelow, items, effects }: Extract<Command, { type: 'transact' }>,
): Steps<readonly AppliedItem[]> {
  const session = touchOwnedSession(state.sessions, id, owner);
  const appliedItems: AppliedItem[] = [];
  for (const item of items) {
    const itemIndex = appliedItems.length;
    const request = { session, item, itemIndex, effects: effects?.[itemIndex] };
    const { result, hadEffect } = yield* applyUnlessDuplicate(state, entry, request);
    appliedItems.push({ session: id, sequence: item.sequence, result, hadEffect });
    // A transaction that aborts can be expensive without having completed an operation.
    if (appliedItems.length < items.length) yield;
  }
  pruneResults(state.sessions, session, ackedBelow);
  limitResults(state, session);
  return appliedItems;
}

function limitResults(state: ReplicatedState, usedSession: Session | undefined): void {
  const { sessions } = state;
  const shareBytes = quotaShareBytes(state, 'results');
  if (state.level >= featureLevels.sharedRetryRecords) {
    evictLargestOwnersResults(sessions, Math.min(shareBytes, sessions.limits.valuesMaxBytes));
    return;
  }
  if (usedSession !== undefined) enforceValueLimit(sessions);
  evictResults(sessions, shareBytes);
}

type ItemInEntry = {
  readonly session: Session | undefined;
  readonly item: CommandItem;
  readonly itemIndex: number;
  readonly effects: TransactionEffects | undefined;
};

/**
 * Applies a transaction unless its session sequence number or idempotency key marks a duplicate.
 */
function* applyUnlessDuplicate(
  state: ReplicatedState,
  entry: AppliedEntry,
  { session, item, itemIndex, effects }: ItemInEntry,
): Steps<Pick<AppliedItem, 'result' | 'hadEffect'>> {
  const priorResult = findCachedResult(session, item.sequence);
  if (priorResult !== undefined) return { result: priorResult, hadEffect: false };
  const access =
    item.principal === undefined
      ? unattributedHooks
      : recheckAccess(
          { states: state.states, level: state.level, wallMs: state.clock.wallMs },
          item.principal,
          item.transaction,
        );
  if ('code' in access) {
    const { reason } = new Aborted(formatDenial(access));
    const deniedResult = { type: 'aborted', place: undefined, reason } as const;
    // Cache the denial. Otherwise a delayed duplicate of this request could take effect after the
    // caller is granted the permission.
    cacheResult(state.sessions, session, item.sequence, { result: deniedResult, valueBytes: 0 });
    return { result: deniedResult, hadEffect: false };
  }
  const plan = checkIdempotency(state, item, access.owner);
  const { transaction } = item;
  const draft = createDraft(state, toApplyPoint(state, entry, itemIndex), transaction);
  draft.effects = effects;
  const isNew = plan.type !== 'answer';
  const result = isNew
    ? yield* transactAndRecord(state, draft, { transaction, plan }, access)
    : plan.result;
  if (isStale(result)) return { result, hadEffect: false };
  if (!isNew) recordRepeatedGroup(draft, transaction, result);
  // A result decoded from a record is a full copy, so count its whole size.
  const valueBytes = isNew ? draft.resultBytes : plan.resultBytes;
  const cachedResult: CachedResult = { result, valueBytes };
  cacheResult(state.sessions, session, item.sequence, cachedResult);
  return {
    result,
    hadEffect: isNew && result.type !== 'aborted' && result.type !== 'idempotencyFull',
  };
}

/** A group of appends that a record has answered still takes its place in its client's order. */
function recordRepeatedGroup(draft: Draft, { success }: Transaction, replay: Result): void {
  const [append, end] = [success[0], success.at(-1)];
  if (draft.level < featureLevels.repeatedGroups || end?.op !== 'journal.endGroup') return;
  if (replay.type !== 'remembered' || replay.result.type !== 'done') return;
  const [stored] = replay.result.answers;
  if (append === undefined || !isAppend(append) || stored === undefined || !isAppend(stored))
    return;
  nameRepeatedBatch(
    draft.get(journalSlot),
    { batchId: append.batchId, follows: end.follows },
    { first: stored.first, last: stored.last, term: replay.term, index: replay.index },
  );
}

/** Runs a transaction and records its result under its idempotency key, if it has one. */
function* transactAndRecord(
  state: ReplicatedState,
  draft: Draft,
  { transaction, plan }: { readonly transaction: Transaction; readonly plan: RecordPlan },
  access: AccessHooks,
): Steps<Result> {
  const result = yield* transact(draft, transaction, access);
  if (isStale(result)) return result;
  if (result.type === 'aborted') return recordResult(state, plan, result, draft);
  if (isResultTooLarge(state, plan, transaction, draft)) {
    yield* draft.abortInSteps();
    return { type: 'idempotencyFull' };
  }
  yield* prepareCommit(draft);
  commitDraft(state, draft);
  return recordResult(state, plan, result, draft);
}
