import { resolve } from 'node:path';
import { type Endpoint, isWildcard } from '../../common/addresses.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { surviveHangUp } from '../../common/platform/signals.ts';
import { assertPosixPlatform } from '../../common/platform/supported-platform.ts';
import { findCaseConflict } from '../../common/server-name.ts';
import {
  type HostOverride,
  readServerSettings,
  type ServerSettings,
  withOwnHost,
} from '../../config/environment.ts';
import { type LoadedConfiguration, loadConfiguration } from '../../config/load-configuration.ts';
import { notifyParent, onClusterShutdown, trackCutPeers } from '../../launcher/parent-ipc.ts';
import type { LogFormat } from '../../logging/event-log.ts';
import { getServerContext } from '../../server/core/server-context.ts';
import type { ServerOptions } from '../../server/core/server-options.ts';
import { applyOwnSettings } from '../../server/lifecycle/own-settings.ts';
import { createLocalServer } from '../../server/rpc/local-server.ts';
import { type RunningServer, runServerWithSource } from '../../server/run-server.ts';
import { openMachineFiles } from '../machines/machine-files.ts';
import { disablePretenuring } from '../startup/v8-flags.ts';
import { exitWithError } from '../support/fail.ts';
import { stopOnSignal } from '../support/stop-on-signal.ts';
import { AgentProcess } from './agent-process.ts';
import { checkListeners } from './check-listeners.ts';
import { ConfigReloader, type ReloadableServer } from './config-reloader.ts';
import { describeFaults, readFaultOptions, withLinkCuts } from './fault-options.ts';
import type { HttpFlags } from './start-gateway.ts';

function throwMissingName({ nodes }: LoadedConfiguration): never {
  const [firstServerName] = Object.keys(nodes);
  throw new StartupError(`missing server name; for example: gossip-raft server ${firstServerName}`);
}

type ServeOptions = HttpFlags & {
  /** Server name. If undefined, it is taken from a per-server XML configuration. */
  readonly name: string | undefined;
  readonly config: string;
  readonly dataDir?: string;
  readonly logFormat: LogFormat;
  readonly textRecords?: boolean;
  readonly sqlite?: boolean;
  /** Files that export custom state machines. */
  readonly machine?: readonly string[];
  /** Port of a gateway to run in the same process. By default there is none. */
  readonly http?: number;
  /** Port of the etcd API. By default there is none. */
  readonly etcd?: number;
  /**
   * Listen address of a member that the configuration no longer lists. It is started only because
   * its removal needs a majority of the old membership.
   */
  readonly unlistedAddress?: Endpoint;
};

/**
 * Returns the server list as announced to peers, and this server's listen address if it differs
 * from the announced one.
 */
function resolveAddresses(
  { nodes }: LoadedConfiguration,
  id: string,
  { ownHost: host, bind }: ServerSettings,
  { unlistedAddress }: ServeOptions,
) {
  const allNodes = unlistedAddress === undefined ? nodes : { ...nodes, [id]: unlistedAddress };
  // Announcing a wildcard would make every peer connect to its own machine.
  const ownHost = { id, host: host !== undefined && isWildcard(host) ? undefined : host };
  const wildcardBind = host !== undefined && isWildcard(host) ? { host } : undefined;
  return { own: ownHost, nodes: withOwnHost(allNodes, ownHost), bind: bind ?? wildcardBind };
}

/** Loads the configuration. For a pod of a StatefulSet, that may wait for Kubernetes. */
async function loadServerConfiguration(options: ServeOptions) {
  const { config, name, dataDir } = options;
  const file = loadConfiguration(resolve(config));
  if (file.workloads !== undefined)
    assertPosixPlatform(
      `running services, which "workloads" in ${file.path} or GOSSIP_RAFT_GATEWAY_PORT or GOSSIP_RAFT_WORKLOADS in the environment or in .env enable,`,
    );
  const nodeId = name ?? file.ownServer ?? throwMissingName(file);
  const dataRoot = dataDir === undefined ? file.dataRoot : resolve(dataDir);
  // On Linux, clusters of earlier releases may have such names.
  const conflict = findCaseConflict(nodeId, Object.keys(file.nodes));
  if (conflict !== undefined && process.platform !== 'linux')
    throw new StartupError(`${file.path}: ${conflict}`);
  const settings = readServerSettings(file.path, process.env);
  await checkListeners(file, options);
  const pod =
    file.statefulSet &&
    (await (await import('./pod.ts')).preparePod(file.statefulSet, { nodeId, dataRoot }));
  const configuration = pod === undefined ? file : { ...file, nodes: pod.nodes };
  return { configuration, settings, nodeId, dataRoot, pod };
}

/** `gossip-raft server NAME`: runs one server until a signal stops it. */
export async function serveRaftServer(options: ServeOptions): Promise<void> {
  surviveHangUp();
  disablePretenuring();
  const { configuration, settings, nodeId, dataRoot, pod } = await loadServerConfiguration(options);
  const faults = readFaultOptions(process.env);
  const { own: ownHost, nodes, bind } = resolveAddresses(configuration, nodeId, settings, options);
  const localConfiguration = { ...configuration, localServer: bind && { id: nodeId, bind } };
  await loadApis(options);
  const machineFiles = await openMachineFiles(options.machine);
  const cutPeers = new Set<string>();
  // No agent will return to the services of a removed server, or of a local cluster that ends.
  let isFinalStop = false;
  const serverOptions: ServerOptions = {
    nodeId,
    configuration: { ...configuration, nodes },
    dataRoot,
    logFormat: options.logFormat,
    settings: { ...settings, bind },
    hasTextRecords: options.textRecords === true,
    hasDatabase: options.sqlite === true,
    machines: machineFiles.definitions,
    troubles: withLinkCuts(faults, cutPeers),
    // The disk may have failed, so exit without writing or acknowledging anything more.
    onFatal: () => process.exit(1),
    onRemoved: () => {
      notifyParent('removed');
      isFinalStop = true;
      // The removal can arrive before startup has finished.
      serverPromise.then(() => stopAndExit(), exitWithError);
    },
  };
  const serverPromise = runServerWithSource(serverOptions, machineFiles);
  const server = await serverPromise.catch(async error => {
    await machineFiles.close();
    throw error;
  });
  if (machineFiles.warning !== undefined) server.say('warn', machineFiles.warning);
  if (faults !== undefined)
    server.say('warn', `fault injection is enabled: ${describeFaults(faults)}`);
  const apis: { stop(): Promise<void> }[] = [];
  const agent = superviseAgent(server, nodeId, { ...localConfiguration, nodes, dataRoot });
  const stop = async (): Promise<void> => {
    // The agent comes first, while this server can still replicate the exits of its fenced instances.
    await agent?.stop({ stopsAll: isFinalStop });
    await Promise.all(apis.map(api => api.stop()));
    await server.stop();
    await machineFiles.close();
  };
  const stopAndExit = (): void => {
    stop().then(() => process.exit(0), exitWithError);
  };
  await startApis(apis, server, { ...options, configuration: localConfiguration }).catch(
    async error => {
      await stop();
      throw error;
    },
  );
  const reloader = startReloader(configuration, server, agent, ownHost, serverOptions);
  const reconciler = pod?.startReconciler(server, stopAndExit);
  onClusterShutdown(() => {
    isFinalStop = true;
    server.silence();
  });
  trackCutPeers(cutPeers);
  stopOnSignal(async () => {
    reloader.stop();
    await reconciler?.awaitPermissionToStop();
    await stop();
  });
  notifyParent('listening');
}

function startReloader(
  configuration: LoadedConfiguration,
  server: RunningServer,
  agent: AgentProcess | undefined,
  ownHost: HostOverride,
  options: ServerOptions,
): ConfigReloader {
  const context = getServerContext(server);
  const reloadable: ReloadableServer = {
    ...server,
    updateAllowList: edited => agent?.updateAllowList(edited) === true,
    updateOwnSettings: edited => applyOwnSettings(context, options, edited),
  };
  const reloader = new ConfigReloader(configuration, reloadable, ownHost);
  context.conditions.addSource(() => reloader.listConditions());
  return reloader;
}

/** Returns undefined if the server runs no services. */
function superviseAgent(
  server: RunningServer,
  name: string,
  configuration: LoadedConfiguration,
): AgentProcess | undefined {
  if (configuration.workloads === undefined) return undefined;
  const { host, conditions } = getServerContext(server);
  const identifyHistory = () => [host.view().cluster.clusterId, host.view().identity.directoryId];
  const agent = new AgentProcess(name, configuration, identifyHistory);
  conditions.addSource(() => agent.listConditions());
  return agent;
}

/** Loads the code of the requested APIs. Once the server runs, that would delay its heartbeats. */
async function loadApis({ http, etcd }: ServeOptions): Promise<void> {
  if (http !== undefined) await import('./start-gateway.ts');
  if (etcd !== undefined) await import('../../etcd/start-etcd.ts');
}

/** Starts the requested APIs and adds each to `apis`. */
async function startApis(
  apis: { stop(): Promise<void> }[],
  server: RunningServer,
  options: ServeOptions & { readonly configuration: LoadedConfiguration },
): Promise<void> {
  const { configuration, http, etcd, host, allowedHosts } = options;
  if (http !== undefined) {
    const { startGateway } = await import('./start-gateway.ts');
    const localServer = createLocalServer(getServerContext(server));
    apis.push(
      await startGateway({
        configuration,
        port: http,
        flags: options,
        localServer,
        log: server.say,
      }),
    );
  }
  if (etcd !== undefined) {
    const { startEtcd } = await import('../../etcd/start-etcd.ts');
    apis.push(await startEtcd(server, { configuration, host, port: etcd, allowedHosts }));
  }
}
