import { networkInterfaces } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { canonicalHost, parseHost } from '../common/addresses.ts';
import { nearestName } from '../common/errors/did-you-mean.ts';
import { StartupError } from '../common/errors/startup-error.ts';
import { type ClusterConfiguration, noWorkloads } from './cluster-configuration.ts';
import { readEnvFile } from './env-file.ts';

/*
 * What is said of a server beside its configuration, under the names of the course project: in the
 * environment, or in the file `.env` in the folder of the configuration. The environment counts
 * first. Names that are not of ours are somebody else's.
 */

/** What only a server needs. */
export type ServerSettings = {
  /** Where the decisions on services are kept: a file, or a folder with one for each server. */
  readonly logPath: string | undefined;
  /** The log of the server tells of all that the protocol does. */
  readonly isDebug: boolean;
  /** Where the server listens, and the others find it. */
  readonly ownHost: string | undefined;
  /** How long each phase of a request takes is written down. */
  readonly hasTimes: boolean;
};

const settingNames = [
  'LOG_PATH',
  'DEBUG',
  'NET_IFACE',
  'TIME',
  'RPC_PORT',
  'GATEWAY_PORT',
  'GOSSIP_RAFT_WORKLOADS',
] as const;

type Environment = NodeJS.Dict<string>;

/** Throws a StartupError with one sentence. */
export function serverSettings(path: string, environment: Environment): ServerSettings {
  const read = readerFor(path, environment);
  return {
    logPath: read('LOG_PATH', text => pathFrom(dirname(path), text), 'a path'),
    isDebug: read('DEBUG', text => flagOf(text) ?? false, '1 or 0') ?? false,
    ownHost: read('NET_IFACE', hostOf, 'an address, or an interface that has one'),
    hasTimes: read('TIME', flagOf, '1 or 0') ?? false,
  };
}

/** The configuration with what is said beside it of ports and services. */
export function withEnvironment<Configuration extends ClusterConfiguration>(
  configuration: Configuration,
  path: string,
  environment: Environment,
): Configuration {
  const read = readerFor(path, environment);
  const rpcPort = read('RPC_PORT', portOf, 'a port from 1 to 65535');
  const gatewayPort = read('GATEWAY_PORT', portOf, 'a port from 1 to 65535');
  const isToPlay = read('GOSSIP_RAFT_WORKLOADS', flagOf, '1 or 0') === true;
  const { nodes, workloads = isToPlay ? toPlayWith : undefined } = configuration;
  return {
    ...configuration,
    ...(rpcPort === undefined ? {} : { nodes: numbered(nodes, rpcPort) }),
    ...(workloads === undefined ? {} : { workloads }),
    // Whoever names the port wants the gateway; what it may start, only the configuration says.
    ...(gatewayPort === undefined
      ? {}
      : { workloads: { ...(workloads ?? noWorkloads), gatewayPort } }),
  };
}

/** For a cluster that only this machine reaches. Those that it has are found on its PATH. */
const toPlayWith: typeof noWorkloads = {
  ...noWorkloads,
  allow: { ...noWorkloads.allow, commands: ['node', 'sleep', 'python3'] },
};

type Read = <Value>(
  name: (typeof settingNames)[number],
  parse: (text: string) => Value | undefined,
  expected: string,
) => Value | undefined;

function readerFor(path: string, environment: Environment): Read {
  const file = join(dirname(path), '.env');
  const written = Object.fromEntries(readEnvFile(file));
  return (name, parse, expected) => {
    // What is set to nothing is not set.
    const isHere = (environment[name] ?? '') !== '';
    const text = (isHere ? environment : written)[name] ?? '';
    if (!isHere && text.includes('\uFFFD')) {
      throw new StartupError(`${file}: ${name} is not valid UTF-8; save the file as UTF-8`);
    }
    const value = text === '' ? undefined : parse(text);
    if (text === '' || value !== undefined) return value;
    const where = isHere ? 'the environment' : file;
    throw new StartupError(`${where}: ${name} is "${text}", expected ${expected}; correct it`);
  };
}

/**
 * Lines of `.env` that look like settings but do not have the effect they suggest. They are not
 * errors because other programs may share the file: `DEBUG=express:*`, for example.
 */
export function findEnvWarnings(path: string): string[] {
  const file = join(dirname(path), '.env');
  return [...readEnvFile(file)].flatMap(([name, value]) => {
    const warning = value === '' ? undefined : findWarning(name, value);
    return warning === undefined ? [] : [`${file}: ${name} ${warning}`];
  });
}

function findWarning(name: string, value: string): string | undefined {
  const nearest = nearestName(name, settingNames);
  if (nearest === undefined) {
    const isOurs = /^(?:GOSSIP_)?RAFT_/.test(name);
    return isOurs ? 'is not read from this file; set it in the environment' : undefined;
  }
  if (nearest !== name) {
    // Short names are close to unrelated ones: NAME and HOME to TIME.
    const isTypo = nearest === name.toUpperCase() || nearest.includes('_');
    return isTypo ? `is ignored; did you mean ${nearest}?` : undefined;
  }
  if (name === 'DEBUG' && flagOf(value) === undefined) return 'is ignored; expected 1 or 0';
  return /^~|\$/.test(value) ? 'is used literally; ~ and $VARIABLE are not expanded' : undefined;
}

type Nodes = ClusterConfiguration['nodes'];

/** The address of one server, when it is not what the file says. */
export type OwnHost = { readonly id: string; readonly host: string | undefined };

export function withOwnHost(nodes: Nodes, { id, host }: OwnHost): Nodes {
  const node = nodes[id];
  if (node === undefined || host === undefined) return nodes;
  return Object.assign(Object.create(null) as Nodes, nodes, { [id]: { ...node, host } });
}

/** The first server of each machine has the port, the others there the next ones. */
function numbered(nodes: Nodes, first: number): Nodes {
  const next = new Map<string, number>();
  const changed = Object.entries(nodes).map(([id, node]) => {
    const port = next.get(canonicalHost(node.host)) ?? first;
    next.set(canonicalHost(node.host), port + 1);
    return [id, { ...node, port }] as const;
  });
  return Object.assign(Object.create(null) as Nodes, Object.fromEntries(changed));
}

/** A slash at its end says that it is a folder, and stays. */
const pathFrom = (folder: string, text: string): string =>
  `${resolve(folder, text)}${text.endsWith('/') ? '/' : ''}`;

function portOf(text: string): number | undefined {
  const port = /^\d{1,5}$/.test(text) ? Number(text) : 0;
  return port >= 1 && port <= 65_535 ? port : undefined;
}

const flagOf = (text: string): boolean | undefined =>
  /^(?:1|true)$/i.test(text) || (/^(?:0|false)$/i.test(text) ? false : undefined);

function hostOf(text: string): string | undefined {
  const interfaces = networkInterfaces();
  if (!Object.hasOwn(interfaces, text)) return parseHost(text);
  // A link-local IPv6 address needs a scope ID, which differs between machines.
  const usable = interfaces[text]?.filter(({ scopeid }) => !scopeid) ?? [];
  return (usable.find(({ family }) => family === 'IPv4') ?? usable[0])?.address;
}
