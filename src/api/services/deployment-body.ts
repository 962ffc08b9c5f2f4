import { decodeUtf8 } from '../../common/codec/byte-string.ts';
import type { ServiceState } from '../../common/service-states.ts';
import type { QueryResult } from '../../machines/runtime/registry.ts';
import type { Instance } from '../../machines/services/instance.ts';
import type { ServiceNode } from '../../machines/services/node.ts';
import type { Policy } from '../../machines/services/state.ts';
import type { ImageBody } from './image-body.ts';
import type { Origin } from './origin.ts';
import type { UpdateBody } from './update-body.ts';
import type { toVolumesBody } from './volume-body.ts';

type Deployment = NonNullable<QueryResult<'services.get'>['found']>;
type Decision = QueryResult<'services.decisions'>['decisions'][number];

const formatDate = (ms: number): string => new Date(ms).toISOString();

export const toInstanceBody = (instance: Instance) => ({
  id: instance.id,
  node: instance.node ?? null,
  state: instance.state,
  epoch: instance.epoch,
  replaces: instance.replaces ?? null,
  restarts: Math.max(0, instance.starts - 1),
  addresses: instance.addresses,
  message: decodeUtf8(instance.message),
  changed_at: formatDate(instance.changedAtMs),
});

/** `service` is the first service of the instance's unit, which is also the unit's name. */
export const toListedInstance = (instance: Instance) => ({
  deployment: instance.deployment,
  service: instance.unit,
  ...toInstanceBody(instance),
});

export const toDeploymentBody = (
  { name, plan, before, by, changedAtMs }: Deployment,
  instances: readonly Instance[],
) => ({
  name,
  // Services that must run on the same node form a `unit` and share its instances.
  services: plan.units.flatMap(({ version, unit: { name: unit, replicas, services } }) =>
    services.map(service => ({
      name: service,
      replicas,
      version,
      instances: instances
        .filter(instance => instance.unit === unit)
        .map(instance => ({ ...toInstanceBody(instance), outdated: instance.version !== version })),
    })),
  ),
  can_roll_back: before !== undefined,
  by,
  changed_at: formatDate(changedAtMs),
});

/** Lists a deployment's published ports and the nodes currently listening on each. */
export const toPublishedPorts = ({ plan }: Deployment, nodes: readonly ServiceNode[]) =>
  plan.units
    .flatMap(({ unit }) => unit.publishes)
    .map(({ host, port, service, target, protocol }) => {
      const listeningNodes = nodes.filter(
        ({ isLost, standing }) => !isLost && standing?.listensOn.includes(port),
      );
      const message =
        listeningNodes.length > 0
          ? ''
          : 'no node is listening on this port; it may be in use, or reserved by the system';
      return {
        host,
        port,
        service,
        target,
        ...(protocol && { protocol }),
        nodes: listeningNodes.map(({ name }) => name),
        message,
      };
    });

/** Describes an instance that the plan stops without replacing it. */
export const toStoppedInstanceBody = ({ id, unit, node }: Instance) => ({
  service: unit,
  instance: id,
  node: node ?? null,
  why: 'the deployment no longer needs it',
});

export const toNodeBody = (
  { name, standing, ...node }: ServiceNode,
  instances: readonly Instance[],
  { fenceMs }: Pick<Policy, 'fenceMs'>,
) => ({
  name,
  /** Whether the node accepts new instances. */
  state:
    !node.isLost && standing === undefined ? ('without services' as const) : getAvailability(node),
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
  lease_until: node.isLost ? null : formatDate(node.heardAtMs + fenceMs),
  instances: instances.filter(instance => instance.node === name).map(({ id }) => id),
});

/** Like a node's `state`, but also shows the cordon or drain of a server without services. */
export function getAvailability(node: Omit<ServiceNode, 'name' | 'standing'>) {
  if (node.isLost) return 'lost' as const;
  if (node.isDraining) return 'draining' as const;
  return node.isCordoned ? ('cordoned' as const) : ('open' as const);
}

export const toDecisionBody = ({ number, atMs, term, ...decision }: Decision) => ({
  number,
  at: formatDate(atMs),
  term,
  deployment: decision.deployment,
  service: decision.unit,
  instance: decision.instance,
  from: decision.from ?? null,
  to: decision.to ?? null,
  why: decision.why,
  scores: decision.scores.map(({ node, score = null, why }) => ({ node, score, why })),
});

/** An item of `GET /v1/deployments`. */
export type DeploymentSummaryBody = Omit<ReturnType<typeof toDeploymentBody>, 'services'> & {
  readonly services: readonly string[];
  readonly state: ServiceState;
};

/** The response of `GET /v1/deployments/{name}`. */
export type DeploymentDetailsBody = Omit<ReturnType<typeof toDeploymentBody>, 'services'> &
  ReturnType<typeof toVolumesBody> & {
    readonly services: (ReturnType<typeof toDeploymentBody>['services'][number] & {
      readonly image: ImageBody | null;
    })[];
    readonly origin: Origin | null;
    readonly published: ReturnType<typeof toPublishedPorts>;
    readonly update: UpdateBody | null;
    readonly decisions: readonly ReturnType<typeof toDecisionBody>[];
  };
