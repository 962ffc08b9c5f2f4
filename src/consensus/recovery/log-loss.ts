import { assert } from '../../common/assert.ts';
import { becomeFollower } from '../election/roles.ts';
import { hasPosition, lastPosition, positionAt } from '../state/log.ts';
import { comparePositions } from '../state/position.ts';
import { getVoters, isQuorum } from '../state/quorum.ts';
import type { Replica } from '../state/replica.ts';
import { emit, type StepContext } from '../state/step-context.ts';
import type { Fact, HeartbeatReply, LogIndex, NodeId, Position, Term } from '../state/types.ts';

/*
 * Recovery of a server that has lost log entries it had acknowledged. Those entries may be
 * committed, so the server must neither elect a leader that lacks them nor be counted as holding
 * them. Otherwise two servers with emptied logs could outvote the third and make it truncate
 * committed entries.
 *
 * The server does not vote or report a durable position until it holds the log that a
 * leader has reported after this boot. It cannot determine by itself how much it lost.
 */

/** Enters recovery because a peer knows that our log was once longer, up to `heldBefore`. */
export function beginRecovery(replica: Replica, step: StepContext, formerPosition: Position): void {
  if (replica.recovery.isRecovering) return;
  if (replica.role !== 'fresh') becomeFollower(replica, step, 'recovering');
  replica.recovery.isRecovering = true;
  replica.recovery.target = undefined;
  replica.election.preVote = undefined;
  step.effects.push({ type: 'remember', what: { isRecovering: true } });
  emit(step, { type: 'logLost', heldBefore: formerPosition, last: lastPosition(replica.log) });
}

/**
 * Sets the log position that this server must reach to recover from log loss: the end of the
 * leader's log when it replied to a heartbeat sent since our restart. That log has every entry that
 * our earlier acknowledgements have helped to commit, or still can.
 *
 * The leader's commit position would not do: a new leader may need this server to commit at all.
 */
export function learnRecoveryTarget(
  replica: Replica,
  from: NodeId,
  { probeMs }: HeartbeatReply,
): void {
  const { recovery, term } = replica;
  // A later leader may have truncated the end of an earlier leader's log, so it sets a new target.
  if (!recovery.isRecovering || recovery.target?.term === term) return;
  const fact = replica.facts.get(from)?.fact;
  if (fact?.role !== 'leader' || fact.term !== term) return;
  if (probeMs >= replica.bootedAt) recovery.target = fact.last;
}

/** Ends recovery once the target is durable here. The server then counts toward quorums again. */
export function advanceRecovery(replica: Replica, step: StepContext): void {
  const { log } = replica;
  const { target } = replica.recovery;
  if (!replica.recovery.isRecovering || target === undefined) return;
  const hasTargetEntry = target.index <= log.base.index || hasPosition(log, target);
  if (!hasTargetEntry || replica.durableIndex < target.index) return;
  assert(replica.role !== 'leader', 'a recovering server must not be the leader');
  replica.recovery.isRecovering = false;
  replica.recovery.target = undefined;
  replica.isReportDue = true;
  step.effects.push({ type: 'remember', what: { isRecovering: false } });
  emit(step, { type: 'logRecovered', position: target });
}

/**
 * Enters recovery if a peer remembers us acknowledging an entry that we no longer have and did not
 * deliberately truncate. Compares terms as well as indexes, because an equally long log can end in
 * an older term.
 */
export function detectLogLoss(replica: Replica, step: StepContext, { durable }: Fact): void {
  const { log, commit } = replica;
  const { removedFrom } = replica.recovery;
  // Nothing was lost if the remembered index is already committed here, or if our log is at least
  // as up to date as the remembered position.
  if (durable.index <= commit.index || comparePositions(durable, lastPosition(log)) <= 0) return;
  const wasTruncated =
    removedFrom !== undefined &&
    durable.index >= removedFrom.index &&
    durable.term <= removedFrom.term;
  if (!wasTruncated) beginRecovery(replica, step, durable);
}

/** Persists a truncation before it happens, so that it is not mistaken for log loss later. */
export function recordTruncation(replica: Replica, step: StepContext, fromIndex: LogIndex): void {
  const { term } = lastPosition(replica.log);
  const lastRetainedPosition = positionAt(replica.log, fromIndex - 1);
  const lastTruncation = replica.recovery.removedFrom;
  // Merge with the previous truncation record only if that truncation removed a later term than the
  // log now ends in. Peers may still remember those entries, which would look like log loss. Always
  // merging would make the recorded range grow until it hides real losses.
  replica.recovery.removedFrom =
    lastTruncation !== undefined && lastTruncation.term > lastRetainedPosition.term
      ? {
          term: Math.max(lastTruncation.term, term) as Term,
          index: Math.min(lastTruncation.index, fromIndex) as LogIndex,
        }
      : { term, index: fromIndex };
  step.effects.push({ type: 'remember', what: { removedFrom: replica.recovery.removedFrom } });
}

/** Reports once if so many voters have lost log entries that the rest cannot form a quorum. */
export function detectMajorityLoss(replica: Replica, step: StepContext): void {
  const { config, facts, identity } = replica;
  const hasLostLog = (id: NodeId): boolean =>
    id === identity.id ? replica.recovery.isRecovering : facts.get(id)?.fact.isRecovering === true;
  const votersWithLogLoss = getVoters(config)
    .map(({ id }) => id)
    .filter(hasLostLog);
  const intactVoters = getVoters(config).filter(({ id }) => !hasLostLog(id));
  const isMajorityLost =
    votersWithLogLoss.length > 0 && !isQuorum(config, new Set(intactVoters.map(({ id }) => id)));
  if (isMajorityLost && !replica.recovery.isMajorityLossReported)
    emit(step, { type: 'majorityLost', lost: votersWithLogLoss });
  replica.recovery.isMajorityLossReported = isMajorityLost;
}

/** The minimum interval between saves of the commit position, in election timeouts. */
const commitSaveElectionTimeouts = 10;

/**
 * Returns the commit position if its entry is durable here and the position has not been saved yet.
 */
export function getUnsavedCommit({
  commit,
  durableIndex,
  recovery: { savedCommit },
}: Replica): Position | undefined {
  const hasAdvanced = comparePositions(commit, savedCommit) > 0;
  return hasAdvanced && commit.index <= durableIndex ? commit : undefined;
}

/**
 * Periodically saves the commit position, so that committed entries are protected from truncation
 * after a restart too. The host also saves it on shutdown.
 */
export function saveCommitIfDue(replica: Replica, step: StepContext): void {
  const { electionTimeoutMs } = replica.configuredTimings;
  if (step.now - replica.recovery.commitSavedAt < commitSaveElectionTimeouts * electionTimeoutMs)
    return;
  const commit = getUnsavedCommit(replica);
  if (commit === undefined) return;
  replica.recovery.savedCommit = commit;
  replica.recovery.commitSavedAt = step.now;
  step.effects.push({ type: 'remember', what: { committed: commit } });
}
