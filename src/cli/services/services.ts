import { userInfo } from 'node:os';
import { pipeline } from 'node:stream/promises';
import { toPublishedPorts } from '../../api/services/deployment-body.ts';
import { formatAddress } from '../../common/addresses.ts';
import { decodeUtf8 } from '../../common/codec/byte-string.ts';
import { isAccessError } from '../../common/errors/cluster-error.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { toEventMessage } from '../../common/events/messages.ts';
import type { Instance } from '../../machines/services/instance.ts';
import { readLogs } from '../../orchestrator/proxy/log-client.ts';
import { toDecisionEvent } from '../../server/services/service-events.ts';
import { print, printRow } from '../support/print.ts';
import { runOperation } from '../support/run-operation.ts';
import { commandTimeoutMs, withClient } from '../support/with-client.ts';

type ConfigOptions = { readonly config: string };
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

export const listServices = (options: ConfigOptions): Promise<void> =>
  withClient(options, async client => {
    const allNodesQuery = { node: undefined };
    const { answer } = await client.query(
      'services.instances',
      allNodesQuery,
      leaseReadOptions,
      commandTimeoutMs,
    );
    for (const instance of answer.instances)
      printRow(instance.deployment, ...toInstanceColumns(instance));
  });

type LogOptions = ConfigOptions & {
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
    // The reader may close the pipe early, as in `service logs shop | head`.
    await pipeline(text, process.stdout, { end: false }).catch(error => {
      if (isAccessError(error)) throw error;
    });
  });

/** Number of recent placement decisions that `service show` prints. */
const shownDecisionsMax = 20;

/** `gossip-raft service show`: prints the instances, their failure output and recent decisions. */
export const showService = (name: string, options: ConfigOptions): Promise<void> =>
  withClient(options, async client => {
    const { answer } = await client.query(
      'services.get',
      { name },
      leaseReadOptions,
      commandTimeoutMs,
    );
    if (answer.found === undefined) throw new StartupError(`there is no deployment "${name}"`);
    printRow(`${name}, by ${answer.found.by} at ${formatDate(answer.found.changedAtMs)}`);
    for (const instance of answer.instances) {
      const addresses = instance.addresses.map(({ port, address }) => `${port} at ${address}`);
      printRow(...toInstanceColumns(instance), ...addresses);
      for (const line of decodeUtf8(instance.message).split('\n').slice(1)) print(`  ${line}`);
    }
    const { nodes } = (await client.query('services.nodes', {}, leaseReadOptions, commandTimeoutMs))
      .answer;
    for (const { host, port, service, message } of toPublishedPorts(answer.found, nodes)) {
      printRow(service, formatAddress({ host, port }), message);
    }
    const query = { deployment: name, instance: undefined, limit: shownDecisionsMax };
    const history = await client.query(
      'services.decisions',
      query,
      leaseReadOptions,
      commandTimeoutMs,
    );
    for (const decision of history.answer.decisions.toReversed()) {
      printRow(formatDate(decision.atMs), toEventMessage(toDecisionEvent(decision)).text);
    }
  });

const formatDate = (ms: number): string => new Date(ms).toISOString();

export const scaleService = (
  { name, service, replicas }: { name: string; service: string; replicas: number },
  options: ConfigOptions,
): Promise<void> =>
  withClient(options, async client => {
    await runOperation(client, {
      op: 'services.scale',
      name,
      service,
      replicas,
      by: getUserName(),
    });
    print(`${service}: ${replicas}`);
  });

export const moveService = (
  instance: string,
  to: string | undefined,
  options: ConfigOptions,
): Promise<void> =>
  withClient(options, async client => {
    await runOperation(client, {
      op: 'services.move',
      deployment: undefined,
      instance,
      to,
      by: getUserName(),
    });
    print(`moving ${instance}`);
  });

export const restartServices = (
  name: string,
  service: string | undefined,
  options: ConfigOptions,
): Promise<void> =>
  withClient(options, async client => {
    await runOperation(client, { op: 'services.restart', name, service, by: getUserName() });
    print(`restarting ${service ?? name}`);
  });

export const removeServices = (name: string, options: ConfigOptions): Promise<void> =>
  withClient(options, async client => {
    const { wasThere } = await runOperation(client, {
      op: 'services.remove',
      name,
      by: getUserName(),
    });
    if (!wasThere) throw new StartupError(`there is no deployment "${name}"`);
    print(`removing ${name}`);
  });

export const listNodes = (options: ConfigOptions): Promise<void> =>
  withClient(options, async client => {
    const { answer } = await client.query('services.nodes', {}, leaseReadOptions, commandTimeoutMs);
    for (const { name, standing, isLost, isCordoned, isDraining } of answer.nodes) {
      const availability = isDraining ? 'draining' : isCordoned ? 'cordoned' : 'open';
      const drivers = standing?.drivers.join(', ') || 'no drivers';
      printRow(name, isLost ? 'lost' : availability, `load ${standing?.level ?? '?'}`, drivers);
    }
  });

export const setNodeState = (
  node: string,
  as: 'open' | 'cordoned' | 'draining',
  options: ConfigOptions,
): Promise<void> =>
  withClient(options, async client => {
    await runOperation(client, { op: 'services.mark', node, as, by: getUserName() });
    print(`${node} is ${as}`);
  });
