import { chooseBootstrapServer } from '../membership/join.ts';
import { findBetterSources } from '../replication/sync-source.ts';
import { isLinkUp, isVoter, linkTimeoutMs, type Replica, usesTree } from '../state/replica.ts';
import { addMs } from '../state/time.ts';
import { getRank, isTracked } from '../state/topology.ts';
import type { MonotonicMs, NodeId } from '../state/types.ts';

/*
 * Chooses the peers that get a heartbeat in each interval. In a large cluster, a follower contacts
 * its sync source and one rotating peer. It widens its probing only while it lacks a source or news
 * of the leader, and gradually, so that an overloaded cluster does not add to its own load (SWIM,
 * Das et al. 2002; Lifeguard, Dadgar et al. 2018).
 */

/** How long a working rotating contact is kept, in election timeouts. */
const rotationElectionTimeouts = 10;
/** While searching: the most responsive peers to keep, and the most new ones to try at a time. */
const voterSearchWidth = 4;
const nonVoterSearchWidth = 2;

/** Whether this server is a member that lacks a sync source or a recent round of the leader. */
export function isSearching(replica: Replica, now: MonotonicMs): boolean {
  const { role, leader, evidence, pulling, timings } = replica;
  if (role === 'leader' || role === 'fresh') return false;
  const hasSource = pulling.stream !== undefined || pulling.fetchingFrom !== undefined;
  return !hasSource || leader === undefined || now - evidence.seenAt >= linkTimeoutMs(timings);
}

/** Returns the peers to send a heartbeat to in this interval, and advances the rotation. */
export function chooseContacts(replica: Replica, now: MonotonicMs): ReadonlySet<NodeId> {
  if (!usesTree(replica)) return new Set(replica.peers.keys());
  if (replica.role === 'leader') return new Set(getLeaderContacts(replica));
  const { contacts } = replica;
  contacts.searchingSince = isSearching(replica, now)
    ? (contacts.searchingSince ?? now)
    : undefined;
  return new Set([
    ...getRequiredContacts(replica, now),
    ...getSearchContacts(replica, now),
    ...rotateContacts(replica, now),
  ]);
}

/**
 * Returns all peers but the non-voters that have joined. Rounds reach the voters directly, so
 * leases and quorum reads take one round trip at any cluster size.
 */
export function getLeaderContacts(replica: Replica): NodeId[] {
  const { peers, config, facts } = replica;
  const isJoining = (id: NodeId): boolean => (facts.get(id)?.fact.role ?? 'fresh') === 'fresh';
  return [...peers.keys()].filter(
    id => !usesTree(replica) || isTracked(config, id) || isJoining(id),
  );
}

/**
 * Returns the leader if a voter should send it an occasional heartbeat. This keeps a connection
 * open, whose reset reveals at once that the leader has exited.
 */
export function takeLeaderKeepalive(replica: Replica, now: MonotonicMs): NodeId | undefined {
  const { contacts, leader, timings } = replica;
  if (!isVoter(replica) || now < contacts.leaderKeepaliveAt) return undefined;
  if (leader !== undefined) contacts.leaderKeepaliveAt = addMs(now, timings.electionTimeoutMs);
  return leader;
}

function getRequiredContacts(replica: Replica, now: MonotonicMs): NodeId[] {
  const { role, leader, pulling, recovery, identity } = replica;
  // The server that bootstraps the cluster must hear from all others.
  if (role === 'fresh')
    return [chooseBootstrapServer(identity.listedServers)].filter(id => id !== undefined);
  const source = pulling.stream?.source ?? pulling.fetchingFrom;
  // Only the leader's own reply can end a recovery.
  const needsLeader = recovery.isRecovering || (source === undefined && isVoter(replica));
  const ids = [source, needsLeader ? leader : undefined, ...findBetterSources(replica, now)];
  return ids.filter(id => id !== undefined);
}

const getSearchWidth = (replica: Replica): number =>
  isVoter(replica) ? voterSearchWidth : nonVoterSearchWidth;

/** Returns responsive peers to keep while searching, since they may be our only path. */
function getSearchContacts(replica: Replica, now: MonotonicMs): NodeId[] {
  if (replica.contacts.searchingSince === undefined) return [];
  return [...replica.peers.keys()]
    .filter(id => isLinkUp(replica, id, now))
    .slice(0, getSearchWidth(replica));
}

/** Returns a window of peers that moves through all of them: slowly, unless we are searching. */
function rotateContacts(replica: Replica, now: MonotonicMs): readonly NodeId[] {
  const { contacts, timings, config, identity } = replica;
  const timeoutMs = linkTimeoutMs(timings);
  const searchSteps = Math.floor((now - (contacts.searchingSince ?? now)) / timeoutMs);
  const isSettled = searchSteps === 0 && contacts.rotating.every(id => isLinkUp(replica, id, now));
  const lifetimeMs = isSettled ? rotationElectionTimeouts * timings.electionTimeoutMs : timeoutMs;
  const isSearchOver = contacts.searchingSince === undefined && contacts.rotating.length > 1;
  if (now - contacts.rotatedAt < lifetimeMs && !isSearchOver) return contacts.rotating;
  const ids = [...replica.peers.keys()];
  // Start at our own rank, so that the probes of all servers are spread over the cluster.
  const start = getRank(config, identity.id) + contacts.rotationCount;
  const width = Math.min(getSearchWidth(replica), 1 + searchSteps);
  contacts.rotating = [...ids, ...ids].slice(start % ids.length).slice(0, width);
  contacts.rotationCount += width;
  contacts.rotatedAt = now;
  return contacts.rotating;
}
