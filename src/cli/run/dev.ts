import { resolve } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { isDeepStrictEqual, styleText } from 'node:util';
import { type ClusterView, fetchClusterView } from '../../client/cluster/cluster-view.ts';
import { formatHealth } from '../../client/cluster/health.ts';
import { createGatewayListenError } from '../../common/errors/listen-errors.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { surviveHangUp } from '../../common/platform/signals.ts';
import { readServerSettings } from '../../config/environment.ts';
import { type LoadedConfiguration, loadConfiguration } from '../../config/load-configuration.ts';
import { describeOtherClaim } from '../../config/port-claims.ts';
import { SettingSources } from '../../config/setting-sources.ts';
import { watchConfiguration } from '../../config/watch-configuration.ts';
import type { FaultInjector } from '../../gateway/console/fault-injector.ts';
import {
  type GatewayOptions,
  type RunningGateway,
  runInternalGateway,
} from '../../gateway/run-gateway.ts';
import { EventLog, type LogFormat } from '../../logging/event-log.ts';
import { checkListenHost } from '../../security/listen-check.ts';
import { checkPort } from '../../transport/grpc/check-port.ts';
import { loadMachines } from '../machines/load-machines.ts';
import { prepareSecureConfiguration } from '../security/local-cluster.ts';
import { exitWithError } from '../support/fail.ts';
import { nextFreePort } from '../support/next-free-port.ts';
import { createIgnoredFolder } from '../support/project-folders.ts';
import { stopOnSignal } from '../support/stop-on-signal.ts';
import { checkListeners } from './check-listeners.ts';
import { ensureConfiguration } from './ensure-configuration.ts';
import { formatAccessFlags, formatFirstWrite } from './first-write.ts';
import { LocalFaults } from './local-faults.ts';
import { reconcileAsServer } from './local-membership.ts';
import { LocalServers } from './local-servers.ts';
import { findOtherCluster } from './other-cluster.ts';

const pollIntervalMs = 20;
const healthTimeoutMs = 2000;
/** Time without a leader after which a warning with the reason is logged. */
const noLeaderWarningMs = 10_000;
const host = '127.0.0.1';

type DevOptions = {
  readonly config: string;
  /** True if the user chose the configuration file. Otherwise a missing file is created. */
  readonly isConfigGiven: boolean;
  readonly dataDir?: string;
  readonly port: number;
  /** True if the user chose the port. Otherwise the next free port is used. */
  readonly isPortGiven: boolean;
  readonly secure?: boolean;
  /** The etcd port of the first server. */
  readonly etcd?: number;
  /** Files that export custom state machines. */
  readonly machine?: readonly string[];
  readonly logFormat: LogFormat;
};

/** `gossip-raft dev`: runs each server in a child process and the gateway in this process. */
export async function runLocalCluster(options: DevOptions): Promise<void> {
  surviveHangUp();
  const startedAt = Date.now();
  const log = new EventLog({ name: 'client', format: options.logFormat });
  // Report a faulty file once, and not from every server.
  await loadMachines(options.machine);
  const configuration = await prepareConfiguration(options, log);
  for (const warning of configuration.warnings) log.log('warn', warning);
  const envSettings = new SettingSources(configuration.path, process.env).listFileSettings();
  if (envSettings.length > 0) log.log('info', `using ${envSettings.join(', ')} from .env`);
  const local = { ...configuration, dataRoot: resolve(options.dataDir ?? configuration.dataRoot) };
  if (options.isPortGiven) await requireFreePort(options.port);
  createDataRoot(local.dataRoot);
  let isStopping = false;
  let gateway: RunningGateway | undefined;
  const stop = async (): Promise<void> => {
    isStopping = true;
    stopWatchingConfig();
    await gateway?.stop();
    await servers.stop();
    await log.close('stopped');
  };
  const servers = new LocalServers({
    config: configuration.path,
    dataDir: options.dataDir,
    machineFiles: options.machine ?? [],
    firstEtcdPort: options.etcd,
    logFormat: options.logFormat,
    log: (level, text) => log.log(level, text),
    onAllExited: () => {
      // Until the gateway runs, `waitForOwnServers` reports this with its cause.
      if (gateway === undefined) return;
      log.log('error', 'all servers have exited');
      stop().then(() => process.exit(1), exitWithError);
    },
  });
  const faults = new LocalFaults(servers, message => log.log('info', message));
  servers.setDesired(Object.keys(configuration.nodes));
  let hasFileChanged = false;
  // Start the servers that are added to the configuration file. The running servers propose the
  // membership change themselves.
  const stopWatchingConfig = watchConfiguration(configuration.path, {
    changed: ({ nodes }) => {
      hasFileChanged ||= !isDeepStrictEqual(nodes, configuration.nodes);
      servers.setDesired(Object.keys(nodes));
    },
    invalid: () => undefined,
  });
  stopOnSignal(stop);
  const isCancelled = (): boolean => isStopping;
  try {
    await waitForOwnServers(local, servers, isCancelled);
    if (isStopping) return;
    gateway = await startGateway(configuration, options, log, faults);
  } catch (error) {
    await stop();
    throw error;
  }
  const leaderPromise = waitForLeader(gateway, log, isCancelled);
  await reconcileAsServer({
    configuration: local,
    log: message => log.log('info', message),
    isCancelled: () => isStopping || hasFileChanged,
    machineFiles: options.machine,
  }).catch((error: Error) => log.log('warn', error.message));
  await leaderPromise;
  const tookMs = Date.now() - startedAt;
  const health = await waitForHealth(gateway, isCancelled);
  // The banner names the leader, and another election may have begun meanwhile.
  await waitForLeader(gateway, log, isCancelled);
  if (!isStopping) printWelcome(configuration, gateway, options, { tookMs, health });
}

async function prepareConfiguration(
  { config, isConfigGiven, dataDir, secure }: DevOptions,
  eventLog: EventLog,
): Promise<LoadedConfiguration> {
  const log = eventLog.log.bind(eventLog);
  const path = resolve(config);
  if (!isConfigGiven) await ensureConfiguration(path, dataDir, text => log('info', text));
  const configuration = loadConfiguration(
    secure ? await prepareSecureConfiguration(path, log) : path,
  );
  const { bind, ownHost } = readServerSettings(configuration.path, process.env);
  // Fail once, before any server starts.
  for (const [id, node] of Object.entries(configuration.nodes))
    await checkListenHost(configuration, `the server ${id}`, bind?.host ?? ownHost ?? node.host);
  await checkListeners(configuration);
  return configuration;
}

function createDataRoot(path: string): void {
  try {
    createIgnoredFolder(path);
  } catch {
    // The servers fail in the same way, and report the cause and a remedy.
  }
}

/** Fails before any server starts, because the gateway opens its port last. */
async function requireFreePort(port: number): Promise<void> {
  const error = await checkPort({ host, port });
  if (error !== undefined) throw createGatewayListenError({ host, port }, error);
}

/**
 * Waits until one of our servers listens, and no other cluster has the port of any. A gateway that
 * opened earlier could forward requests to another project's cluster with the same name.
 */
async function waitForOwnServers(
  configuration: LoadedConfiguration,
  servers: LocalServers,
  isCancelled: () => boolean,
): Promise<void> {
  for (; !isCancelled(); await wait(pollIntervalMs)) {
    const processes = servers.listProcesses();
    const isServing = processes.some(({ state }) => state === 'running');
    const isStarting = processes.some(({ state }) => state === 'starting');
    if (!isServing && isStarting) continue;
    const absent = processes.filter(({ state }) => state !== 'running');
    const conflicts = await Promise.all(
      absent.map(({ id }) => findOtherCluster(configuration, id)),
    );
    const conflict = conflicts.find(error => error !== undefined);
    if (conflict === undefined && isServing) return;
    // A server retries its port for a while, in case the other cluster is shutting down.
    if (isStarting || isCancelled()) continue;
    if (conflict !== undefined) throw conflict;
    if (!servers.haveAllExited) continue;
    const cause = describeOtherClaim(configuration) ?? 'see their output';
    throw new StartupError(`all servers have exited; ${cause}`);
  }
}

async function startGateway(
  configuration: LoadedConfiguration,
  options: DevOptions,
  log: EventLog,
  faults: FaultInjector,
): Promise<RunningGateway> {
  const preferredPort = options.port;
  const port = options.isPortGiven ? preferredPort : await nextFreePort(host, preferredPort);
  if (port !== preferredPort)
    log.log('warn', `port ${preferredPort} is in use; serving HTTP on ${port}`);
  const gatewayOptions: GatewayOptions = {
    configuration,
    host,
    port,
    onWarning: message => log.log('warn', message),
    onError: (request, error) => log.log('error', `request ${request}: ${error.stack}`),
  };
  return runInternalGateway(gatewayOptions, { faults });
}

async function waitForLeader(
  { client }: RunningGateway,
  log: EventLog,
  isCancelled: () => boolean,
): Promise<void> {
  const warningTimer = setTimeout(() => {
    fetchClusterView(client).then(view => {
      if (view.leader === undefined) log.log('warn', `no leader yet: ${view.reason}`);
    }, exitWithError);
  }, noLeaderWarningMs);
  while (client.leader === undefined && !isCancelled()) await wait(pollIntervalMs);
  clearTimeout(warningTimer);
}

/** Returns the cluster view once it is healthy, or after a short wait for the followers. */
async function waitForHealth(
  { client }: RunningGateway,
  isCancelled: () => boolean,
): Promise<ClusterView> {
  const endsAtMs = performance.now() + healthTimeoutMs;
  for (;;) {
    const view = await fetchClusterView(client);
    if (view.health === 'GREEN' || performance.now() > endsAtMs || isCancelled()) return view;
    await wait(pollIntervalMs);
  }
}

const formatEtcdEndpoints = (firstPort: number, count: number): string =>
  Array.from({ length: count }, (_, index) => `${host}:${firstPort + index}`).join(',');

function printWelcome(
  { clusterName, dataRoot, security, nodes, path }: LoadedConfiguration,
  { port, client }: RunningGateway,
  { dataDir, etcd }: DevOptions,
  { tookMs, health }: { readonly tookMs: number; readonly health: ClusterView },
): void {
  const isSecured = security !== undefined && security.mode !== 'off';
  const url = `${isSecured ? 'https' : 'http'}://127.0.0.1:${port}`;
  const servers = health.members.map(({ id, address }) => `${id} ${address}`);
  const serverCountText = servers.length === 1 ? '1 server' : `${servers.length} servers`;
  const lines = [
    '',
    `  ${styleText('bold', clusterName)}  ${serverCountText}, ` +
      `leader ${styleText('bold', client.leader ?? '')}, ready in ${(tookMs / 1000).toFixed(1)} s`,
    `  health ${formatHealth(health)}`,
    `  HTTP   ${styleText('cyan', url)}    cluster: ${url}/v1/cluster`,
    `  gRPC   ${servers.join(', ')}`,
    ...(etcd === undefined
      ? []
      : [`  etcd   ${formatEtcdEndpoints(etcd, Object.keys(nodes).length)}`]),
    `  data   ${dataDir === undefined ? dataRoot : resolve(dataDir)}`,
    '',
    `  open   ${styleText('cyan', `${url}/ui`)}    the web console`,
    `  try    ${formatFirstWrite(url, isSecured ? security : undefined)}`,
    ...(isSecured ? [`  CLI    ${formatAccessFlags(path, security)}`] : []),
    '  stop   Ctrl-C',
    '',
  ];
  process.stdout.write(`${lines.join('\n')}\n`);
}
