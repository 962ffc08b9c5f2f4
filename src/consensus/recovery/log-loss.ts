import { assert } from '../../common/assert.ts';
import { becomeFollower } from '../election/roles.ts';
import { holds, lastPosition, positionAt } from '../state/log.ts';
import { comparePositions } from '../state/position.ts';
import { isQuorum, votersOf } from '../state/quorum.ts';
import type { Replica } from '../state/replica.ts';
import { type Turn, tell } from '../state/step-context.ts';
import type { Fact, HeartbeatReply, LogIndex, NodeId, Position, Term } from '../state/types.ts';

/*
 * Recovery of a server that has lost log entries it had acknowledged. Those entries may be
 * committed, so the server must neither elect a leader that lacks them nor be counted as holding
 * them. Otherwise two servers with emptied logs could outvote the third and make it truncate
 * committed entries.
 *
 * The server does not vote or report a durable position until it reaches a commit position that a
 * leader confirmed after this boot. It cannot determine by itself how much it lost.
 */

/** Enters recovery because a peer knows that our log once reached `heldBefore`. */
export function beginRecovery(replica: Replica, turn: Turn, heldBefore: Position): void {
  if (replica.recovery.isRecovering) return;
  if (replica.role !== 'fresh') becomeFollower(replica, turn, 'recovering');
  replica.recovery.isRecovering = true;
  replica.recovery.target = undefined;
  replica.election.support = undefined;
  turn.effects.push({ type: 'remember', what: { isRecovering: true } });
  tell(turn, { type: 'logLost', heldBefore, last: lastPosition(replica.log) });
}

/**
 * Sets the recovery target from the leader's reply to a heartbeat of this boot. That heartbeat
 * superseded our acknowledgements from earlier boots, so every entry they helped to commit is at or
 * below the leader's commit position.
 *
 * A relayed position is not enough, because the leader might still be counting our old
 * acknowledgement. The target comes from the leader's fact, not from `upTo`: after a clock jump,
 * `upTo` is a horizon learned from peers and can be lower.
 */
export function learnRecoveryTarget(
  replica: Replica,
  from: NodeId,
  { probeMs }: HeartbeatReply,
): void {
  if (!replica.recovery.isRecovering || replica.recovery.target !== undefined) return;
  const fact = replica.facts.get(from)?.fact;
  if (fact?.role !== 'leader' || fact.term !== replica.term) return;
  // Until an entry of its term commits, the leader's commit index may be too low.
  const isConfirmed = fact.commit.term === fact.term;
  if (isConfirmed && probeMs >= replica.bootedAt) replica.recovery.target = fact.commit;
}

/** Ends recovery once the target is durable here. The server then counts toward quorums again. */
export function advanceRecovery(replica: Replica, turn: Turn): void {
  const { log } = replica;
  const { target } = replica.recovery;
  if (!replica.recovery.isRecovering || target === undefined) return;
  const isHeld = target.index <= log.base.index || holds(log, target);
  if (!isHeld || replica.durableIndex < target.index) return;
  assert(replica.role !== 'leader', 'a recovering server must not be the leader');
  replica.recovery.isRecovering = false;
  replica.recovery.target = undefined;
  replica.isReportDue = true;
  turn.effects.push({ type: 'remember', what: { isRecovering: false } });
  tell(turn, { type: 'logRecovered', position: target });
}

/**
 * Enters recovery if a peer's copy of our fact shows a durable position that our log lacks and no
 * truncation of ours explains. Compares positions, not indexes: an equally long log can end in an
 * older term.
 */
export function compareWithEarlier(replica: Replica, turn: Turn, { durable }: Fact): void {
  const { log, commit } = replica;
  const { removedFrom } = replica.recovery;
  // At or below our commit index we have the committed entry, so any other entry there is obsolete.
  if (durable.index <= commit.index || comparePositions(durable, lastPosition(log)) <= 0) return;
  const wasRemoved =
    removedFrom !== undefined &&
    durable.index >= removedFrom.index &&
    durable.term <= removedFrom.term;
  if (!wasRemoved) beginRecovery(replica, turn, durable);
}

/** Persists a truncation before it happens, so that it is not mistaken for log loss later. */
export function noteRemoval(replica: Replica, turn: Turn, fromIndex: LogIndex): void {
  const { term } = lastPosition(replica.log);
  const kept = positionAt(replica.log, fromIndex - 1);
  const earlier = replica.recovery.removedFrom;
  // If the remaining log ends in an older term than the previous truncation removed, a stale fact
  // could still show those entries, so the record must cover both truncations. Merging in every
  // case would let its index only decrease and hide real losses.
  replica.recovery.removedFrom =
    earlier !== undefined && earlier.term > kept.term
      ? {
          term: Math.max(earlier.term, term) as Term,
          index: Math.min(earlier.index, fromIndex) as LogIndex,
        }
      : { term, index: fromIndex };
  turn.effects.push({ type: 'remember', what: { removedFrom: replica.recovery.removedFrom } });
}

/** Reports once if so many voters have lost log entries that the rest cannot form a quorum. */
export function considerHopelessness(replica: Replica, turn: Turn): void {
  const { config, facts, identity } = replica;
  const isLost = (id: NodeId): boolean =>
    id === identity.id ? replica.recovery.isRecovering : facts.get(id)?.fact.isRecovering === true;
  const lost = votersOf(config)
    .map(({ id }) => id)
    .filter(isLost);
  const sound = votersOf(config).filter(({ id }) => !isLost(id));
  const isHopeless = lost.length > 0 && !isQuorum(config, new Set(sound.map(({ id }) => id)));
  if (isHopeless && !replica.recovery.isHopelessTold) tell(turn, { type: 'majorityLost', lost });
  replica.recovery.isHopelessTold = isHopeless;
}

/** The minimum interval between saves of the commit position, in election timeouts. */
const commitNoteTimeouts = 10;

/**
 * Returns the commit position if its entry is durable here and the position has not been saved yet.
 */
export function unnotedCommit({
  commit,
  durableIndex,
  recovery: { notedCommit },
}: Replica): Position | undefined {
  const isNews = comparePositions(commit, notedCommit) > 0;
  return isNews && commit.index <= durableIndex ? commit : undefined;
}

/**
 * Periodically saves the commit position, so that committed entries are protected from truncation
 * after a restart too. The host also saves it on shutdown.
 */
export function noteCommit(replica: Replica, turn: Turn): void {
  const { electionTimeoutMs } = replica.timings;
  if (turn.now - replica.recovery.commitNotedAt < commitNoteTimeouts * electionTimeoutMs) return;
  const commit = unnotedCommit(replica);
  if (commit === undefined) return;
  replica.recovery.notedCommit = commit;
  replica.recovery.commitNotedAt = turn.now;
  turn.effects.push({ type: 'remember', what: { committed: commit } });
}
