import { abortProblem } from '../../api/abort-problem.ts';
import { formatAddress } from '../../common/addresses.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { toEventMessage } from '../../common/events/messages.ts';
import { describeInstanceState } from '../../common/service-states.ts';
import { describeVolume } from '../../machines/services/volumes/volume.ts';
import { toDecisionEvent } from '../../server/services/service-events.ts';
import type { ClientOptions } from '../support/access.ts';
import { formatRow, printResult } from '../support/print.ts';
import { byUser, fetchDeployment, fetchInstances, fetchNodes } from './requests.ts';
import type {
  DecisionBody,
  DeploymentDetails,
  ListedInstance,
  NodeState,
} from './service-types.ts';
import { formatUpdate } from './update-lines.ts';
import { type WaitOptions, waitIfRequested } from './wait.ts';
import { withServices } from './with-services.ts';

function toInstanceColumns({ id, service, node, state, message }: ListedInstance): string[] {
  const [summary] = message.split(/\r?\n/);
  return [
    service,
    id,
    node ?? '-',
    describeInstanceState({ state, message }),
    ...(summary ? [summary] : []),
  ];
}

export const listServices = (options: ClientOptions): Promise<void> =>
  withServices(options, async api => {
    for (const instance of await fetchInstances(api))
      printResult(
        options,
        instance,
        formatRow(instance.deployment, ...toInstanceColumns(instance)),
      );
  });

/** `gossip-raft service show`: prints the instances, ports, volumes and recent decisions. */
export const showService = (name: string, options: ClientOptions): Promise<void> =>
  withServices(options, async api => {
    const body = await fetchDeployment(api, name);
    if (body === undefined) throw new StartupError(`there is no deployment "${name}"`);
    const instances = await fetchInstances(api, name);
    printResult(options, body, [
      formatRow(`${name}, by ${body.by} at ${body.changed_at}`),
      ...formatUpdate(name, body.update),
      ...instances.flatMap(formatInstance),
      ...body.services.flatMap(formatImage),
      ...body.published.map(({ host, port, service, message }) =>
        formatRow(service, formatAddress({ host, port }), message),
      ),
      ...body.volumes.map(formatVolume),
      ...(body.move ? [formatRow(`moving volumes to ${body.move.to}`, body.move.phase)] : []),
      ...body.decisions.toReversed().map(formatDecision),
    ]);
  });

function formatInstance(instance: ListedInstance): readonly string[] {
  const addresses = instance.addresses.map(({ port, address }) => `${port} at ${address}`);
  const output = instance.message.split('\n').slice(1);
  return [
    formatRow(...toInstanceColumns(instance), ...addresses),
    ...output.map(line => `  ${line}`),
  ];
}

const formatImage = ({ name, image }: DeploymentDetails['services'][number]): readonly string[] =>
  image ? [formatRow(name, `image ${image.name}`, image.digest ?? image.id ?? 'not pinned')] : [];

function formatVolume(volume: DeploymentDetails['volumes'][number]): string {
  const { kind, name, services, replica, node, message } = volume;
  // Only the owner of an image's volume mounts it.
  const description = describeVolume({ kind, name, owner: services[0] ?? '' });
  const suffix = replica ? ` (replica ${replica})` : '';
  return formatRow(services.join(','), `${description}${suffix}`, `on ${node}`, message);
}

function formatDecision({ at, service, from, to, why, scores }: DecisionBody): string {
  const event = toDecisionEvent({
    unit: service,
    from: from ?? undefined,
    to: to ?? undefined,
    why,
    scores: scores.map(entry => ({ ...entry, score: entry.score ?? undefined })),
  });
  return formatRow(at, toEventMessage(event).text);
}

export const scaleService = (
  { name, service, replicas }: { name: string; service: string; replicas: number },
  options: ClientOptions,
): Promise<void> =>
  withServices(options, async api => {
    const body = { services: { [service]: { replicas } } };
    await api.call('PATCH /v1/deployments/{name}', { params: { name }, query: byUser(), body });
    printResult(options, { name, service, replicas }, `${service}: ${replicas}`);
  });

export const moveService = (
  instance: string,
  to: string | undefined,
  options: ClientOptions & { readonly emptyVolumes?: boolean },
): Promise<void> =>
  withServices(options, async api => {
    const name = (await fetchInstances(api)).find(({ id }) => id === instance)?.deployment;
    if (name === undefined) throw abortProblem('instanceNotFound');
    const body = { instance, to, emptyVolumes: options.emptyVolumes };
    const call = { params: { name }, query: byUser(), body };
    const { warnings = [] } = await api.call('POST /v1/deployments/{name}/migrate', call);
    for (const warning of warnings) process.stderr.write(`warning: ${warning}\n`);
    printResult(options, { instance, to: to ?? null }, `moving ${instance}`);
  });

export const restartServices = (
  name: string,
  service: string | undefined,
  options: ClientOptions & WaitOptions & { readonly updateImages?: boolean },
): Promise<void> =>
  withServices(options, async api => {
    const body = { service, updateImages: options.updateImages };
    await api.call('POST /v1/deployments/{name}/restart', {
      params: { name },
      query: byUser(),
      body,
    });
    printResult(options, { name, service: service ?? null }, `restarting ${service ?? name}`);
    await waitIfRequested(api, { name, service }, options);
  });

export const rollBackServices = (
  name: string,
  options: ClientOptions & WaitOptions,
): Promise<void> =>
  withServices(options, async api => {
    await api.call('POST /v1/deployments/{name}/rollback', { params: { name }, query: byUser() });
    printResult(options, { name }, `rolling back ${name}`);
    await waitIfRequested(api, { name, isRollback: true }, options);
  });

export const listNodes = (options: ClientOptions): Promise<void> =>
  withServices(options, async api => {
    for (const { body, availability, drivers } of await fetchNodes(api, options)) {
      const load = `load ${body.level ?? '?'}`;
      const row = formatRow(body.name, availability, load, drivers.join(', ') || 'no drivers');
      printResult(options, body, row);
    }
  });

const nodeRoutes = {
  draining: 'POST /v1/nodes/{node}/drain',
  cordoned: 'POST /v1/nodes/{node}/cordon',
  open: 'POST /v1/nodes/{node}/uncordon',
} as const;

export const setNodeState = (
  node: string,
  state: NodeState,
  options: ClientOptions,
): Promise<void> =>
  withServices(options, async api => {
    await api.call(nodeRoutes[state], {
      params: { node },
      query: byUser(),
    });
    printResult(options, { node, state }, `${node} is ${state}`);
  });
