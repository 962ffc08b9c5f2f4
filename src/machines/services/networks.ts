import { decodeUtf8 } from '../../common/codec/byte-string.ts';
import type { ValueOf } from '../../common/codec/codec.ts';
import {
  count,
  enumeration,
  fields,
  flag,
  list,
  optional,
  text,
} from '../../common/codec/codecs.ts';
import { query } from '../contract/machine.ts';
import { needs } from '../contract/permission.ts';
import { type Instance, instanceStates } from './instance.ts';
import { agentsCodec, listAgents } from './published-ports.ts';
import type { ServicesState } from './state.ts';
import { nodeNameCodec, serviceNameCodec, type Unit } from './unit.ts';

/* The query from which an agent learns which services its containers may reach by name. */

const nameCodec = text({ max: 253 });

const memberCodec = fields({
  service: serviceNameCodec,
  networks: list(
    fields({
      name: nameCodec,
      isInternal: flag,
      /** The engine's name for a network that exists independently of the deployment. */
      externalName: optional(text({ max: 1024 })),
      aliases: list(nameCodec),
    }),
  ),
});
/** A service, and the deployment-wide networks that it joins. */
export type NetworkMember = ValueOf<typeof memberCodec>;

const topologyCodec = fields({
  deployment: serviceNameCodec,
  members: list(memberCodec),
  /** The target of the volume move in progress, whose copies a rollback would discard. */
  movingTo: optional(nodeNameCodec),
  /** The instances that are assigned to a node and have not ended for good. */
  instances: list(
    fields({
      id: serviceNameCodec,
      epoch: count(),
      node: nodeNameCodec,
      state: enumeration(...instanceStates),
      services: list(serviceNameCodec),
    }),
  ),
});
export type Topology = ValueOf<typeof topologyCodec>;

/** Returns the topology of each container deployment that has an instance on the node. */
export const networksQuery = query({
  input: { node: nodeNameCodec },
  output: { topologies: list(topologyCodec), agents: agentsCodec, changes: count() },
  permission: needs.server,
  cost: ({ instances }: ServicesState) => instances.size,
  execute: (state: ServicesState, { node }) => {
    const instances = Array.from(state.instances.entries(), ([, entry]) => entry).filter(isPlaced);
    const names = instances.filter(entry => entry.node === node).map(entry => entry.deployment);
    const topologies = [...new Set(names)].flatMap(deployment => {
      const { plan, before } = state.deployments.get(deployment) ?? {};
      const members = (plan?.units ?? []).flatMap(({ unit }) => getMembers(unit));
      const hadMembers = before?.units.some(({ unit }) => getMembers(unit).length > 0) === true;
      if (members.length === 0 && !hadMembers) return [];
      const ownInstances = instances.filter(entry => entry.deployment === deployment);
      const movingTo = state.moves.get(deployment)?.to;
      return [{ deployment, members, movingTo, instances: ownInstances }];
    });
    return { topologies, agents: listAgents(state), changes: state.changes };
  },
});

const isPlaced = (instance: Instance): instance is Instance & { readonly node: string } =>
  instance.node !== undefined && instance.state !== 'stopped' && instance.state !== 'pending';

/** The network fields of a unit's specification, which the leader validated. */
type NetworkSpec = {
  readonly sharesNetworks?: boolean;
  readonly internalNetworks?: readonly string[];
  readonly externalNetworks?: Readonly<Record<string, string>>;
  readonly services: readonly {
    readonly name: string;
    readonly networks?: readonly string[];
    readonly aliases?: Readonly<Record<string, readonly string[]>>;
  }[];
};

/** Agents poll the query, and a specification can be large, so each is parsed once. */
const memberCache = new WeakMap<Unit, readonly NetworkMember[]>();

function getMembers(unit: Unit): readonly NetworkMember[] {
  if (unit.driver !== 'docker') return [];
  const members = memberCache.get(unit) ?? parseMembers(unit);
  memberCache.set(unit, members);
  return members;
}

function parseMembers({ content }: Unit): readonly NetworkMember[] {
  // Deployments from before specifications were validated need not be JSON.
  if (!content.includes('"sharesNetworks"')) return [];
  const spec = JSON.parse(decodeUtf8(content)) as NetworkSpec;
  if (spec.sharesNetworks !== true) return [];
  return spec.services.map(({ name: service, networks = [], aliases = {} }) => ({
    service,
    networks: networks.map(name => ({
      name,
      isInternal: spec.internalNetworks?.includes(name) === true,
      externalName: new Map(Object.entries(spec.externalNetworks ?? {})).get(name),
      aliases: new Map(Object.entries(aliases)).get(name) ?? [],
    })),
  }));
}
