import { readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import type { Instance } from '../../../machines/services/instance.ts';
import { isGroupAlive, readRecords } from '../../../orchestrator/drivers/process/process-record.ts';
import { print } from '../../support/print.ts';
import { createReportDirectory } from './evaluate.ts';
import { sendAtRate } from './load.ts';
import { type PhaseRow, type ResourceRow, type Rollout, writeRollouts } from './rollout-report.ts';
import { TrialServers } from './trial-servers.ts';

const serverCount = 3;
const timeoutMs = 60_000;
const pollMs = 200;
/**
 * Time to wait for the servers to flush their measurements to disk, which they do twice a second.
 */
const flushWaitMs = 1500;
const leaseRead = { consistency: 'lease' } as const;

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
  const rollouts: Rollout[] = [];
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

type RolloutOptions = Pick<Rollout, 'rate' | 'gatewayCount' | 'requests'>;

async function runRollout(
  options: RolloutOptions,
  folder: string,
  signal: AbortSignal,
): Promise<Rollout> {
  const trialDirectory = join(folder, `servers-${options.gatewayCount}-${options.rate}`);
  const data = join(trialDirectory, 'data');
  const servers = await TrialServers.start({
    folder: trialDirectory,
    count: serverCount,
    environment: { TIME: '1', LOG_PATH: `${data}/decisions/` },
    settings: { workloads: { allow: { commands: ['sleep'] } } },
    hasHttp: true,
  });
  try {
    await waitForAgents(servers);
    const accepted: string[] = [];
    const latenciesMs: number[] = [];
    const startedAt = performance.now();
    const nowMs = (): number => performance.now() - startedAt;
    const gateways = servers.httpPorts.slice(0, options.gatewayCount);
    const submit = async (number: number, plannedMs: number): Promise<void> => {
      const name = `service-${number}`;
      const isAccepted = await deployAt(gateways[number % gateways.length] ?? 0, name);
      if (isAccepted) accepted.push(name);
      latenciesMs.push(nowMs() - plannedMs);
    };
    await sendAtRate(options.requests, options.rate, submit, nowMs, signal);
    const instances = await waitForHealthy(servers, accepted, signal);
    await wait(flushWaitMs);
    return {
      ...{ ...options, latenciesMs: latenciesMs.sort((a, b) => a - b), accepted: accepted.length },
      ...countOutcomes(accepted, instances, listRunningInstances(data)),
      phases: readRows(data, 'times').map(toPhaseRow),
      resources: readRows(data, 'resources').map(toResourceRow),
    };
  } finally {
    await servers.stop();
    rmSync(data, { recursive: true, force: true });
  }
}

/** Deploys one service through the gateway on `port`. Returns whether it was accepted. */
async function deployAt(port: number, name: string): Promise<boolean> {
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

async function until(isDone: () => Promise<boolean>, signal?: AbortSignal): Promise<void> {
  const endsAt = performance.now() + timeoutMs;
  while (performance.now() < endsAt && signal?.aborted !== true) {
    if (await isDone().catch(() => false)) return;
    await wait(pollMs);
  }
}

const waitForAgents = ({ client }: TrialServers): Promise<void> =>
  until(async () => {
    const { answer } = await client.query('services.nodes', {}, leaseRead, 5000);
    return answer.nodes.filter(({ standing }) => standing !== undefined).length === serverCount;
  });

/** Returns the instances once all accepted services are healthy, or after the timeout. */
async function waitForHealthy(
  { client }: TrialServers,
  accepted: readonly string[],
  signal: AbortSignal,
): Promise<readonly Instance[]> {
  let instances: readonly Instance[] = [];
  await until(async () => {
    const allNodesQuery = { node: undefined };
    instances = (await client.query('services.instances', allNodesQuery, leaseRead, 5000)).answer
      .instances;
    return instances.filter(({ state }) => state === 'healthy').length >= accepted.length;
  }, signal);
  return instances;
}

/** Lists the instances that have a live process, independently of the replicated state. */
const listRunningInstances = (data: string): readonly string[] =>
  readdirSync(join(data, 'services')).flatMap(server =>
    readRecords(join(data, 'services', server))
      .filter(isGroupAlive)
      .map(({ instance }) => instance),
  );

function countOutcomes(
  accepted: readonly string[],
  instances: readonly Instance[],
  running: readonly string[],
): Pick<Rollout, 'placed' | 'lost' | 'doubled'> {
  const deploymentById = new Map(instances.map(({ id, deployment }) => [id, deployment]));
  const runningDeployments = running.map(id => deploymentById.get(id) ?? id);
  const servedNames = new Set(runningDeployments);
  return {
    placed: accepted.filter(name => servedNames.has(name)).length,
    lost: accepted.filter(name => !servedNames.has(name)).length,
    doubled: runningDeployments.length - servedNames.size,
  };
}

type Row = readonly string[];

/** Reads the CSV rows of all servers and prefixes each row with the server name. */
const readRows = (data: string, folder: string): readonly Row[] =>
  readdirSync(join(data, folder)).flatMap(file =>
    readFileSync(join(data, folder, file), 'utf8')
      .trimEnd()
      .split('\n')
      .slice(1)
      .map(line => [file.replace('.csv', ''), ...line.split(',')]),
  );

const toPhaseRow = ([server = '', request = '', , phase = '', time]: Row): PhaseRow => ({
  ...{ server, request, phase, microseconds: Number(time) },
});

const toResourceRow = ([server = '', at = '', cpu, memory]: Row): ResourceRow => ({
  ...{ server, at, cpu: Number(cpu), memory: Number(memory) },
});
