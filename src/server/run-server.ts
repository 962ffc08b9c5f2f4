import { join } from 'node:path';
import { formatAddress, type PeerAddress } from '../common/addresses.ts';
import { StartupError } from '../common/errors/startup-error.ts';
import type { Level } from '../common/events/messages.ts';
import { assertPosixPlatform } from '../common/platform/supported-platform.ts';
import { type LogIndex, mebibyte, type NodeId } from '../common/types.ts';
import { type View, view } from '../consensus/index.ts';
import type { SnapshotStore } from '../host/core/environment.ts';
import { type CreatedHost, createHost } from '../host/create-host.ts';
import { EventLog } from '../logging/event-log.ts';
import { sentMessagesText } from '../logging/log-report.ts';
import { nodeFileSystem } from '../storage/fs/file-system.ts';
import { resolveOutputRoot } from '../storage/fs/output-root.ts';
import { openServerStorage, type ServerStorage } from '../storage/server-storage.ts';
import { writeSnapshot } from '../storage/snapshot/snapshot-file.ts';
import { type GrpcServer, startGrpcServer } from '../transport/grpc/grpc-server.ts';
import { type TroubleCounts, troubledTransport } from '../transport/peer/fault-injection.ts';
import { createGrpcTransport } from '../transport/peer/grpc-transport.ts';
import type { Transport, TransportListener } from '../transport/peer/transport.ts';
import { Foreigners } from './core/foreign-peers.ts';
import { memoryWarnings, tailBudgetBytes } from './core/memory-budget.ts';
import type { ServerContext } from './core/server-context.ts';
import { assertServerOptions, type ServerOptions, throwUncaught } from './core/server-options.ts';
import { bootReplica } from './lifecycle/boot-replica.ts';
import { textRecordsFor } from './lifecycle/create-text-mirror.ts';
import { diskSentence } from './lifecycle/disk-error-message.ts';
import { diskStanding, tellWhatWasFound, watchSpace } from './lifecycle/disk-events.ts';
import { processTimers, realWorld } from './lifecycle/environment.ts';
import { hostListenerFor, listenerFor, observerFor } from './lifecycle/event-handlers.ts';
import { hostLimits } from './lifecycle/host-limits.ts';
import { ListeningPlaces } from './lifecycle/listen-addresses.ts';
import { peerAddresses } from './lifecycle/peer-addresses.ts';
import { leave, silence } from './lifecycle/shutdown.ts';
import { takeUpOldData } from './lifecycle/upgrade-events.ts';
import { DatabaseRecords } from './mirrors/sqlite-mirror.ts';
import type { TextRecords } from './mirrors/text-mirror.ts';
import { createClientServices } from './rpc/client-service.ts';
import { serveClient } from './rpc/serve-client.ts';
import { ServiceRecords } from './services/service-records.ts';
import { type LoadedState, loadState } from './snapshot/load-state.ts';
import { FileKeeper } from './snapshot/scrubber.ts';
import { SnapshotFetcher } from './snapshot/snapshot-fetcher.ts';
import { SnapshotSource } from './snapshot/snapshot-source.ts';

/** Handle of a server started by `runServer`. */
export type RunningServer = {
  /** Writes a line into the server's log. */
  say(level: Level, text: string): void;
  /** Returns the addresses of this server and its known peers. */
  addresses(): readonly PeerAddress[];
  /** Sets the descriptions of pending membership changes that this server reports in its status. */
  showOpenChanges(sentences: readonly string[]): void;
  /**
   * Stops taking part in consensus. Call it on every server before stopping a whole cluster, so
   * that none logs lost peers or waits for a leadership transfer.
   */
  silence(): void;
  /** Shuts the server down gracefully. A leader transfers leadership first. Idempotent. */
  stop(): Promise<void>;
};

/** Recovery reads one segment at a time, so this also bounds its memory use. */
const segmentMaxBytes = 64 * mebibyte;
/** An outgoing connection or an exiting process may hold the port briefly. */
const listenRetryMs = 5000;
/** A peer connection is closed after this many election timeouts without traffic. */
const silenceTimeouts = 3;

/** Starts one server of the cluster. Throws a StartupError if it cannot start. */
export async function runServer(options: ServerOptions): Promise<RunningServer> {
  assertPosixPlatform('running a server');
  assertServerOptions(options);
  const { configuration, dataRoot, nodeId, logFormat = 'text' } = options;
  const endpoint = endpointOf(options);
  const file = join(resolveOutputRoot(dataRoot, nodeId), 'logs', `${nodeId}.log`);
  const { isDebug } = options.settings;
  const eventLog = new EventLog({ name: nodeId, format: logFormat, file, isDebug });
  for (const warning of configuration.warnings) eventLog.say('warn', warning);
  for (const warning of memoryWarnings(configuration.limits)) eventLog.say('warn', warning);

  const fatal = fatalHandler(options, eventLog);
  let server: Wired | undefined;
  const storage = await openServerStorage({
    dataDirectory: join(dataRoot, nodeId),
    clusterName: configuration.clusterName,
    nodeId,
    tailMaxBytes: tailBudgetBytes(configuration.limits),
    segmentMaxBytes: Math.min(segmentMaxBytes, configuration.limits.snapshotIntervalBytes),
    reserveBytes: configuration.limits.diskReserveBytes,
    listener: {
      persisted: (logGeneration, index) => notePersisted(server?.context, logGeneration, index),
      failed: error => fatal(diskSentence(error, join(dataRoot, nodeId))),
    },
    load: directory => loadState(directory, text => eventLog.say('warn', text)),
  });
  const places = new ListeningPlaces(nodeId as NodeId, eventLog);
  const closeStorage = (): Promise<void> => storage.close();
  const tellWhenUpgraded = await orClose(() => takeUp(storage, eventLog), closeStorage);
  const wired = await orClose(() => wire(options, storage, eventLog, fatal, places), closeStorage);
  server = wired;
  const listen = (): Promise<GrpcServer> =>
    startGrpcServer(endpoint, wired.services, {
      retryMs: listenRetryMs,
      waiting: text => eventLog.say('warn', text),
      refused: (address, reason) => eventLog.refused(address, reason),
    });
  const grpc = await orClose(listen, () => close(wired, undefined, storage));
  grpc.setHealth('SERVING');
  eventLog.say('info', `listens on ${formatAddress(endpoint)}, data in ${dataRoot}/${nodeId}`);
  const { context, keeper } = wired;
  places.start(context.host.view(), grpc, endpoint);
  tellWhenUpgraded(context);
  context.start();
  keeper.start();
  const stopAll = (): Promise<void> => stop(wired, grpc, storage, eventLog);
  const database = await orClose(() => databaseFor(options, wired, eventLog), stopAll);
  return {
    ...doorsOf(context, endpoint, eventLog),
    stop: once(async () => {
      await leave(context);
      await database?.close();
      await stopAll();
    }),
  };
}

/** Runs a startup step and cleans up if it fails, so that an embedding program can retry. */
async function orClose<Started>(
  start: () => Started | Promise<Started>,
  close: () => Promise<void>,
): Promise<Started> {
  try {
    return await start();
  } catch (error) {
    await close();
    throw error;
  }
}

function notePersisted(
  context: ServerContext | undefined,
  logGeneration: number,
  index: LogIndex,
): void {
  if (context === undefined) return;
  context.counters.logSyncs += 1;
  context.requestTimes?.persisted(index);
  context.host.dispatch({ type: 'persisted', logGeneration, index });
}

const doorsOf = (
  context: ServerContext,
  endpoint: PeerAddress,
  eventLog: EventLog,
): Omit<RunningServer, 'stop'> => ({
  say: (level, text) => eventLog.say(level, text),
  addresses: () => [endpoint, ...peerAddresses(context.host.view())],
  showOpenChanges: sentences => {
    context.openChanges = sentences;
  },
  silence: () => silence(context),
});

/** Opens the SQLite mirror if enabled. It reads the log, so close it before the storage. */
async function databaseFor(
  { hasDatabase, dataRoot, nodeId }: ServerOptions,
  { context: { applyLoop, log }, standing }: Wired,
  eventLog: EventLog,
): Promise<DatabaseRecords | undefined> {
  if (hasDatabase !== true) return undefined;
  return DatabaseRecords.open({
    path: join(dataRoot, nodeId, 'raft.db'),
    sources: { applyLoop, log, standing },
    onFailure: problem => eventLog.say('warn', `stopped writing raft.db: ${problem}`),
  });
}

async function takeUp(storage: Storage, eventLog: EventLog): ReturnType<typeof takeUpOldData> {
  tellWhatWasFound(storage, eventLog);
  await watchSpace(storage, eventLog);
  return takeUpOldData(storage, eventLog);
}

function endpointOf({ configuration, nodeId }: ServerOptions): PeerAddress {
  const node = configuration.nodes[nodeId];
  if (node !== undefined) return { ...node, id: nodeId as NodeId };
  const known = Object.keys(configuration.nodes).join(', ');
  throw new StartupError(
    `there is no server "${nodeId}" in ${configuration.path}; it lists ${known}`,
  );
}

type Storage = ServerStorage<LoadedState>;

type Wired = {
  readonly context: ServerContext;
  readonly services: Parameters<typeof startGrpcServer>[1];
  /** Cancels snapshot and journal downloads in flight. */
  readonly breakOff: () => void;
  readonly keeper: FileKeeper;
  readonly standing: View;
  readonly serviceRecords: ServiceRecords;
};

function wire(
  options: ServerOptions,
  storage: Storage,
  eventLog: EventLog,
  fatal: (sentence: string) => void,
  places: ListeningPlaces,
): Wired {
  const { configuration } = options;
  const { log, archive, loaded } = storage;
  const nodeId = options.nodeId as NodeId;
  const replica = bootReplica(configuration, nodeId, storage);
  const standing = view(replica);
  const textRecords = textRecordsFor(options, storage, standing, eventLog);
  const serviceRecords = new ServiceRecords(options, loaded.state, log.lastIndex, eventLog);
  const foreigners = new Foreigners();
  const listener = listenerFor(event => host.host.dispatch(event), foreigners, eventLog);
  const { transport, service, troubles } = transportFor(options, storage, standing, listener);
  const snapshotStore = snapshotStoreFor(options, storage, standing, eventLog, textRecords);
  const followMembers = (): void => useAddresses(standing, transport, places);
  const host = createHost({
    replica,
    state: loaded.state,
    snapshot: loaded,
    ...realWorld,
    log,
    metadata: storage.metadata,
    archive,
    snapshotStore,
    outbox: transport,
    observer: observerFor(standing, eventLog, textRecords, serviceRecords),
    listener: hostListenerFor(options, followMembers, fatal, eventLog),
    ...hostLimits(configuration),
  });
  followMembers();
  const keeper = keeperFor(options, storage, host, snapshotStore.fetcher, eventLog);
  const context: ServerContext = {
    ...host,
    cluster: () => standing.cluster,
    foreigners,
    nodeId,
    startedAtWallMs: Date.now(),
    archive,
    transport,
    troubles,
    textRecords,
    requestTimes: serviceRecords.times,
    onRequestError: error => eventLog.requestFailed(error),
    callers: new Set(),
    openChanges: [],
    ...diskStanding(storage, keeper),
  };
  const forClients = createClientServices(context, text => eventLog.say('warn', text));
  return {
    context,
    services: [service, ...forClients, ...serveClient(context, configuration.limits)],
    breakOff: () => snapshotStore.fetcher.cancel(),
    keeper,
    standing,
    serviceRecords,
  };
}

/** Updates peer connections and listen addresses after a membership change. */
function useAddresses(standing: View, transport: Transport, places: ListeningPlaces): void {
  transport.follow(peerAddresses(standing));
  places.follow(standing);
}

function transportFor(
  { dataRoot, nodeId, troubles }: ServerOptions,
  { loaded: { state }, log, archive }: Storage,
  standing: View,
  listener: TransportListener,
): ReturnType<typeof createGrpcTransport> & { readonly troubles: TroubleCounts } {
  const isMember: View['isKnown'] = server => standing.isKnown(server);
  const directory = join(dataRoot, nodeId);
  const sources = { state, log, archive, timers: processTimers };
  const snapshotSource = new SnapshotSource({ isMember, directory, sources });
  const { transport, service } = createGrpcTransport({
    cluster: () => standing.cluster,
    isMember,
    self: nodeId as NodeId,
    silenceMs: silenceTimeouts * standing.timings.electionTimeoutMs,
    listener,
    fetchSnapshot: (call, envelope) => snapshotSource.serve(call, envelope),
  });
  if (troubles === undefined) return { transport, service, troubles: { dropped: 0, delayed: 0 } };
  const troubled = troubledTransport(transport, troubles, {
    leads: () => standing.role === 'leader',
    electionTimeoutMs: () => standing.timings.electionTimeoutMs,
  });
  return { transport: troubled.transport, service, troubles: troubled.counts };
}

/** Creates a store that saves snapshots to files and fetches them from peers over gRPC. */
function snapshotStoreFor(
  { dataRoot, nodeId }: ServerOptions,
  { archive, loaded }: Storage,
  standing: View,
  eventLog: EventLog,
  textRecords: TextRecords | undefined,
): SnapshotStore & { readonly fetcher: SnapshotFetcher } {
  const directory = join(dataRoot, nodeId);
  const fetcher = new SnapshotFetcher({
    envelope: source => standing.envelopeTo(source),
    directory,
    archive,
    addressOf: source => peerAddresses(standing).find(({ id }) => id === source),
    say: text => eventLog.say('info', text),
  });
  return {
    save: (position, records, isStopped) => {
      // Entries in the snapshot are not replayed after a crash, so their lines must be written now.
      textRecords?.flush();
      const header = { ...standing.cluster, position, commandLevel: loaded.state.level };
      return writeSnapshot(nodeFileSystem, directory, header, records, isStopped);
    },
    fetch: source => fetcher.fetch(source),
    fetcher,
  };
}

const keeperFor = (
  { dataRoot, nodeId, configuration }: ServerOptions,
  { archive, log, metadata, loaded: { state } }: Storage,
  { host, dropLogBefore }: CreatedHost,
  fetcher: SnapshotFetcher,
  eventLog: EventLog,
): FileKeeper =>
  new FileKeeper({
    directory: join(dataRoot, nodeId),
    log,
    archive,
    metadata,
    sources: { state, log, archive },
    bytesPerSecond: configuration.limits.checkBytesPerSecond,
    others: () => [...host.view().peers],
    fill: (source, gap, keep) => fetcher.fill(source, gap, keep),
    dropLogBefore,
    say: (level, text) => eventLog.say(level, text),
  });

/** Reports only the first fatal error, because later ones are consequences of it. */
function fatalHandler(options: ServerOptions, eventLog: EventLog): (sentence: string) => void {
  let isOver = false;
  return sentence => {
    if (isOver) return;
    isOver = true;
    eventLog.sayLast(sentence);
    (options.onFatal ?? throwUncaught)(sentence);
  };
}

function once(run: () => Promise<void>): () => Promise<void> {
  let running: Promise<void> | undefined;
  return () => {
    running ??= run();
    return running;
  };
}

async function stop(
  server: Wired,
  grpc: GrpcServer,
  storage: ServerStorage,
  eventLog: EventLog,
): Promise<void> {
  await close(server, grpc, storage);
  eventLog.say('info', sentMessagesText(server.context.counters.messagesByKind));
  await eventLog.close('stopped');
}

async function close(
  { context, breakOff, keeper, serviceRecords }: Wired,
  grpc: GrpcServer | undefined,
  storage: ServerStorage,
): Promise<void> {
  context.host.stop();
  const kept = keeper.stop();
  breakOff();
  // Close the network first: a client that connected to the stopped host would get no response.
  await context.transport.close();
  await grpc?.close();
  await kept;
  context.noteLast();
  await context.stop();
  context.textRecords?.close();
  await serviceRecords.close();
  await storage.close();
}
