import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { rmSync } from '../../../common/platform/held-files.ts';
import { leaseReadOptions } from '../../../common/read-options.ts';
import type { Instance } from '../../../machines/services/instance.ts';
import { isGroupAlive, readRecords } from '../../../orchestrator/drivers/process/process-record.ts';
import { print } from '../../support/print.ts';
import { createReportDirectory } from './evaluate.ts';
import { sendAtRate } from './load.ts';
import {
  type DeploymentTrial,
  type PhaseRow,
  type ResourceRow,
  writeRollouts,
} from './rollout-report.ts';
import { TrialServers } from './trial-servers.ts';

const serverCount = 3;
const timeoutMs = 60_000;
const pollIntervalMs = 200;
/**
 * Time to wait for the servers to flush their measurements to disk, which they do twice a second.
 */
const flushWaitMs = 1500;

export type OrchestrationOptions = {
  /** Rates to test, in requests per second. */
  readonly rates: readonly number[];
  /** Gateway counts to test. Requests are distributed round-robin. */
  readonly gateways: readonly number[];
  readonly requests: number;
  readonly results: string;
};

/** Runs a deployment trial on a fresh cluster for each combination of rate and gateway count. */
export async function evaluateOrchestration(options: OrchestrationOptions): Promise<void> {
  const { rates, gateways, requests, results } = options;
  const folder = createReportDirectory(results);
  const controller = new AbortController();
  const interrupt = (): void => controller.abort();
  process.once('SIGINT', interrupt);
  process.once('SIGTERM', interrupt);
  const { signal } = controller;
  const rollouts: DeploymentTrial[] = [];
  try {
    for (const gatewayCount of gateways) {
      for (const rate of rates) {
        if (signal.aborted) break;
        const rollout = await runRollout({ rate, gatewayCount, requests }, folder, signal);
        const { placed, lost, doubled } = rollout;
        const label = `rate ${rate}/s, gateways ${gatewayCount}`;
        print(`${label}: ${placed} placed, ${lost} lost, ${doubled} duplicated`);
        rollouts.push(rollout);
      }
    }
  } finally {
    // Write a partial report even after an interrupt or a failure.
    await writeRollouts(folder, rollouts);
  }
  print(join(folder, 'summary.md'));
  if (rollouts.some(({ lost, doubled }) => lost + doubled > 0)) process.exitCode = 1;
  process.off('SIGINT', interrupt);
  process.off('SIGTERM', interrupt);
}

type RolloutOptions = Pick<DeploymentTrial, 'rate' | 'gatewayCount' | 'requests'>;

async function runRollout(
  options: RolloutOptions,
  folder: string,
  signal: AbortSignal,
): Promise<DeploymentTrial> {
  const trialDirectory = join(folder, `servers-${options.gatewayCount}-${options.rate}`);
  const dataDirectory = join(trialDirectory, 'data');
  const servers = await TrialServers.start({
    folder: trialDirectory,
    count: serverCount,
    environment: { GOSSIP_RAFT_TIME: '1', GOSSIP_RAFT_LOG_PATH: `${dataDirectory}/decisions/` },
    settings: { workloads: { allow: { commands: ['sleep'] } } },
    hasHttp: true,
  });
  try {
    await waitForAgents(servers);
    const acceptedNames: string[] = [];
    const latenciesMs: number[] = [];
    const startedAt = performance.now();
    const nowMs = (): number => performance.now() - startedAt;
    const gateways = servers.httpPorts.slice(0, options.gatewayCount);
    const submit = async (number: number, plannedMs: number): Promise<void> => {
      const name = `service-${number}`;
      const isAccepted = await deployViaGateway(gateways[number % gateways.length] ?? 0, name);
      if (isAccepted) acceptedNames.push(name);
      latenciesMs.push(nowMs() - plannedMs);
    };
    await sendAtRate(options.requests, options.rate, submit, nowMs, signal);
    const instances = await waitForHealthy(servers, acceptedNames, signal);
    await wait(flushWaitMs);
    return {
      ...options,
      latenciesMs: latenciesMs.sort((a, b) => a - b),
      accepted: acceptedNames.length,
      ...countOutcomes(acceptedNames, instances, listRunningInstances(dataDirectory)),
      phases: readRows(dataDirectory, 'times').map(toPhaseRow),
      resources: readRows(dataDirectory, 'resources').map(toResourceRow),
    };
  } finally {
    await servers.stop();
    rmSync(dataDirectory, { recursive: true, force: true });
  }
}

/** Deploys one service through the gateway on `port`. Returns whether it was accepted. */
async function deployViaGateway(port: number, name: string): Promise<boolean> {
  const services = { [name]: { command: ['sleep', '3600'], stop_grace_period: '1s' } };
  const response = await fetch(`http://127.0.0.1:${port}/v1/deployments`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ name, ServiceType: 'Process', services }),
    signal: AbortSignal.timeout(timeoutMs),
  }).catch(() => undefined);
  await response?.text().catch(() => undefined);
  return response?.ok === true;
}

async function pollUntil(isDone: () => Promise<boolean>, signal?: AbortSignal): Promise<void> {
  const endsAtMs = performance.now() + timeoutMs;
  while (performance.now() < endsAtMs && signal?.aborted !== true) {
    if (await isDone().catch(() => false)) return;
    await wait(pollIntervalMs);
  }
}

const waitForAgents = ({ client }: TrialServers): Promise<void> =>
  pollUntil(async () => {
    const { answer } = await client.query('services.nodes', {}, leaseReadOptions, 5000);
    return answer.nodes.filter(({ standing }) => standing !== undefined).length === serverCount;
  });

/** Returns the instances once all accepted services are healthy, or after the timeout. */
async function waitForHealthy(
  { client }: TrialServers,
  acceptedNames: readonly string[],
  signal: AbortSignal,
): Promise<readonly Instance[]> {
  let instances: readonly Instance[] = [];
  await pollUntil(async () => {
    const allNodesQuery = { node: undefined };
    instances = (await client.query('services.instances', allNodesQuery, leaseReadOptions, 5000))
      .answer.instances;
    return instances.filter(({ state }) => state === 'healthy').length >= acceptedNames.length;
  }, signal);
  return instances;
}

/** Lists the instances that have a live process, independently of the replicated state. */
const listRunningInstances = (dataDirectory: string): readonly string[] =>
  readdirSync(join(dataDirectory, 'services')).flatMap(server =>
    readRecords(join(dataDirectory, 'services', server))
      .filter(isGroupAlive)
      .map(({ instance }) => instance),
  );

function countOutcomes(
  acceptedNames: readonly string[],
  instances: readonly Instance[],
  runningInstanceIds: readonly string[],
): Pick<DeploymentTrial, 'placed' | 'lost' | 'doubled'> {
  const deploymentById = new Map(instances.map(({ id, deployment }) => [id, deployment]));
  const runningDeployments = runningInstanceIds.map(id => deploymentById.get(id) ?? id);
  const runningNames = new Set(runningDeployments);
  return {
    placed: acceptedNames.filter(name => runningNames.has(name)).length,
    lost: acceptedNames.filter(name => !runningNames.has(name)).length,
    doubled: runningDeployments.length - runningNames.size,
  };
}

type CsvRow = readonly string[];

/** Reads the CSV rows of all servers and prefixes each row with the server name. */
const readRows = (dataDirectory: string, folder: string): readonly CsvRow[] =>
  readdirSync(join(dataDirectory, folder)).flatMap(file =>
    readFileSync(join(dataDirectory, folder, file), 'utf8')
      .trimEnd()
      .split('\n')
      .slice(1)
      .map(line => [file.replace('.csv', ''), ...line.split(',')]),
  );

const toPhaseRow = ([server = '', request = '', , phase = '', time]: CsvRow): PhaseRow => ({
  server,
  request,
  phase,
  microseconds: Number(time),
});

const toResourceRow = ([server = '', at = '', cpu, memory]: CsvRow): ResourceRow => ({
  server,
  at,
  cpu: Number(cpu),
  memory: Number(memory),
});
