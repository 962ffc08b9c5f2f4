import { readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import type { Instance } from '../../../machines/services/instance.ts';
import { hasGroup, recordsIn } from '../../../orchestrator/drivers/process/process-record.ts';
import { print } from '../../support/print.ts';
import { newFolder } from './evaluate.ts';
import { sendAtRate } from './load.ts';
import { type PhaseRow, type ResourceRow, type Rollout, writeRollouts } from './rollout-report.ts';
import { TrialServers } from './trial-servers.ts';

const serverCount = 3;
const patienceMs = 60_000;
const pollMs = 200;
/** Servers write their measurements twice a second. */
const lastRowsMs = 1500;
const byLease = { consistency: 'lease' } as const;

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
  const folder = newFolder(results);
  const stopping = new AbortController();
  const interrupt = (): void => stopping.abort();
  process.once('SIGINT', interrupt);
  process.once('SIGTERM', interrupt);
  const { signal } = stopping;
  const rollouts: Rollout[] = [];
  try {
    for (const gatewayCount of gateways) {
      for (const rate of rates) {
        if (signal.aborted) break;
        const rollout = await runRollout({ rate, gatewayCount, requests }, folder, signal);
        const { placed, lost, doubled } = rollout;
        const where = `rate ${rate}/s, gateways ${gatewayCount}`;
        print(`${where}: ${placed} placed, ${lost} lost, ${doubled} duplicated`);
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

type Wish = Pick<Rollout, 'rate' | 'gatewayCount' | 'requests'>;

async function runRollout(wish: Wish, folder: string, signal: AbortSignal): Promise<Rollout> {
  const place = join(folder, `servers-${wish.gatewayCount}-${wish.rate}`);
  const data = join(place, 'data');
  const servers = await TrialServers.start({
    folder: place,
    count: serverCount,
    environment: { TIME: '1', LOG_PATH: `${data}/decisions/` },
    settings: { workloads: { allow: { commands: ['sleep'] } } },
    hasDoors: true,
  });
  try {
    await allRunServices(servers);
    const accepted: string[] = [];
    const answeredMs: number[] = [];
    const startedAt = performance.now();
    const nowMs = (): number => performance.now() - startedAt;
    const gateways = servers.doors.slice(0, wish.gatewayCount);
    const submit = async (number: number, plannedMs: number): Promise<void> => {
      const name = `service-${number}`;
      const isAccepted = await deployAt(gateways[number % gateways.length] ?? 0, name);
      if (isAccepted) accepted.push(name);
      answeredMs.push(nowMs() - plannedMs);
    };
    await sendAtRate(wish.requests, wish.rate, submit, nowMs, signal);
    const instances = await settled(servers, accepted, signal);
    await wait(lastRowsMs);
    return {
      ...{ ...wish, answeredMs: answeredMs.sort((a, b) => a - b), accepted: accepted.length },
      ...countsOf(accepted, instances, runningIn(data)),
      phases: rowsIn(data, 'times').map(phaseOf),
      resources: rowsIn(data, 'resources').map(resourceOf),
    };
  } finally {
    await servers.stop();
    rmSync(data, { recursive: true, force: true });
  }
}

/** Deploys one service through the gateway on `port`. Returns whether it was accepted. */
async function deployAt(port: number, name: string): Promise<boolean> {
  const services = { [name]: { command: ['sleep', '3600'], stop_grace_period: '1s' } };
  const answer = await fetch(`http://127.0.0.1:${port}/v1/deployments`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ name, ServiceType: 'Process', services }),
    signal: AbortSignal.timeout(patienceMs),
  }).catch(() => undefined);
  await answer?.text().catch(() => undefined);
  return answer?.ok === true;
}

async function until(isDone: () => Promise<boolean>, signal?: AbortSignal): Promise<void> {
  const endsAt = performance.now() + patienceMs;
  while (performance.now() < endsAt && signal?.aborted !== true) {
    if (await isDone().catch(() => false)) return;
    await wait(pollMs);
  }
}

const allRunServices = ({ client }: TrialServers): Promise<void> =>
  until(async () => {
    const { answer } = await client.query('services.nodes', {}, byLease, 5000);
    return answer.nodes.filter(({ standing }) => standing !== undefined).length === serverCount;
  });

/** Returns the instances once all accepted services are healthy, or after the timeout. */
async function settled(
  { client }: TrialServers,
  accepted: readonly string[],
  signal: AbortSignal,
): Promise<readonly Instance[]> {
  let instances: readonly Instance[] = [];
  await until(async () => {
    const all = { node: undefined };
    instances = (await client.query('services.instances', all, byLease, 5000)).answer.instances;
    return instances.filter(({ state }) => state === 'healthy').length >= accepted.length;
  }, signal);
  return instances;
}

/** Lists the instances that have a live process, independently of the replicated state. */
const runningIn = (data: string): readonly string[] =>
  readdirSync(join(data, 'services')).flatMap(server =>
    recordsIn(join(data, 'services', server))
      .filter(hasGroup)
      .map(({ instance }) => instance),
  );

function countsOf(
  accepted: readonly string[],
  instances: readonly Instance[],
  running: readonly string[],
): Pick<Rollout, 'placed' | 'lost' | 'doubled'> {
  const deploymentOf = new Map(instances.map(({ id, deployment }) => [id, deployment]));
  const served = running.map(id => deploymentOf.get(id) ?? id);
  const isServed = new Set(served);
  return {
    placed: accepted.filter(name => isServed.has(name)).length,
    lost: accepted.filter(name => !isServed.has(name)).length,
    doubled: served.length - isServed.size,
  };
}

type Row = readonly string[];

/** Reads the CSV rows of all servers and prefixes each row with the server name. */
const rowsIn = (data: string, folder: string): readonly Row[] =>
  readdirSync(join(data, folder)).flatMap(file =>
    readFileSync(join(data, folder, file), 'utf8')
      .trimEnd()
      .split('\n')
      .slice(1)
      .map(line => [file.replace('.csv', ''), ...line.split(',')]),
  );

const phaseOf = ([server = '', request = '', , phase = '', time]: Row): PhaseRow => ({
  ...{ server, request, phase, microseconds: Number(time) },
});

const resourceOf = ([server = '', at = '', cpu, memory]: Row): ResourceRow => ({
  ...{ server, at, cpu: Number(cpu), memory: Number(memory) },
});
