import { chooseReportTarget } from '../replication/update-position.ts';
import { compareConfigIds } from '../state/position.ts';
import { linkTimeoutMs, type Replica, usesTree } from '../state/replica.ts';
import type { Peer } from '../state/replica-state.ts';
import { isTracked } from '../state/topology.ts';
import type { Fact, KnownFact, MessageBody, MonotonicMs } from '../state/types.ts';
import { isSearching } from './contacts.ts';

/*
 * Chooses the facts that a message relays. Every fact changes in each heartbeat round, so relaying
 * all changes would make messages grow with the cluster. A large cluster relays at once only what
 * others act on, and refreshes the rest a few at a time along the replication tree. A small cluster
 * relays routine changes only while a server lacks a link or a leader, and never in a batch of
 * entries. Withholding a fact is equivalent to losing a message, so no safety rule depends on
 * this choice.
 */

/**
 * The most routine updates in a heartbeat to the sync source, and in its reply. The leader needs
 * news of every server about once a second to keep placing services on it.
 */
const upwardRefreshesMax = 16;
const downwardRefreshesMax = 8;
/** How often a settled server sends a digest to one peer, in election timeouts. */
const digestElectionTimeouts = 10;

/** A link needs relays after this many intervals without a reply, long before it counts as down. */
const silentHeartbeatsMax = 1.5;

/** Whether this member of a small cluster has a leader, and hears from every other member itself. */
export function isFullyConnected(replica: Replica, now: MonotonicMs): boolean {
  if (usesTree(replica) || replica.leader === undefined) return false;
  const heardSince = now - silentHeartbeatsMax * replica.timings.heartbeatIntervalMs;
  for (const { confirmedAt } of replica.peers.values()) if (confirmedAt < heardSince) return false;
  return true;
}

/** Whether no member needs relays. */
function isEveryoneConnected({ facts, peers, identity }: Replica): boolean {
  for (const id of peers.keys()) if (facts.get(id)?.fact.isFullyConnected !== true) return false;
  return facts.get(identity.id)?.fact.isFullyConnected === true;
}

/** Returns the facts of third servers to send to the peer. */
export function selectRelayedFacts(
  replica: Replica,
  peer: Peer,
  body: MessageBody,
  now: MonotonicMs,
): KnownFact[] {
  const { facts, identity, config, leader } = replica;
  const isTree = usesTree(replica);
  // Every write changes every fact, and followers would send the relayed ones back in their reports.
  const needsRelays = !isEveryoneConnected(replica);
  const relaysAll = needsRelays && !isTree && body.type !== 'pullBatch';
  // Acknowledgements travel toward the leader. Without one, votes must travel everywhere.
  const relaysVoters =
    isTree && (isSearching(replica, now) || chooseReportTarget(replica, now) === peer.id);
  const urgentFacts: KnownFact[] = [];
  const routineFacts: KnownFact[] = [];
  for (const knownFact of facts.values()) {
    const { fact } = knownFact;
    const sentFact = peer.sentFacts.get(fact.owner);
    if (sentFact === fact || fact.owner === identity.id || fact.owner === peer.id) continue;
    const isUrgent =
      relaysAll ||
      sentFact === undefined ||
      (needsRelays && fact.owner === leader) ||
      (relaysVoters && isTracked(config, fact.owner)) ||
      hasStructuralChange(sentFact, fact);
    (isUrgent ? urgentFacts : routineFacts).push(knownFact);
  }
  const refreshCount = isTree && routineFacts.length > 0 ? countRefreshes(replica, peer, body) : 0;
  if (refreshCount === 0) return urgentFacts;
  return [...urgentFacts, ...takeRefreshes(peer, routineFacts, refreshCount)];
}

function countRefreshes({ pulling, pullers }: Replica, { id }: Peer, body: MessageBody): number {
  if (body.type === 'heartbeat' && pulling.stream?.source === id) return upwardRefreshesMax;
  return body.type === 'heartbeatReply' && pullers.has(id) ? downwardRefreshesMax : 0;
}

/** Returns the facts that have gone the longest without a refresh. */
function takeRefreshes({ refreshOrder }: Peer, facts: KnownFact[], count: number): KnownFact[] {
  const getTurn = ({ fact }: KnownFact): number => refreshOrder.turns.get(fact.owner) ?? 0;
  const dueFacts = facts.sort((a, b) => getTurn(a) - getTurn(b)).slice(0, count);
  refreshOrder.turn += 1;
  for (const { fact } of dueFacts) refreshOrder.turns.set(fact.owner, refreshOrder.turn);
  return dueFacts;
}

/** Whether the fact has a change that other servers act on, such as a restart, a vote or a move. */
const hasStructuralChange = (before: Fact, after: Fact): boolean =>
  hasElectionChange(before, after) ||
  before.isSavingSnapshot !== after.isSavingSnapshot ||
  before.source !== after.source ||
  before.depth !== after.depth ||
  before.cutoffPuller !== after.cutoffPuller ||
  before.incarnation !== after.incarnation ||
  before.directoryId !== after.directoryId ||
  before.sponsor !== after.sponsor ||
  (after.role === 'fresh' && compareConfigIds(before.configId, after.configId) !== 0);

const hasElectionChange = (before: Fact, after: Fact): boolean =>
  before.term !== after.term ||
  before.role !== after.role ||
  before.leader !== after.leader ||
  before.vote !== after.vote ||
  before.support !== after.support ||
  before.isDiskStalled !== after.isDiskStalled ||
  before.divergedAt !== after.divergedAt ||
  before.isRecovering !== after.isRecovering;

/**
 * Whether the next heartbeat to the peer carries a digest, which lists every server. Records that
 * it was sent.
 */
export function takeDigestTurn(
  replica: Replica,
  peer: Peer | undefined,
  now: MonotonicMs,
): boolean {
  if (peer === undefined || !(usesTree(replica) || isEveryoneConnected(replica))) return true;
  const { role, timings } = replica;
  const intervalMs =
    role === 'fresh' || isSearching(replica, now)
      ? linkTimeoutMs(timings)
      : digestElectionTimeouts * timings.electionTimeoutMs;
  if (now - peer.digestSentAt < intervalMs) return false;
  peer.digestSentAt = now;
  return true;
}
