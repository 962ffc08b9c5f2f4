import { userInfo } from 'node:os';
import { createInterface } from 'node:readline';
import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import {
  toDecisionBody,
  toDeploymentBody,
  toInstanceBody,
  toNodeBody,
  toPublishedPorts,
} from '../../api/services/deployment-body.ts';
import { readVolumes, toVolumesBody } from '../../api/services/volume-body.ts';
import type { ClusterClient } from '../../client/cluster-client.ts';
import { formatAddress } from '../../common/addresses.ts';
import { decodeUtf8 } from '../../common/codec/byte-string.ts';
import { isAccessError } from '../../common/errors/cluster-error.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { toEventMessage } from '../../common/events/messages.ts';
import type { Instance } from '../../machines/services/instance.ts';
import type { ServiceNode } from '../../machines/services/node.ts';
import type { Policy } from '../../machines/services/state.ts';
import { describeVolume, type Volume } from '../../machines/services/volumes/volume.ts';
import { readLogs } from '../../orchestrator/proxy/log-client.ts';
import { toDecisionEvent } from '../../server/services/service-events.ts';
import type { ClientOptions } from '../support/access.ts';
import { formatRow, printResult } from '../support/print.ts';
import { runOperation } from '../support/run-operation.ts';
import { commandTimeoutMs, withClient } from '../support/with-client.ts';

const leaseReadOptions = { consistency: 'lease' } as const;

/** Returns the user name that is recorded as the author of a change. */
export function getUserName(): string {
  try {
    return userInfo().username;
  } catch {
    // In containers a user often has no name.
    return `uid ${process.getuid?.()}`;
  }
}

function toInstanceColumns({ id, unit, node, state, message }: Instance): string[] {
  const [summary] = decodeUtf8(message).split(/\r?\n/);
  return [unit, id, node ?? '-', state, ...(summary ? [summary] : [])];
}

export const listServices = (options: ClientOptions): Promise<void> =>
  withClient(options, async client => {
    const allNodesQuery = { node: undefined };
    const { answer } = await client.query(
      'services.instances',
      allNodesQuery,
      leaseReadOptions,
      commandTimeoutMs,
    );
    for (const instance of answer.instances) {
      const { deployment, unit: service } = instance;
      const row = formatRow(deployment, ...toInstanceColumns(instance));
      printResult(options, { deployment, service, ...toInstanceBody(instance) }, row);
    }
  });

type LogOptions = ClientOptions & {
  readonly instance?: string;
  readonly follow?: boolean;
  readonly tail: number;
};

/** `gossip-raft service logs DEPLOYMENT`: prints the instance logs from all servers. */
export const showLogs = (
  deployment: string,
  service: string | undefined,
  { instance, follow: follows = false, tail, ...options }: LogOptions,
): Promise<void> =>
  withClient(options, async client => {
    const logSelector = { deployment, service, instance, tail, follows };
    const { text, count, failures: unreachable } = await readLogs(client, logSelector);
    if (unreachable.length > 0) {
      process.stderr.write(`logs may be incomplete: no response from ${unreachable.join(', ')}\n`);
    }
    if (count === 0) throw new StartupError(`no logs found for deployment "${deployment}"`);
    if (options.json === true || process.stdout.isTTY) {
      for await (const line of createInterface({ input: Readable.from(text) }))
        printResult(options, { line }, line);
      return;
    }
    // The reader may close the pipe early, as in `service logs shop | head`.
    await pipeline(text, process.stdout, { end: false }).catch(error => {
      if (isAccessError(error)) throw error;
    });
  });

/** Number of recent placement decisions that `service show` prints. */
const shownDecisionsMax = 20;

/** `gossip-raft service show`: prints the instances, ports, volumes and recent decisions. */
export const showService = (name: string, options: ClientOptions): Promise<void> =>
  withClient(options, async client => {
    const historyQuery = { deployment: name, instance: undefined, limit: shownDecisionsMax };
    const [deployment, nodes, history, volumes] = await Promise.all([
      client.query('services.get', { name }, leaseReadOptions, commandTimeoutMs),
      client.query('services.nodes', {}, leaseReadOptions, commandTimeoutMs),
      client.query('services.decisions', historyQuery, leaseReadOptions, commandTimeoutMs),
      readVolumes(client, name, leaseReadOptions, commandTimeoutMs),
    ]);
    const { found, instances } = deployment.answer;
    if (found === undefined) throw new StartupError(`there is no deployment "${name}"`);
    const { decisions } = history.answer;
    const published = toPublishedPorts(found, nodes.answer.nodes);
    const body = { ...toDeploymentBody(found, instances), published, ...toVolumesBody(volumes) };
    printResult(options, { ...body, decisions: decisions.map(toDecisionBody) }, [
      formatRow(`${name}, by ${found.by} at ${formatDate(found.changedAtMs)}`),
      ...instances.flatMap(formatInstance),
      ...published.map(({ host, port, service, message }) =>
        formatRow(service, formatAddress({ host, port }), message),
      ),
      ...volumes.volumes.map(formatVolume),
      ...volumes.moves.map(({ to, phase }) => formatRow(`moving volumes to ${to}`, phase)),
      ...decisions
        .toReversed()
        .map(decision =>
          formatRow(formatDate(decision.atMs), toEventMessage(toDecisionEvent(decision)).text),
        ),
    ]);
  });

function formatInstance(instance: Instance): readonly string[] {
  const addresses = instance.addresses.map(({ port, address }) => `${port} at ${address}`);
  const output = decodeUtf8(instance.message).split('\n').slice(1);
  return [
    formatRow(...toInstanceColumns(instance), ...addresses),
    ...output.map(line => `  ${line}`),
  ];
}

function formatVolume(volume: Volume): string {
  const { services, replica, node, message } = volume;
  const name = `${describeVolume(volume)}${replica === 0 ? '' : ` (replica ${replica})`}`;
  return formatRow(services.join(','), name, `on ${node}`, message);
}

const formatDate = (ms: number): string => new Date(ms).toISOString();

export const scaleService = (
  { name, service, replicas }: { name: string; service: string; replicas: number },
  options: ClientOptions,
): Promise<void> =>
  withClient(options, async client => {
    await runOperation(client, {
      op: 'services.scale',
      name,
      service,
      replicas,
      by: getUserName(),
    });
    printResult(options, { name, service, replicas }, `${service}: ${replicas}`);
  });

export const moveService = (
  instance: string,
  to: string | undefined,
  options: ClientOptions & { readonly emptyVolumes?: boolean },
): Promise<void> =>
  withClient(options, async client => {
    await runOperation(client, {
      op: options.emptyVolumes === true ? 'services.moveEmpty' : 'services.move',
      deployment: undefined,
      instance,
      to,
      by: getUserName(),
    });
    printResult(options, { instance, to: to ?? null }, `moving ${instance}`);
  });

export const restartServices = (
  name: string,
  service: string | undefined,
  options: ClientOptions,
): Promise<void> =>
  withClient(options, async client => {
    await runOperation(client, { op: 'services.restart', name, service, by: getUserName() });
    printResult(options, { name, service: service ?? null }, `restarting ${service ?? name}`);
  });

export const removeServices = (name: string, options: ClientOptions): Promise<void> =>
  withClient(options, async client => {
    const { wasThere } = await runOperation(client, {
      op: 'services.remove',
      name,
      by: getUserName(),
    });
    if (!wasThere) throw new StartupError(`there is no deployment "${name}"`);
    printResult(options, { name }, `removing ${name}`);
  });

/** Returns the instances for `node list --json`. Undefined without that option or the permission. */
export async function readListedInstances(
  client: Pick<ClusterClient, 'query'>,
  { json }: Pick<ClientOptions, 'json'>,
): Promise<readonly Instance[] | undefined> {
  if (json !== true) return undefined;
  try {
    const { answer } = await client.query(
      'services.instances',
      { node: undefined },
      leaseReadOptions,
      commandTimeoutMs,
    );
    return answer.instances;
  } catch (error) {
    // The monitor role may list nodes, but not instances.
    if (isAccessError(error)) return undefined;
    throw error;
  }
}

/** `instances` is null in the result if they are unknown. */
const toListedNode = (
  node: ServiceNode,
  instances: readonly Instance[] | undefined,
  policy: Policy,
) => ({
  ...toNodeBody(node, instances ?? [], policy),
  ...(instances === undefined && { instances: null }),
});

export const listNodes = (options: ClientOptions): Promise<void> =>
  withClient(options, async client => {
    const [{ answer }, instances] = await Promise.all([
      client.query('services.nodes', {}, leaseReadOptions, commandTimeoutMs),
      readListedInstances(client, options),
    ]);
    for (const node of answer.nodes) {
      const { name, standing: status, isLost, isCordoned, isDraining } = node;
      const availability = isDraining ? 'draining' : isCordoned ? 'cordoned' : 'open';
      const drivers = status?.drivers.join(', ') || 'no drivers';
      const row = formatRow(
        name,
        isLost ? 'lost' : availability,
        `load ${status?.level ?? '?'}`,
        drivers,
      );
      printResult(options, toListedNode(node, instances, answer.policy), row);
    }
  });

export const setNodeState = (
  node: string,
  as: 'open' | 'cordoned' | 'draining',
  options: ClientOptions,
): Promise<void> =>
  withClient(options, async client => {
    await runOperation(client, { op: 'services.mark', node, as, by: getUserName() });
    printResult(options, { node, state: as }, `${node} is ${as}`);
  });
