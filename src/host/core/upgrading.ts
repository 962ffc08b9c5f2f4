/*
 * Below `servedLevelMin`, a server only replays its log, elects a leader and raises the feature
 * level. Every log begins below that level, so a new cluster and a replaying server pass through
 * this phase too.
 */

import { servedLevelMin } from '../../common/feature-levels.ts';
import { isJustRestored } from '../../machines/runtime/apply/restore-jump.ts';
import { isInitialState, type ReplicatedState } from '../../machines/runtime/replicated-state.ts';
import type { ApplyLoop } from './apply-loop.ts';
import type { Host } from './host.ts';
import type { PendingRequests } from './pending-requests.ts';
import type { ReadRejection } from './rejection.ts';

type Context = { readonly applyLoop: ApplyLoop; readonly host: Host };

/** Why the state is not served. `raising` is transient, and `level` needs an operator. */
export type UpgradeRefusal = { readonly reason: 'level' | 'raising'; readonly detail: string };

export const isServed = ({ level }: Pick<ReplicatedState, 'level'>): boolean =>
  level >= servedLevelMin;

/** Whether the state holds data, but is not served yet. */
export const isOldData = (state: ReplicatedState): boolean =>
  !isServed(state) && !isInitialState(state);

/** Returns why this server accepts no write, or undefined if its state is served. */
export function checkUpgrade(context: Context): UpgradeRefusal | undefined {
  if (isServed(context.applyLoop.state)) return undefined;
  const missingIds = listMissingMembers(context).join(', ');
  if (missingIds === '') {
    const detail = `the server has not reached feature level ${servedLevelMin} yet; try again`;
    return { reason: 'raising', detail };
  }
  const detail =
    `the cluster is being upgraded: waiting for ${missingIds} to start with the new version; ` +
    'remove a member that is gone for good with "gossip-raft member remove NAME"';
  return { reason: 'level', detail };
}

/** Explains why requests fail until an operator acts, or returns undefined if they do not. */
export function describeUpgradeOutage(context: Context): string | undefined {
  const refusal = checkUpgrade(context);
  return refusal?.reason === 'level' ? refusal.detail : undefined;
}

/** Rejects a read of old data. An empty state reads the same at every level. */
export function rejectIfUpgrading(context: Context): ReadRejection | undefined {
  const refusal = isOldData(context.applyLoop.state) ? checkUpgrade(context) : undefined;
  return refusal && { ...refusal, reason: refusal.reason === 'level' ? 'level' : 'tooStale' };
}

/** Calls `run` once, as soon as the state is served. Returns a function that cancels the call. */
export function whenServed(
  { applyLoop, requests }: { readonly applyLoop: ApplyLoop; readonly requests: PendingRequests },
  run: () => void,
): () => void {
  const check = (): void => {
    if (!isServed(applyLoop.state)) return;
    unsubscribe();
    run();
  };
  const unsubscribe = requests.onAdvance(check);
  check();
  return unsubscribe;
}

/**
 * Whether this server has applied everything that a leader of its term has committed. Until then, the
 * rest of the log may raise the level.
 */
export function isCaughtUp({ applyLoop, host }: Context): boolean {
  const { leader, term, commit, knownCommitIndex } = host.view();
  return (
    leader !== undefined && commit.term === term && applyLoop.state.appliedIndex >= knownCommitIndex
  );
}

/** Lists the members that are known to keep the cluster below the served level. */
function listMissingMembers(context: Context): readonly string[] {
  if (!isCaughtUp(context)) return [];
  const { state } = context.applyLoop;
  const isBeginning = isInitialState(state) || isJustRestored(state);
  return context.host.view().membersBelow(servedLevelMin, { isBeginning });
}
