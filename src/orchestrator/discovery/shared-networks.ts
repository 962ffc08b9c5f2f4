import type { NetworkMember, Topology } from '../../machines/services/networks.ts';
import {
  buildResourceName,
  type Labels,
  type ResourceOwner,
} from '../drivers/container/container-labels.ts';

/* Selects and labels the networks and relays that the instances of a deployment share. */

/** They lack the labels of instance resources, so that a driver's cleanup leaves them alone. */
export const discoveryLabels = {
  owner: 'gossip-raft.discovery',
  deployment: 'gossip-raft.discovery.deployment',
  service: 'gossip-raft.discovery.service',
  /** A hash of the settings with which a relay was created. */
  settings: 'gossip-raft.discovery.settings',
} as const;

export const buildDiscoveryLabels = (owner: ResourceOwner, deployment?: string): Labels => ({
  [discoveryLabels.owner]: buildResourceName(owner, owner.node),
  ...(deployment === undefined ? {} : { [discoveryLabels.deployment]: deployment }),
});

/** Returns the services that run on the node, and the services that they can reach by name. */
export function selectMembers(
  { members, instances }: Topology,
  node: string,
): Readonly<Record<'local' | 'reachable', readonly NetworkMember[]>> {
  const localServices = instances.flatMap(entry => (entry.node === node ? entry.services : []));
  const local = members.filter(({ service }) => localServices.includes(service));
  const reachable = members.filter(member =>
    local.some(other =>
      other === member ? hasExternalNetwork(member) : shareNetwork(member, other),
    ),
  );
  return { local, reachable };
}

/** On an external network, containers outside the deployment use the service's names too. */
const hasExternalNetwork = ({ networks }: NetworkMember): boolean =>
  networks.some(({ externalName }) => externalName !== undefined);

/** Leaves out the external networks that this server's allow list lacks. */
export const restrictNetworks = (topology: Topology, allowed: readonly string[]): Topology => ({
  ...topology,
  members: topology.members.map(({ service, networks }) => ({
    service,
    networks: networks.filter(
      ({ externalName }) => externalName === undefined || allowed.includes(externalName),
    ),
  })),
});

const shareNetwork = (first: NetworkMember, second: NetworkMember): boolean =>
  first.networks.some(({ name }) => second.networks.some(other => other.name === name));
