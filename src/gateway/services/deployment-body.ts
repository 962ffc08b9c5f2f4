import { textOf } from '../../common/codec/byte-string.ts';
import type { QueryAnswer } from '../../machines/runtime/registry.ts';
import type { Instance } from '../../machines/services/instance.ts';
import type { ServiceNode } from '../../machines/services/node.ts';
import type { Policy } from '../../machines/services/state.ts';

type Deployment = NonNullable<QueryAnswer<'services.get'>['found']>;
type Decision = QueryAnswer<'services.decisions'>['decisions'][number];

const dateOf = (ms: number): string => new Date(ms).toISOString();

const instanceBody = (one: Instance) => ({
  id: one.id,
  node: one.node ?? null,
  state: one.state,
  epoch: one.epoch,
  replaces: one.replaces ?? null,
  restarts: Math.max(0, one.starts - 1),
  addresses: one.addresses,
  message: textOf(one.message),
  changed_at: dateOf(one.changedAtMs),
});

export const deploymentBody = (
  { name, plan, before, by, changedAtMs }: Deployment,
  instances: readonly Instance[],
) => ({
  name,
  // Services in the same unit share their instances.
  services: plan.units.flatMap(({ unit: { name: unit, replicas, services } }) =>
    services.map(service => ({
      ...{ name: service, replicas },
      instances: instances.filter(one => one.unit === unit).map(instanceBody),
    })),
  ),
  can_roll_back: before !== undefined,
  by,
  changed_at: dateOf(changedAtMs),
});

/** Lists a deployment's published ports and the nodes currently listening on each. */
export const publishedBody = ({ plan }: Deployment, nodes: readonly ServiceNode[]) =>
  plan.units
    .flatMap(({ unit }) => unit.publishes)
    .map(({ host, port, service, target }) => {
      const listening = nodes.filter(
        ({ isLost, standing }) => !isLost && standing?.listensOn.includes(port),
      );
      const message =
        listening.length > 0 ? '' : 'no node is listening on this port; it may be in use';
      return {
        ...{ host, port, service, target },
        nodes: listening.map(({ name }) => name),
        message,
      };
    });

/** Describes an instance that the plan stops without replacing it. */
export const endBody = ({ id, unit, node }: Instance) => ({
  ...{ service: unit, instance: id, node: node ?? null, why: 'the deployment no longer needs it' },
});

export const nodeBody = (
  { name, standing, ...node }: ServiceNode,
  instances: readonly Instance[],
  { fenceMs }: Pick<Policy, 'fenceMs'>,
) => ({
  name,
  /** Whether the node accepts new instances. */
  state: stateOf({ standing, ...node }),
  level: standing?.level ?? null,
  cpu: (standing?.cpuMille ?? 0) / 1000,
  memory: (standing?.memoryMille ?? 0) / 1000,
  drivers: Object.fromEntries(
    (standing?.driverNotes ?? []).map(({ driver, note }) => [
      driver,
      { usable: standing?.drivers.includes(driver) === true, note },
    ]),
  ),
  labels: Object.fromEntries((standing?.labels ?? []).map(({ label, value }) => [label, value])),
  /** The node must stop its services at this time unless its lease is renewed. */
  lease_until: node.isLost ? null : dateOf(node.heardAtMs + fenceMs),
  instances: instances.filter(one => one.node === name).map(({ id }) => id),
});

function stateOf(node: Omit<ServiceNode, 'name'>): string {
  if (node.isLost) return 'lost';
  if (node.standing === undefined) return 'without services';
  if (node.isDraining) return 'draining';
  return node.isCordoned ? 'cordoned' : 'open';
}

export const decisionBody = ({ number, atMs, term, ...what }: Decision) => ({
  number,
  at: dateOf(atMs),
  term,
  deployment: what.deployment,
  service: what.unit,
  instance: what.instance,
  from: what.from ?? null,
  to: what.to ?? null,
  why: what.why,
  scores: what.scores.map(({ node, score = null, why }) => ({ node, score, why })),
});
