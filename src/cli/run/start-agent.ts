import { setTimeout as wait } from 'node:timers/promises';
import type { ClusterClient } from '../../client/cluster-client.ts';
import { createClusterClient } from '../../client/create-client.ts';
import { assert } from '../../common/assert.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { LoadSampler } from '../../common/platform/system-load.ts';
import type { Workloads } from '../../config/cluster-configuration.ts';
import type { LoadedConfiguration } from '../../config/load-configuration.ts';
import { Agent } from '../../orchestrator/agent/agent.ts';
import { ClusterAgentBackend } from '../../orchestrator/daemon/cluster-backend.ts';
import { Predecessor } from '../../orchestrator/daemon/handover.ts';
import { LiveAllowList } from '../../orchestrator/daemon/live-allow-list.ts';
import { moveFencedInstances } from '../../orchestrator/daemon/move-fenced-instances.ts';
import {
  createDrivers,
  DriverMonitor,
  getEnabledDrivers,
  hasDeployment,
} from '../../orchestrator/daemon/select-drivers.ts';
import { type ServiceProxy, startProxy } from '../../orchestrator/daemon/start-proxy.ts';
import { startVolumes } from '../../orchestrator/daemon/start-volumes.ts';
import {
  loadAgentState,
  monotonicNowMs,
  replacePreviousAgent,
} from '../../orchestrator/daemon/state-files.ts';
import { Discovery } from '../../orchestrator/discovery/discovery.ts';
import { withUnitFiles } from '../../orchestrator/drivers/unit-files.ts';
import { ExecServer } from '../../orchestrator/exec/exec-server.ts';
import { InstanceLogs } from '../../orchestrator/logs/instance-logs.ts';
import type { Driver } from '../../orchestrator/spec/driver.ts';
import { WatchdogLauncher } from '../../orchestrator/watchdog/start-watchdog.ts';
import { runOperation } from '../support/run-operation.ts';
import { openDeploymentGateway } from './deployment-gateway.ts';

const logCleanupIntervalMs = 60 * 60 * 1000;
const surplusPollMs = 100;
const queryTimeoutMs = 10_000;
/** A new agent takes the traffic over after this time, even if it is not ready. */
const takeOverTimeoutMs = 30_000;
const takeOverPollMs = 50;
/** With the time that the agent then needs to stop its instances, this fits the systemd unit's 60 s. */
const vacateTimeoutMs = 20_000;

export type RunningAgent = Awaited<ReturnType<typeof startAgent>>;

/** Starts an agent, which takes the instances and the traffic over from the last one. */
export async function startAgent(
  node: string,
  configuration: LoadedConfiguration,
  directory: string,
) {
  const { allow } = requireWorkloads(configuration);
  const { lock, predecessor } = await takeOverDirectory(directory);
  const components = await startComponents(node, configuration, directory, predecessor);
  const { agent, proxy, client, backend, watchdog, allowList, driverMonitor } = components;
  return {
    agent,
    proxy,
    listDriverProblems: () => driverMonitor.listProblems(allow),
    setAllowList(edited: Workloads['allow']): void {
      allowList.replace(edited);
      driverMonitor.probeAll();
    },
    /** Moves the instances that a planned stop of the server would interrupt. */
    async vacate(): Promise<void> {
      if (!agent.hasFencedInstances) return;
      const problem = await moveFencedInstances(client, node, vacateTimeoutMs);
      if (problem !== undefined) process.stderr.write(`${problem}\n`);
    },
    /** Tells the cluster that the instances are still served. */
    reportStandBy: () => backend.submit({ op: 'services.standBy', node }),
    /** Leaves everything but the traffic to the next agent. Returns the listening sockets. */
    async release(): Promise<ReturnType<ServiceProxy['release']>> {
      await components.takenOver;
      components.stopManaging();
      watchdog.release();
      if (!(await agent.release(wait))) throw new Error('an instance is still starting');
      const listeners = proxy.release();
      lock.release();
      return listeners;
    },
    /** Call it after `Agent.standBy`. */
    async close(): Promise<void> {
      components.stopManaging();
      agent.stop();
      if (!agent.isBusy) watchdog.close();
      await proxy.close();
      client.close();
    },
  };
}

async function startComponents(
  node: string,
  configuration: LoadedConfiguration,
  directory: string,
  predecessor: Predecessor | undefined,
) {
  const workloads = requireWorkloads(configuration);
  let hasTakenOver = predecessor === undefined;
  const loadSampler = new LoadSampler(process.env['LOAD_LEVEL_FILE']);
  const { client, credentials } = connectAsServer(node, configuration);
  const logs = new InstanceLogs(directory);
  const deploymentExists = (deployment: string) => hasDeployment(client, deployment);
  const driverContext = { cluster: configuration.clusterName, node, folder: directory };
  const discovery = new Discovery(driverContext, credentials, workloads.allow);
  const watchdog = new WatchdogLauncher(driverContext, workloads.drivers);
  const backend: ClusterAgentBackend = new ClusterAgentBackend(client, node, () => ({
    ...loadSampler.load,
    ...proxy.status(),
    labels: Object.entries(workloads.labels).map(([label, value]) => ({ label, value })),
    shownEpoch: agent.shownEpoch,
    drivers: agent.isOpen && hasTakenOver ? driverMonitor.names : [],
    driverNotes: driverMonitor.notes,
  }));
  const volumes = startVolumes(
    createDrivers(workloads, driverContext, deploymentExists, discovery),
    { owner: driverContext, workloads, client, credentials, backend },
  );
  // Submit as the caller, so that a command never gets the permissions of the agent's certificate.
  const exec = new ExecServer((token, request) => runOperation(client.withToken(token), request));
  const drivers = withInstanceRecords(volumes.drivers, { logs, watchdog, exec, directory });
  const driverMonitor = new DriverMonitor(drivers, () => getEnabledDrivers(workloads));
  const allowList = new LiveAllowList(workloads.allow, node, request => backend.submit(request));
  const proxy = await startProxy(node, configuration, {
    client,
    logs,
    credentials,
    discovery,
    directory,
    predecessor,
    serveVolume: (...exchange) => serveAfterSurplus(agent, volumes.serveVolume, exchange),
    serveExec: (socket, token) => exec.serve(socket, token),
    isLocalInstance: address => agent.addresses.includes(address),
  });
  const agent: Agent = new Agent({
    backend,
    drivers,
    keepsAll: workloads.fence === 'keep',
    now: monotonicNowMs,
    after: schedule,
    ...loadAgentState(directory),
  });
  await agent.start();
  const sweep = () => sweepLogs(client, logs, agent).catch(() => undefined);
  const sweepTimer = setInterval(sweep, logCleanupIntervalMs);
  const watch = wakeOnChanges(client, [proxy, agent, volumes]);
  const gateway = await openDeploymentGateway(node, client, configuration, credentials);
  const takenOver = takeOverTraffic(
    proxy,
    () => hasTakenOver || (agent.hasAdoptedAll && proxy.isReady()),
  ).then(() => {
    hasTakenOver = true;
  });
  const stopManaging = (): void => {
    for (const component of [gateway, allowList, exec, volumes, watch]) component?.close();
    for (const component of [driverMonitor, loadSampler]) component.stop();
    clearInterval(sweepTimer);
  };
  const parts = { agent, proxy, client, backend, watchdog, allowList, driverMonitor };
  return { ...parts, takenOver, stopManaging };
}

async function takeOverTraffic(proxy: ServiceProxy, isReady: () => boolean): Promise<void> {
  const deadlineMs = performance.now() + takeOverTimeoutMs;
  while (!isReady() && performance.now() < deadlineMs) await wait(takeOverPollMs);
  await proxy.takeOver();
}

async function takeOverDirectory(directory: string) {
  let predecessor: Predecessor | undefined;
  const lock = await replacePreviousAgent(directory, async () => {
    predecessor = await Predecessor.find(directory).catch(({ message }: Error): undefined => {
      process.stderr.write(
        `the previous agent cannot hand over, so its connections end: ${message}\n`,
      );
    });
    return predecessor !== undefined;
  });
  return { lock, predecessor };
}

const wakeOnChanges = (
  client: ClusterClient,
  components: readonly { wake(changes: number): void }[],
) =>
  client.watch({
    machine: 'services',
    filter: {},
    after: 0,
    onChanges: (_, changes) => {
      for (const component of components) component.wake(changes);
    },
    onEnd: () => undefined,
  });

type ServeVolume = ReturnType<typeof startVolumes>['serveVolume'];

/** Delays the copy of a volume, because a surplus instance may still be writing to it. */
async function serveAfterSurplus(
  agent: Agent,
  serve: ServeVolume,
  [request, response]: Parameters<ServeVolume>,
): Promise<void> {
  while (agent.hasSurplus() && !response.destroyed) await wait(surplusPollMs);
  await serve(request, response);
}

function requireWorkloads({ workloads }: LoadedConfiguration) {
  if (workloads !== undefined) return workloads;
  throw new StartupError('cannot run services: the configuration has no "workloads" section');
}

/** Calls `run` after the delay. Returns a function that cancels the call. */
function schedule(delayMs: number, run: () => void): () => void {
  const timer = setTimeout(run, delayMs);
  return () => clearTimeout(timer);
}

/**
 * Creates a cluster client that authenticates with the server's certificate. The agent's listeners
 * share the client's credential store, so that both use the same security mode.
 */
function connectAsServer(name: string, configuration: LoadedConfiguration) {
  const identity = { kind: 'server', name } as const;
  const client = createClusterClient(configuration, { connectsAtOnce: true, identity });
  const { credentials } = client;
  assert(credentials !== undefined, 'a client created from a configuration must have credentials');
  return { client, credentials };
}

/**
 * Cleans up the logs of service instances that no longer exist. It is called hourly, so a failed
 * cleanup needs no retry of its own.
 */
export async function sweepLogs(
  client: Pick<ClusterClient, 'query'>,
  logs: InstanceLogs,
  agent: Pick<Agent, 'instances'>,
): Promise<void> {
  const allNodesQuery = { node: undefined };
  const leaseReadOptions = { consistency: 'lease' } as const;
  const response = await client.query(
    'services.instances',
    allNodesQuery,
    leaseReadOptions,
    queryTimeoutMs,
  );
  // Also keep the logs of local instances that started after the query.
  logs.sweep(new Set([...response.answer.instances.map(({ id }) => id), ...agent.instances]));
}

/**
 * Wraps the drivers so that starting a service instance writes two records to disk: its spec, for
 * operators to inspect, and the deployment it belongs to, by which its logs are found. It also
 * starts the watchdog, and makes the instance available to `service exec`.
 */
const withInstanceRecords = <Name>(
  drivers: ReadonlyMap<Name, Driver>,
  {
    logs,
    watchdog,
    exec,
    directory,
  }: { logs: InstanceLogs; watchdog: WatchdogLauncher; exec: ExecServer; directory: string },
): ReadonlyMap<Name, Driver> =>
  new Map(
    Array.from(drivers, ([name, driver]) => [
      name,
      exec.wrapDriver(logs.wrapDriver(withUnitFiles(watchdog.wrapDriver(driver), directory))),
    ]),
  );
