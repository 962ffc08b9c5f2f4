import { chooseBootstrapServer } from '../membership/join.ts';
import { findBetterSources } from '../replication/sync-source.ts';
import { isTreeForming } from '../state/leader-change.ts';
import { getVoters } from '../state/quorum.ts';
import { isLinkUp, isVoter, linkTimeoutMs, type Replica, usesTree } from '../state/replica.ts';
import { addMs } from '../state/time.ts';
import { getRank, isTracked } from '../state/topology.ts';
import type { MonotonicMs, NodeId } from '../state/types.ts';

/*
 * Chooses the peers that get a heartbeat in each interval. In a large cluster, a follower contacts
 * its sync source and one rotating peer. It widens its probing only while it lacks a source or news
 * of the leader (SWIM, Das et al. 2002). Overload has the same symptoms, and each new connection
 * adds to it, so the search stays narrow (Lifeguard, Dadgar et al. 2018).
 */

/** How long a rotating contact is probed, in election timeouts. A search then moves on at once. */
const probeElectionTimeouts = 2;
/** How often a settled server starts to probe the next peer, in election timeouts. */
const rotationElectionTimeouts = 20;
/** The most responsive peers to keep during a search. Two are enough to relay along a chain. */
const searchContactsMax = 2;
/** Up to this many voters all probe each other during a search, to find any working path at once. */
const meshVotersMax = 9;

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
  if (replica.role === 'leader') return new Set(getLeaderContacts(replica, now));
  const { contacts } = replica;
  contacts.searchingSince = isSearching(replica, now)
    ? (contacts.searchingSince ?? now)
    : undefined;
  return new Set([
    ...getRequiredContacts(replica, now),
    ...getSearchContacts(replica, now),
    ...rotateContact(replica, now),
  ]);
}

/**
 * Returns all peers but the non-voters that have joined. Rounds reach the voters directly, so
 * leases and quorum reads take one round trip at any cluster size.
 */
export function getLeaderContacts(replica: Replica, now: MonotonicMs): NodeId[] {
  const { peers, config, facts } = replica;
  // A new leader has no time for more connections, and most servers that look fresh have joined.
  const isJoining = (id: NodeId): boolean =>
    !isTreeForming(replica, now) && (facts.get(id)?.fact.role ?? 'fresh') === 'fresh';
  return [...peers.keys()].filter(
    id => !usesTree(replica) || isTracked(config, id) || isJoining(id),
  );
}

/**
 * Returns the leader if a voter should send it an occasional heartbeat. This keeps a connection
 * open, whose reset reveals at once that the leader has exited.
 */
export function takeLeaderKeepalive(replica: Replica, now: MonotonicMs): NodeId | undefined {
  const { contacts, leader, configuredTimings: timings } = replica;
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

/** Returns the additional contacts of a search. Responsive peers stay: they may be our only path. */
function getSearchContacts(replica: Replica, now: MonotonicMs): NodeId[] {
  if (replica.contacts.searchingSince === undefined) return [];
  const voters = getVoters(replica.config);
  const mesh = isVoter(replica) && voters.length <= meshVotersMax ? voters : [];
  const responsive = listPeersFromOwnRank(replica).filter(id => isLinkUp(replica, id, now));
  return [...mesh.map(({ id }) => id), ...responsive.slice(0, searchContactsMax)];
}

/** Returns the current peer of a rotation through all of them, or none between two probes. */
function rotateContact(replica: Replica, now: MonotonicMs): NodeId[] {
  const { contacts, timings } = replica;
  const lifetime =
    contacts.searchingSince === undefined ? rotationElectionTimeouts : probeElectionTimeouts;
  if (now - contacts.rotatedAt >= lifetime * timings.electionTimeoutMs) {
    contacts.rotationCount += 1;
    contacts.rotatedAt = now;
  }
  if (now - contacts.rotatedAt >= probeElectionTimeouts * timings.electionTimeoutMs) return [];
  const index = contacts.rotationCount % replica.peers.size;
  return listPeersFromOwnRank(replica).slice(index, index + 1);
}

/** Each server starts at a different peer, so that the probes are spread over the cluster. */
function listPeersFromOwnRank({ peers, config, identity }: Replica): NodeId[] {
  const ids = [...peers.keys()];
  const start = getRank(config, identity.id) % ids.length;
  return [...ids.slice(start), ...ids.slice(0, start)];
}
