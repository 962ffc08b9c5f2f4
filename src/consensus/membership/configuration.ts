import { becomeFollower, observeTerm } from '../election/roles.ts';
import { isToBeHeard } from '../gossip/gossip.ts';
import { dropSource } from '../replication/sync-source.ts';
import { compareConfigIds } from '../state/position.ts';
import { memberOf } from '../state/quorum.ts';
import { followMembers, type Replica } from '../state/replica.ts';
import { type Turn, tell } from '../state/step-context.ts';
import { tellRarely } from '../state/throttle-event.ts';
import { restartElectionTimer } from '../state/time.ts';
import type { Config } from '../state/types.ts';
import { mayJoin, waitToBeAdded } from './join.ts';
import { endDeparture } from './removal.ts';
import { objectionTo, type Sender } from './validate-config.ts';

/** Adopts a newer configuration if it passes the checks in validate-config.ts. */
export function adoptConfig(
  replica: Replica,
  turn: Turn,
  config: Config,
  sender: Sender = replica.identity,
): void {
  const { config: own } = replica;
  if (own !== undefined && compareConfigIds(config.id, own.id) <= 0) return;
  if (!isBelieved(replica, turn, config, sender)) return;
  if (own === undefined && !mayJoin(replica, turn, config, sender.id)) return;

  // Rule 3: in an older term, we could elect a leader with voters that its rivals no longer count.
  observeTerm(replica, turn, config.id.term);
  // End any campaign: its votes were cast under the old configuration, whose quorum may differ.
  const isCandidacy = replica.role === 'candidate' || replica.role === 'preCandidate';
  // A configuration of the current term proves that the term already has a leader.
  const isLed = config.id.term === replica.term;
  if (isCandidacy) becomeFollower(replica, turn, isLed ? 'anotherLeader' : 'newerConfig');
  const isNew = replica.role === 'fresh';
  if (isNew) {
    endDeparture(replica, turn);
    replica.role = 'follower';
    restartElectionTimer(replica, turn.now);
  }
  // Keep our cluster ID if the sender does not have one yet.
  const clusterId = own?.clusterId;
  const isNameless = config.clusterId === undefined && clusterId !== undefined;
  installConfig(replica, turn, isNameless ? { ...config, clusterId } : config);
  const members = config.members.map(({ id }) => id);
  if (isNew) tell(turn, { type: 'clusterFounded', members });
  replica.heartbeatDeadline = turn.now;
}

function isBelieved(replica: Replica, turn: Turn, config: Config, sender: Sender): boolean {
  const objection = objectionTo(replica, config, sender);
  if (objection === undefined) return true;
  if (objection === 'unrelated') tellRarely(replica, turn, { type: 'configUnrelated' });
  // Even an untrusted configuration shows that a cluster exists, so do not bootstrap another.
  if (replica.config === undefined) waitToBeAdded(replica, turn, sender.id);
  return false;
}

/** Persists and activates a configuration. All quorums use its voters from now on. */
export function installConfig(replica: Replica, turn: Turn, config: Config): void {
  forgetReplaced(replica, config);
  replica.config = config;
  turn.effects.push({ type: 'persistConfig', config });
  followMembers(replica);
  forgetForeignFacts(replica, config);
  const { source } = replica.pulling.stream ?? {};
  if (source !== undefined && !replica.peers.has(source)) dropSource(replica, turn, 'removed');
}

/**
 * Drops the state of peers whose data directory changed. Their incarnations and pull IDs start
 * over.
 */
function forgetReplaced(replica: Replica, next: Config): void {
  for (const { id, directoryId } of replica.config?.members ?? []) {
    if (memberOf(next, id)?.directoryId === directoryId) continue;
    replica.peers.delete(id);
    replica.pullers.delete(id);
    replica.earlyPullers.delete(id);
  }
}

function forgetForeignFacts(replica: Replica, config: Config): void {
  for (const { fact } of replica.facts.values()) {
    if (isToBeHeard(config, fact.owner, fact)) continue;
    replica.facts.delete(fact.owner);
  }
}
