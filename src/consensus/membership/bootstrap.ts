import type { Replica } from '../state/replica.ts';
import { type Turn, tell } from '../state/step-context.ts';
import type { DirectoryId, Fact, NodeId } from '../state/types.ts';
import { adoptConfig } from './configuration.ts';
import { founderOf, foundingId } from './join.ts';

/**
 * Bootstraps the cluster once every listed server reports that it is fresh, has the same server
 * list and accepts this server as the bootstrap server. A majority is not enough: servers added to
 * the configuration file of a running cluster could then bootstrap a second one.
 */
export function tryToFound(replica: Replica, turn: Turn): void {
  const isCluster =
    replica.config !== undefined ||
    replica.newcomer.isForeignTold ||
    replica.newcomer.isWaitingTold ||
    replica.departure.state === 'done';
  if (replica.role !== 'fresh' || isCluster) return;
  const { identity } = replica;
  const listed = identity.listedServers.map(({ id }) => id);
  const founder = founderOf(listed);
  if (founder === undefined || !listed.includes(identity.id)) return;
  answerFounder(replica, founder);
  tellMissing(replica, turn);
  if (founder !== identity.id) return;

  const members = identity.listedServers.map(({ id, address }) => ({
    id,
    address,
    hasMoved: false,
    directoryId: directoryIfReady(replica, id),
    isVoter: true,
    isLeaving: false,
  }));
  if (members.some(({ directoryId }) => directoryId === undefined)) return;
  adoptConfig(replica, turn, { clusterId: identity.proposedClusterId, id: foundingId, members });
  // A new cluster has no leader to wait for, so campaign immediately.
  replica.election.deadline = turn.now;
}

function answerFounder(replica: Replica, founder: NodeId): void {
  const { identity } = replica;
  const fact = replica.facts.get(founder)?.fact;
  const isFresh = fact !== undefined && fact.role === 'fresh';
  const sponsor =
    founder === identity.id ? identity.directoryId : isFresh ? fact.directoryId : undefined;
  if (sponsor === undefined || sponsor === replica.newcomer.sponsor) return;
  replica.newcomer.sponsor = sponsor;
}

function directoryIfReady(replica: Replica, id: NodeId): DirectoryId | undefined {
  const { identity } = replica;
  if (id === identity.id) return identity.directoryId;
  const fact: Fact | undefined = replica.facts.get(id)?.fact;
  const isReady =
    fact !== undefined &&
    fact.role === 'fresh' &&
    fact.sponsor === identity.directoryId &&
    fact.membersHash === identity.membersHash;
  return isReady ? fact.directoryId : undefined;
}

function tellMissing(replica: Replica, turn: Turn): void {
  const { identity } = replica;
  const missing = identity.listedServers
    .map(({ id }) => id)
    .filter(id => id !== identity.id && !replica.facts.has(id));
  const text = missing.join(' ');
  if (text === replica.newcomer.missingTold) return;
  replica.newcomer.missingTold = text;
  if (missing.length > 0) tell(turn, { type: 'waitingForServers', missing });
}
