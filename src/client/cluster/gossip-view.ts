import { parseAddress } from '../../common/addresses.ts';
import { getGossipTimeoutMs, isVoterOrLearner } from '../../consensus/state/topology.ts';
import type { GossipEntry } from '../../consensus/state/types.ts';
import type { ServerDescription } from '../connection/server-description.ts';
import { type ClusterView, mergeViews } from './cluster-view.ts';

/**
 * Builds a view of the cluster from the description of one server, the `witness`. A member counts as
 * reachable if its gossip is recent. Other non-voters, and the conditions of peers, are left out.
 */
export function buildGossipView(witness: ServerDescription): ClusterView {
  const { members = [] } = witness.config ?? {};
  const servers = members
    .filter(member => isVoterOrLearner(member) || member.id === witness.server)
    .map(({ id, address }) => ({ id, ...parseAddress(address) }));
  // Gossip spreads slowly in a large cluster, which must not look like a silent server.
  const facts = witness.facts.map(entry => {
    const { timing } = entry.fact;
    const spreadMs = getGossipTimeoutMs(timing, members.length) - timing.electionTimeoutMs;
    return { ...entry, ageMs: Math.max(0, entry.ageMs - spreadMs) };
  });
  const timeoutMs = getElectionTimeoutMs(witness);
  const peers = facts
    .slice(1)
    .filter(({ fact }) => servers.some(({ id }) => id === fact.owner))
    .filter(({ fact, ageMs }) => ageMs <= Math.max(timeoutMs, fact.neededTimeoutMs ?? 0))
    .map(entry => describePeer(entry, facts));
  return mergeViews(servers, [{ ...witness, facts }, ...peers]);
}

/** Returns the election timeout that is in effect on a server. */
export const getElectionTimeoutMs = ({ electionTimeoutMs, facts }: ServerDescription): number =>
  electionTimeoutMs ?? facts[0]?.fact.timing.electionTimeoutMs ?? 0;

/** Returns the part of a peer's description that its gossip contains. */
const describePeer = (entry: GossipEntry, facts: readonly GossipEntry[]): ServerDescription => ({
  server: entry.fact.owner,
  leader: entry.fact.leader,
  config: undefined,
  facts: [entry, ...facts.filter(other => other !== entry)],
  isRecovering: entry.fact.isRecovering,
  isDiskFull: entry.fact.diskRoom?.roomBytes === 0,
  connectedPeers: [],
  startedAtWallMs: 0,
  counters: undefined,
  leaseRemainingMs: 0,
  foreigners: [],
  openChanges: [],
  damagedFiles: [],
  version: '',
  commandLevel: 0,
  figures: [],
  machineCode: [],
  conditions: [],
  callers: [],
  queues: [],
  staleJobTokens: 0,
});
