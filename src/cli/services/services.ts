import { userInfo } from 'node:os';
import { parse } from 'node:path';
import { pipeline } from 'node:stream/promises';
import type { ClusterClient } from '../../client/cluster-client.ts';
import { formatAddress } from '../../common/addresses.ts';
import { textOf } from '../../common/codec/byte-string.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { sentenceFor } from '../../common/events/messages.ts';
import { publishedBody } from '../../gateway/services/deployment-body.ts';
import { writtenDeployment } from '../../gateway/services/parse-deployment.ts';
import { holdBallot, placedServices, whereText } from '../../gateway/services/placed-services.ts';
import { planDeployment } from '../../gateway/services/plan-deployment.ts';
import type { QueryFields } from '../../machines/runtime/registry.ts';
import type { Instance } from '../../machines/services/instance.ts';
import { readLogs } from '../../orchestrator/proxy/log-client.ts';
import { decisionEvent } from '../../server/services/service-events.ts';
import { done } from '../support/one-operation.ts';
import { print, printRow } from '../support/print.ts';
import { readBytes } from '../support/read-text.ts';
import { commandTimeoutMs, withClient } from '../support/with-client.ts';

type Options = { readonly config: string };
type Wanted = QueryFields<'services.plan'>;
const byLease = { consistency: 'lease' } as const;

/** Returns the user name that is recorded as the author of a change. */
function by(): string {
  try {
    return userInfo().username;
  } catch {
    // In containers a user often has no name.
    return `uid ${process.getuid?.()}`;
  }
}

function instanceColumns({ id, unit, node, state, message }: Instance): string[] {
  const [summary] = textOf(message).split(/\r?\n/);
  return [unit, id, node ?? '-', state, ...(summary ? [summary] : [])];
}

type DeployOptions = Options & { readonly plan?: boolean; readonly name?: string };

/** `gossip-raft deploy FILE`: deploys the file and prints the placement. `--plan` is a dry run. */
export async function deploy(file: string, options: DeployOptions): Promise<void> {
  const text = readBytes(file);
  const nameOf = (): string => options.name ?? parse(file).name;
  await withClient(options, async (client, { workloads }) => {
    const sender = { client, workloads, nameOf, by: by() };
    const { wanted, warnings } = writtenDeployment(text, sender);
    for (const warning of warnings) process.stderr.write(`${warning}\n`);
    await holdBallot(client, workloads, commandTimeoutMs);
    if (options.plan === true) await printPlan(client, wanted);
    else await deployNow(client, wanted);
  });
}

async function printPlan(client: ClusterClient, wanted: Wanted): Promise<void> {
  const planned = await planDeployment(client, wanted, commandTimeoutMs);
  for (const { unit, from = '-', to = 'nowhere', why, scores } of planned.decisions) {
    const each = scores.map(one => `${one.node} ${one.score ?? one.why}`).join(', ');
    printRow(unit, `${from} -> ${to}`, why, `(${each})`);
  }
  for (const { unit, node = '-' } of planned.ends) printRow(unit, `${node} -> ends`);
  if (!planned.isWhole) print('(further changes omitted)');
  if (!planned.isChanged) print('nothing would change');
}

async function deployNow(client: ClusterClient, wanted: Wanted): Promise<void> {
  const { placed, isChanged } = await done(client, { op: 'services.deploy', ...wanted });
  for (const one of placedServices(wanted.units, placed)) {
    printRow(one.service, one.instance, whereText(one));
  }
  if (!isChanged) print('nothing has changed');
}

export const listServices = (options: Options): Promise<void> =>
  withClient(options, async client => {
    const all = { node: undefined };
    const { answer } = await client.query('services.instances', all, byLease, commandTimeoutMs);
    for (const one of answer.instances) printRow(one.deployment, ...instanceColumns(one));
  });

type LogOptions = Options & {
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
    const choice = { deployment, service, instance, tail, follows };
    const { text, count, silent } = await readLogs(client, choice);
    if (silent.length > 0) {
      process.stderr.write(`logs may be incomplete: no response from ${silent.join(', ')}\n`);
    }
    if (count === 0) throw new StartupError(`no logs found for deployment "${deployment}"`);
    // The reader may close the pipe early, as in `service logs shop | head`.
    await pipeline(text, process.stdout, { end: false }).catch(() => undefined);
  });

/** Number of recent placement decisions that `service show` prints. */
const decisionsShown = 20;

/** `gossip-raft service show`: prints the instances, their failure output and recent decisions. */
export const showService = (name: string, options: Options): Promise<void> =>
  withClient(options, async client => {
    const { answer } = await client.query('services.get', { name }, byLease, commandTimeoutMs);
    if (answer.found === undefined) throw new StartupError(`there is no deployment "${name}"`);
    printRow(`${name}, by ${answer.found.by} at ${dateOf(answer.found.changedAtMs)}`);
    for (const one of answer.instances) {
      const addresses = one.addresses.map(({ port, address }) => `${port} at ${address}`);
      printRow(...instanceColumns(one), ...addresses);
      for (const line of textOf(one.message).split('\n').slice(1)) print(`  ${line}`);
    }
    const { nodes } = (await client.query('services.nodes', {}, byLease, commandTimeoutMs)).answer;
    for (const { host, port, service, message } of publishedBody(answer.found, nodes)) {
      printRow(service, formatAddress({ host, port }), message);
    }
    const asked = { deployment: name, instance: undefined, limit: decisionsShown };
    const known = await client.query('services.decisions', asked, byLease, commandTimeoutMs);
    for (const decision of known.answer.decisions.toReversed()) {
      printRow(dateOf(decision.atMs), sentenceFor(decisionEvent(decision)).text);
    }
  });

const dateOf = (ms: number): string => new Date(ms).toISOString();

export const scaleService = (
  { name, service, replicas }: { name: string; service: string; replicas: number },
  options: Options,
): Promise<void> =>
  withClient(options, async client => {
    await done(client, { op: 'services.scale', name, service, replicas, by: by() });
    print(`${service}: ${replicas}`);
  });

export const moveService = (
  instance: string,
  to: string | undefined,
  options: Options,
): Promise<void> =>
  withClient(options, async client => {
    await done(client, { op: 'services.move', deployment: undefined, instance, to, by: by() });
    print(`moving ${instance}`);
  });

export const restartServices = (
  name: string,
  service: string | undefined,
  options: Options,
): Promise<void> =>
  withClient(options, async client => {
    await done(client, { op: 'services.restart', name, service, by: by() });
    print(`restarting ${service ?? name}`);
  });

export const removeServices = (name: string, options: Options): Promise<void> =>
  withClient(options, async client => {
    const { wasThere } = await done(client, { op: 'services.remove', name, by: by() });
    if (!wasThere) throw new StartupError(`there is no deployment "${name}"`);
    print(`removing ${name}`);
  });

export const listNodes = (options: Options): Promise<void> =>
  withClient(options, async client => {
    const { answer } = await client.query('services.nodes', {}, byLease, commandTimeoutMs);
    for (const { name, standing, isLost, isCordoned, isDraining } of answer.nodes) {
      const closed = isDraining ? 'draining' : isCordoned ? 'cordoned' : 'open';
      const drivers = standing?.drivers.join(', ') || 'no drivers';
      printRow(name, isLost ? 'lost' : closed, `load ${standing?.level ?? '?'}`, drivers);
    }
  });

export const markNode = (
  node: string,
  as: 'open' | 'cordoned' | 'draining',
  options: Options,
): Promise<void> =>
  withClient(options, async client => {
    await done(client, { op: 'services.mark', node, as, by: by() });
    print(`${node} is ${as}`);
  });
