import { unreachable } from '../common/assert.ts';
import { onConnectionRefused } from './election/connection-refused.ts';
import { advanceTransfer, onTransferLeadership } from './election/leadership-transfer.ts';
import { confirmRounds } from './election/rounds.ts';
import { envelopeFor, hearAgain, onEnvelope } from './gossip/envelope.ts';
import { publish } from './gossip/gossip.ts';
import { onConnected, onHeartbeat, onHeartbeatReply } from './gossip/heartbeat.ts';
import { advanceMembership, onChangeMembers } from './membership/reconfigure.ts';
import { distrustHorizon, learnHorizon } from './reads/bounded-staleness.ts';
import { distrustLease, endDeferral } from './reads/leader-lease.ts';
import { onRead, releaseReads, startReadRound } from './reads/read-index.ts';
import { advanceRecovery, learnRecoveryTarget } from './recovery/log-loss.ts';
import { haltOutdated } from './recovery/rollback-detection.ts';
import { onPersisted } from './replication/append.ts';
import { adoptCommit, advanceApply, advanceCommit } from './replication/commit.ts';
import { onCompacted, onSnapshotFetched } from './replication/install-snapshot.ts';
import { onPropose } from './replication/proposals.ts';
import { onPullBatch, onPullRefused, openPull } from './replication/pull-entries.ts';
import { onEntriesRead, onPullEntries, refuse, servePullers } from './replication/serve-entries.ts';
import { chooseSource, leaveIdleSource, mayPull } from './replication/sync-source.ts';
import {
  onUpdatePosition,
  onUpdatePositionReply,
  reportPositions,
} from './replication/update-position.ts';
import { lastPosition } from './state/log.ts';
import type { Replica } from './state/replica.ts';
import type { Peer } from './state/replica-state.ts';
import { type Turn, tell } from './state/step-context.ts';
import type { Effect, Event, Message, MonotonicMs } from './state/types.ts';
import { onTick } from './tick.ts';

/**
 * Applies one event to the replica and returns the effects for the host to run. It is deterministic
 * and synchronous, and no input makes it throw.
 */
export function step(replica: Replica, event: Event, now: MonotonicMs): Effect[] {
  const turn: Turn = { now, effects: [], outbox: [] };
  if (!replica.isOutdated) handle(replica, turn, event);
  // A rolled-back server must send nothing, because peers would trust its stale state.
  if (replica.isOutdated) return [...turn.effects, haltOutdated(replica)];
  settle(replica, turn);
  seal(replica, turn);
  return turn.effects;
}

function handle(replica: Replica, turn: Turn, event: Event): void {
  switch (event.type) {
    case 'message':
      onMessage(replica, turn, event.message);
      break;
    case 'tick':
      onTick(replica, turn);
      break;
    case 'propose':
      onPropose(replica, turn, event);
      break;
    case 'read':
      onRead(replica, turn, event.id);
      break;
    case 'transferLeadership':
      onTransferLeadership(replica, turn, event);
      break;
    case 'changeMembers':
      onChangeMembers(replica, turn, event);
      break;
    case 'clockJumped':
      distrustLease(replica);
      distrustHorizon(replica, turn.now);
      break;
    case 'persisted':
      onPersisted(replica, event);
      break;
    case 'applied':
      replica.appliedIndex = event.index;
      replica.commandLevel = event.commandLevel;
      break;
    case 'note':
      replica.ownFact.note = event.note;
      break;
    case 'entriesRead':
      onEntriesRead(replica, turn, event);
      break;
    case 'compacted':
      onCompacted(replica, event.baseIndex);
      break;
    case 'snapshotFetched':
      onSnapshotFetched(replica, turn, event);
      break;
    case 'connected':
      onConnected(replica, turn, event.peer);
      break;
    case 'connectionRefused':
      onConnectionRefused(replica, turn, event.peer);
      break;
    default:
      unreachable(event);
  }
}

function onMessage(replica: Replica, turn: Turn, message: Message): void {
  const standing = onEnvelope(replica, turn, message);
  if (standing === 'stranger') return;
  const { envelope, body } = message;
  const { from } = envelope;
  const peer = replica.peers.get(from);
  if (standing === 'member' && peer !== undefined) onMembersMessage(replica, turn, peer, body);
  else if (body.type === 'heartbeat') onHeartbeat(replica, turn, from, body);
  else if (body.type === 'pullEntries') refuse(replica, turn, from, body, 'notServing');
  else if (body.type === 'heartbeatReply' && peer !== undefined) onHeartbeatReply(turn, peer, body);
}

function onMembersMessage(replica: Replica, turn: Turn, peer: Peer, body: Message['body']): void {
  switch (body.type) {
    case 'heartbeat':
      onHeartbeat(replica, turn, peer.id, body);
      break;
    case 'heartbeatReply':
      onHeartbeatReply(turn, peer, body);
      learnHorizon(replica, body);
      learnRecoveryTarget(replica, peer.id, body);
      break;
    case 'requestVote':
      hearAgain(replica, turn, peer);
      turn.outbox.push({ to: peer.id, body: { type: 'requestVoteReply' } });
      break;
    case 'requestVoteReply':
      hearAgain(replica, turn, peer);
      break;
    case 'pullEntries':
      onPullEntries(replica, turn, peer.id, body);
      break;
    case 'pullBatch':
      onPullBatch(replica, turn, peer.id, body);
      break;
    case 'pullRefused':
      onPullRefused(replica, turn, peer.id, body);
      break;
    case 'updatePosition':
      onUpdatePosition(replica, turn, peer.id, body);
      break;
    case 'updatePositionReply':
      onUpdatePositionReply(replica, peer.id);
      break;
    default:
      unreachable(body);
  }
}

/**
 * Makes all progress that the current state allows. Each of these calls is safe after any event.
 */
function settle(replica: Replica, turn: Turn): void {
  if (replica.role === 'leader') {
    endDeferral(replica, turn);
    // Change the membership first, so that the rest of the step uses one set of voters.
    advanceMembership(replica, turn);
    advanceCommit(replica, turn);
    advanceTransfer(replica, turn);
    confirmRounds(replica);
    startReadRound(replica, turn);
    releaseReads(replica, turn);
  } else {
    adoptCommit(replica, turn, replica.pendingCommit);
  }
  advanceRecovery(replica, turn);
  advanceApply(replica, turn);
  findSource(replica, turn);
  servePullers(replica, turn);
  reportPositions(replica, turn);
}

function findSource(replica: Replica, turn: Turn): void {
  leaveIdleSource(replica, turn);
  if (replica.pulling.stream !== undefined || !mayPull(replica)) return;
  const choice = chooseSource(replica, turn.now);
  if (choice === undefined) return;
  replica.pulling.sourceChangedAt = turn.now;
  replica.pulling.isDetour = choice.reason === 'leaderUnreachable' || choice.reason === 'noLeader';
  tell(turn, { type: 'sourceChosen', ...choice });
  openPull(replica, turn, choice.source, lastPosition(replica.log));
}

/**
 * Queues messages as the step's last effects, so that the state they carry is final and persisted.
 */
function seal(replica: Replica, turn: Turn): void {
  if (turn.outbox.length === 0) return;
  publish(replica, turn.now);
  for (const { to, body } of turn.outbox) {
    const envelope = envelopeFor(replica, turn, to, body);
    turn.effects.push({ type: 'send', message: { envelope, body } });
  }
}
