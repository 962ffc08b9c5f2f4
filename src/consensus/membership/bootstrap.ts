import type { Replica } from '../state/replica.ts';
import { emit, type StepContext } from '../state/step-context.ts';
import type { DirectoryId, Fact, NodeId } from '../state/types.ts';
import { adoptConfig } from './configuration.ts';
import { bootstrapConfigId, chooseBootstrapServer } from './join.ts';

/**
 * Bootstraps the cluster once every listed server reports that it is in no cluster, has the same
 * server list and accepts this server as the bootstrap server. A majority is not enough: servers
 * added to the configuration file of a running cluster could then bootstrap a second one.
 */
export function tryBootstrap(replica: Replica, step: StepContext): void {
  const clusterExists =
    replica.config !== undefined ||
    replica.newcomer.isMismatchReported ||
    replica.newcomer.isWaitingReported ||
    replica.departure.state === 'done';
  if (replica.role !== 'fresh' || clusterExists) return;
  const { identity } = replica;
  const listedIds = identity.listedServers.map(({ id }) => id);
  const bootstrapServer = chooseBootstrapServer(identity.listedServers);
  if (bootstrapServer === undefined || !listedIds.includes(identity.id)) return;
  acceptBootstrapServer(replica, bootstrapServer);
  reportMissingServers(replica, step);
  if (bootstrapServer !== identity.id) return;

  const members = identity.listedServers.map(({ id, address, staysNonVoter }) => ({
    id,
    address,
    hasMoved: false,
    directoryId: getReadyDirectoryId(replica, id),
    isVoter: staysNonVoter !== true,
    isLeaving: false,
    ...(staysNonVoter === true && { staysNonVoter }),
  }));
  if (members.some(({ directoryId }) => directoryId === undefined)) return;
  adoptConfig(replica, step, {
    clusterId: identity.proposedClusterId,
    id: bootstrapConfigId,
    members,
  });
  // A new cluster has no leader to wait for, so campaign immediately.
  replica.election.deadline = step.now;
}

function acceptBootstrapServer(replica: Replica, bootstrapServer: NodeId): void {
  const { identity } = replica;
  const fact = replica.facts.get(bootstrapServer)?.fact;
  const isWaitingToJoin = fact !== undefined && fact.role === 'fresh';
  const bootstrapDirectoryId =
    bootstrapServer === identity.id
      ? identity.directoryId
      : isWaitingToJoin
        ? fact.directoryId
        : undefined;
  if (bootstrapDirectoryId === undefined || bootstrapDirectoryId === replica.newcomer.sponsor)
    return;
  replica.newcomer.sponsor = bootstrapDirectoryId;
}

function getReadyDirectoryId(replica: Replica, id: NodeId): DirectoryId | undefined {
  const { identity } = replica;
  if (id === identity.id) return identity.directoryId;
  const fact: Fact | undefined = replica.facts.get(id)?.fact;
  const isReadyToBootstrap =
    fact !== undefined &&
    fact.role === 'fresh' &&
    fact.sponsor === identity.directoryId &&
    fact.membersHash === identity.membersHash;
  return isReadyToBootstrap ? fact.directoryId : undefined;
}

function reportMissingServers(replica: Replica, step: StepContext): void {
  const { identity } = replica;
  const missingIds = identity.listedServers
    .map(({ id }) => id)
    .filter(id => id !== identity.id && !replica.facts.has(id));
  const missingList = missingIds.join(' ');
  if (missingList === replica.newcomer.reportedMissing) return;
  replica.newcomer.reportedMissing = missingList;
  if (missingIds.length > 0) emit(step, { type: 'waitingForServers', missing: missingIds });
}
