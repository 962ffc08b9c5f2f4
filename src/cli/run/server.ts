import { resolve } from 'node:path';
import { setFlagsFromString } from 'node:v8';
import { type Endpoint, isWildcard } from '../../common/addresses.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { type ServerSettings, serverSettings, withOwnHost } from '../../config/environment.ts';
import { type LoadedConfiguration, loadConfiguration } from '../../config/load-configuration.ts';
import type { RunningGateway } from '../../gateway/run-gateway.ts';
import type { LogFormat } from '../../logging/event-log.ts';
import { runServer } from '../../server/run-server.ts';
import { fail } from '../support/fail.ts';
import { onEverybodyStops, tellParent } from '../support/parent-ipc.ts';
import { stopOnSignal } from '../support/stop-on-signal.ts';
import { AgentProcess } from './agent-process.ts';
import { FileFollower } from './config-reloader.ts';
import { sentenceOf, wantedTroubles } from './fault-options.ts';
import type { DoorFlags } from './start-gateway.ts';

function demandName({ nodes }: LoadedConfiguration): never {
  const [first] = Object.keys(nodes);
  throw new StartupError(`name the server: gossip-raft server ${first}`);
}

type ServeOptions = DoorFlags & {
  /** Undefined: the one whose file it is. */
  readonly name: string | undefined;
  readonly config: string;
  readonly dataDir?: string;
  readonly logFormat: LogFormat;
  readonly textRecords?: boolean;
  readonly sqlite?: boolean;
  /** Port of a client server in the same process; undefined: there is none. */
  readonly http?: number;
  /** Listen address of a member that runs only to take part in its own removal. */
  readonly unlistedAddress?: Endpoint;
};

/** Returns the server list as announced to peers (`nodes`) and as used to listen (`listening`). */
function resolveAddresses(
  { nodes }: LoadedConfiguration,
  id: string,
  { ownHost: host }: ServerSettings,
  { unlistedAddress }: ServeOptions,
) {
  const all = unlistedAddress === undefined ? nodes : { ...nodes, [id]: unlistedAddress };
  // Announcing a wildcard would make every peer connect to its own machine.
  const own = { id, host: host !== undefined && isWildcard(host) ? undefined : host };
  return { own, nodes: withOwnHost(all, own), listening: withOwnHost(all, { id, host }) };
}

/** `gossip-raft server NAME`: runs one server until it is told to stop. */
export async function serve(options: ServeOptions): Promise<void> {
  // All nodes of a tree that is loaded survive, and V8 would allocate every later one among the old
  // objects: also the copies that each write makes, of which nearly all are garbage at once.
  setFlagsFromString('--no-allocation-site-pretenuring');
  const configuration = loadConfiguration(resolve(options.config));
  const settings = serverSettings(configuration.path, process.env);
  const troubles = wantedTroubles(process.env);
  const nodeId = options.name ?? configuration.ownServer ?? demandName(configuration);
  const { own, nodes, listening } = resolveAddresses(configuration, nodeId, settings, options);
  const dataRoot =
    options.dataDir === undefined ? configuration.dataRoot : resolve(options.dataDir);
  const starting = runServer({
    nodeId,
    configuration: { ...configuration, nodes: listening },
    dataRoot,
    logFormat: options.logFormat,
    settings,
    hasTextRecords: options.textRecords === true,
    hasDatabase: options.sqlite === true,
    troubles,
    // What failed may be the disk: nothing more is tried, and nothing more is acknowledged.
    onFatal: () => process.exit(1),
    onRemoved: () => {
      tellParent('isRemoved');
      // It may hear of it before it has started.
      starting.then(() => stop()).then(() => process.exit(0), fail);
    },
  });
  const server = await starting;
  if (troubles !== undefined) server.say('warn', `on purpose, ${sentenceOf(troubles)}`);
  // They know each other over the network alone, as if each had a process of its own.
  let gateway: RunningGateway | undefined;
  const agent =
    configuration.workloads && new AgentProcess(nodeId, { ...configuration, nodes, dataRoot });
  const stop = async (): Promise<void> => {
    // While this server can still tell the others.
    await agent?.stop();
    await gateway?.stop();
    await server.stop();
  };
  if (options.http !== undefined) {
    const { startGateway } = await import('./start-gateway.ts');
    const door = { configuration, port: options.http, flags: options, ownServer: nodeId };
    gateway = await startGateway({ ...door, say: server.say }).catch(async error => {
      await stop();
      throw error;
    });
  }
  const follower = new FileFollower(configuration, server, own);
  onEverybodyStops(server.silence);
  stopOnSignal(() => {
    follower.stop();
    return stop();
  });
  tellParent('serves');
}
