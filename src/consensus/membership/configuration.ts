import { becomeFollower, observeTerm } from '../election/roles.ts';
import { isFromMemberOrJoiner } from '../gossip/gossip.ts';
import { dropSource } from '../replication/sync-source.ts';
import { compareConfigIds } from '../state/position.ts';
import { findMember } from '../state/quorum.ts';
import { type Replica, syncPeers } from '../state/replica.ts';
import { emit, type StepContext } from '../state/step-context.ts';
import { emitThrottled } from '../state/throttle-event.ts';
import { expediteHeartbeat, restartElectionTimer } from '../state/time.ts';
import type { Config } from '../state/types.ts';
import { mayJoin, waitToBeAdded } from './join.ts';
import { clearRemoval } from './removal.ts';
import { checkConfig, type Sender } from './validate-config.ts';

/** Adopts a newer configuration if it passes the checks in validate-config.ts. */
export function adoptConfig(
  replica: Replica,
  step: StepContext,
  config: Config,
  sender: Sender = replica.identity,
): void {
  const { config: currentConfig } = replica;
  if (currentConfig !== undefined && compareConfigIds(config.id, currentConfig.id) <= 0) return;
  if (!verifyConfig(replica, step, config, sender)) return;
  if (currentConfig === undefined && !mayJoin(replica, step, config, sender.id)) return;

  // Adopt the configuration's term (safety rule 3). Otherwise we could use the new voter set in an
  // election for an older term, where its quorum might not overlap with another candidate's.
  observeTerm(replica, step, config.id.term);
  // End any campaign: its votes were cast under the old configuration, whose quorum may differ.
  const isCampaigning = replica.role === 'candidate' || replica.role === 'preCandidate';
  // A configuration of the current term proves that the term already has a leader.
  const termHasLeader = config.id.term === replica.term;
  if (isCampaigning) becomeFollower(replica, step, termHasLeader ? 'anotherLeader' : 'newerConfig');
  const isJoining = replica.role === 'fresh';
  if (isJoining) {
    clearRemoval(replica, step);
    replica.role = 'follower';
    restartElectionTimer(replica, step.now);
  }
  // Keep our cluster ID if the sender does not have one yet.
  const clusterId = currentConfig?.clusterId;
  const lacksClusterId = config.clusterId === undefined && clusterId !== undefined;
  installConfig(replica, step, lacksClusterId ? { ...config, clusterId } : config);
  const memberIds = config.members.map(({ id }) => id);
  if (isJoining) emit(step, { type: 'clusterFounded', members: memberIds });
  expediteHeartbeat(replica, step.now);
}

function verifyConfig(
  replica: Replica,
  step: StepContext,
  config: Config,
  sender: Sender,
): boolean {
  const rejection = checkConfig(replica, config, sender);
  if (rejection === undefined) return true;
  if (rejection === 'unrelated') emitThrottled(replica, step, { type: 'configUnrelated' });
  // Even an untrusted configuration shows that a cluster exists, so do not bootstrap another.
  if (replica.config === undefined) waitToBeAdded(replica, step, sender.id);
  return false;
}

/** Persists and activates a configuration. All quorums use its voters from now on. */
export function installConfig(replica: Replica, step: StepContext, config: Config): void {
  dropReplacedPeers(replica, config);
  replica.config = config;
  step.effects.push({ type: 'persistConfig', config });
  syncPeers(replica);
  dropNonMemberFacts(replica, config);
  const { source } = replica.pulling.stream ?? {};
  if (source !== undefined && !replica.peers.has(source)) dropSource(replica, step, 'removed');
}

/**
 * Drops the state of peers whose data directory changed. Their incarnations and pull IDs start
 * over.
 */
function dropReplacedPeers(replica: Replica, nextConfig: Config): void {
  for (const { id, directoryId } of replica.config?.members ?? []) {
    if (findMember(nextConfig, id)?.directoryId === directoryId) continue;
    replica.peers.delete(id);
    replica.pullers.delete(id);
    replica.earlyPullers.delete(id);
  }
}

function dropNonMemberFacts(replica: Replica, config: Config): void {
  for (const { fact } of replica.facts.values()) {
    if (isFromMemberOrJoiner(config, fact.owner, fact)) continue;
    replica.facts.delete(fact.owner);
  }
}
