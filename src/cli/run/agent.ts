import { once } from 'node:events';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import type { ClusterClient } from '../../client/cluster-client.ts';
import { clientOf } from '../../client/create-client.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { LoadSampler } from '../../common/platform/system-load.ts';
import type { LoadedConfiguration } from '../../config/load-configuration.ts';
import { Agent } from '../../orchestrator/agent/agent.ts';
import { ClusterAgentDoor } from '../../orchestrator/daemon/cluster-backend.ts';
import {
  driversOf,
  hasDeployment,
  UsableDrivers,
  wantedDrivers,
} from '../../orchestrator/daemon/select-drivers.ts';
import { startReach } from '../../orchestrator/daemon/start-proxy.ts';
import { memoryIn, takeOver } from '../../orchestrator/daemon/state-files.ts';
import { keepingUnits } from '../../orchestrator/drivers/unit-files.ts';
import { InstanceOutputs } from '../../orchestrator/logs/instance-logs.ts';
import type { Driver } from '../../orchestrator/spec/driver.ts';
import { resolveOutputRoot } from '../../storage/fs/output-root.ts';
import { stopOnSignal } from '../support/stop-on-signal.ts';
import { openDeploymentGateway } from './deployment-gateway.ts';

const orphanPollMs = 500;
const helloEveryMs = 1000;
const sweepEveryMs = 60 * 60 * 1000;
const answerMaxMs = 10_000;
const nanosecondsPerMs = 1e6;
/** Machine-wide monotonic time in milliseconds, which stays comparable across agent restarts. */
const now = (): number => Number(process.hrtime.bigint()) / nanosecondsPerMs;

/**
 * `gossip-raft agent NAME`: runs the services of one server. The server spawns this command and
 * sends its configuration over IPC.
 */
export async function runAgent(name: string): Promise<void> {
  if (process.send === undefined) {
    throw new StartupError(
      'the agent cannot be run directly; start its server with: gossip-raft server NAME',
    );
  }
  // Register this before any await, so that an early exit of the server is not missed.
  let hasServer = true;
  process.once('disconnect', () => {
    hasServer = false;
  });
  const [configuration] = (await once(process, 'message')) as [LoadedConfiguration];
  const folder = join(resolveOutputRoot(configuration.dataRoot, name), 'services', name);
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  const starting = startAgent(name, configuration, folder);
  stopOnSignal(async () => (await starting).close(), { outlivesParent: true });
  const { agent } = await starting;
  const greet = (): void => {
    if (hasServer) process.send?.('heartbeat', undefined, undefined, () => undefined);
  };
  greet();
  setInterval(greet, helloEveryMs).unref();
  // An orphaned agent keeps its instances until the lease expires, because a restarted server may
  // bring a new agent that adopts them.
  setInterval(() => {
    if (!hasServer && !agent.isBusy && agent.isOverdue) process.exit(0);
  }, orphanPollMs).unref();
}

async function startAgent(node: string, configuration: LoadedConfiguration, folder: string) {
  const { workloads } = configuration;
  if (workloads === undefined) {
    throw new StartupError('cannot run services: the configuration has no "workloads" section');
  }
  await takeOver(folder);
  const sampler = new LoadSampler(process.env['LOAD_LEVEL_FILE']);
  const client = clientOf(configuration, { connectsAtOnce: true });
  const outputs = new InstanceOutputs(folder);
  const isThere = (deployment: string) => hasDeployment(client, deployment);
  const home = { cluster: configuration.clusterName, node, folder };
  const drivers = telling(driversOf(workloads, home, isThere), outputs, folder);
  const usable = new UsableDrivers(drivers, wantedDrivers(workloads));
  const labels = Object.entries(workloads.labels).map(([label, value]) => ({ label, value }));
  const reach = await startReach(node, configuration, {
    ...{ client, outputs },
    isOurs: address => agent.addresses.includes(address),
  });
  const door = new ClusterAgentDoor(client, node, () => ({
    ...{ ...sampler.load, ...reach.standing(), labels },
    shownEpoch: agent.shownEpoch,
    drivers: agent.isOpen ? usable.names : [],
    driverNotes: usable.notes,
  }));
  const agent: Agent = new Agent({
    ...{ door, drivers, now },
    after: (delayMs, run) => {
      const timer = setTimeout(run, delayMs);
      return () => clearTimeout(timer);
    },
    ...memoryIn(folder),
  });
  await agent.start();
  const sweeping = setInterval(() => {
    sweepOutputs(client, outputs, agent).catch(() => undefined);
  }, sweepEveryMs);
  const watch = client.watch({
    machine: 'services',
    filter: {},
    after: 0,
    onChanges: (_, changes) => {
      reach.wake(changes);
      agent.wake();
    },
    onEnd: () => undefined,
  });
  const gateway = await openDeploymentGateway(node, client, configuration);
  const close = async (): Promise<void> => {
    gateway?.close();
    await agent.close(ms => wait(ms));
    watch.close();
    reach.close();
    clearInterval(sweeping);
    usable.stop();
    sampler.stop();
    client.close();
  };
  return { agent, close };
}

/** Cleans up the logs of instances that no longer exist. Runs hourly, which retries a failure. */
export async function sweepOutputs(
  client: Pick<ClusterClient, 'query'>,
  outputs: InstanceOutputs,
  agent: Pick<Agent, 'instances'>,
): Promise<void> {
  const all = { node: undefined };
  const byLease = { consistency: 'lease' } as const;
  const known = await client.query('services.instances', all, byLease, answerMaxMs);
  // Also keep the logs of local instances that started after the query.
  outputs.sweep(new Set([...known.answer.instances.map(({ id }) => id), ...agent.instances]));
}

/** Wraps the drivers so that they record on disk each unit they run and the owner of each log. */
const telling = <Name>(
  drivers: ReadonlyMap<Name, Driver>,
  outputs: InstanceOutputs,
  folder: string,
): ReadonlyMap<Name, Driver> =>
  new Map(
    Array.from(drivers, ([name, driver]) => [name, outputs.noting(keepingUnits(driver, folder))]),
  );
