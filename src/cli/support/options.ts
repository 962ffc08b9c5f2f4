import { type Command, InvalidArgumentError, Option } from 'commander';
import {
  type Endpoint,
  findAddressError,
  invalidHostMessage,
  parseAddress,
  parseHost,
} from '../../common/addresses.ts';

/* Options and argument parsers shared by several commands. */

const defaultConfiguration = 'cluster-configuration.json';

/** Whether the user has named the file of `configOption`. Its parser never returns the default. */
export const isNamedConfiguration = (config: string): boolean => config !== defaultConfiguration;

export const configOption = (): Option =>
  new Option('-c, --config <file>', 'cluster configuration file')
    .env('GOSSIP_RAFT_CONFIG')
    .argParser(text => (text === defaultConfiguration ? `./${text}` : parseNonEmptyPath(text)))
    .default(defaultConfiguration);
export const dataDirOption = (): Option =>
  new Option(
    '-d, --data-dir <dir>',
    'parent of the per-server data directories; overrides the configured dataDirectory',
  )
    .env('GOSSIP_RAFT_DATA_DIR')
    .argParser(parseNonEmptyPath);
export const logFormatOption = (): Option =>
  new Option('--log-format <format>', 'format of log lines')
    .choices(['text', 'json'])
    .default('text');

export const textRecordsOption = (): Option =>
  new Option('--text-records', 'mirror the log, metadata and events to text files in logs_node_N/');

export const hostOption = (): Option =>
  new Option('--host <host>', 'address that the HTTP server listens on')
    .argParser(parseHostArgument)
    .default('127.0.0.1');
export const unlistedAddressOption = (): Option =>
  new Option('--unlisted-address <address>', 'run a member that the configuration no longer lists')
    .argParser(parseAddressArgument)
    .hideHelp();
export const allowedHostsOption = (): Option =>
  new Option(
    '--allowed-hosts <name...>',
    'Host header names to accept besides localhost and IP addresses',
  );

export const caOption = (): Option =>
  new Option(
    '--ca <file>',
    "CA certificates to trust (default: the configuration's ca.pem)",
  ).argParser(parseNonEmptyPath);

/**
 * Adds `--token-file` and `--ca` to a command. No flag takes the token itself, because other local
 * users can read a process's arguments.
 */
export function addAccessOptions(command: Command, ca: () => Option = caOption): Command {
  const help = 'file with an access token (default: the token in GOSSIP_RAFT_TOKEN)';
  return command
    .addOption(new Option('--token-file <file>', help).argParser(parseNonEmptyPath))
    .addOption(ca());
}

/** Flags that override an environment variable, as [flag, variable, help]. */
const settingFlags = [
  [
    '--rpc-port <port>',
    'GOSSIP_RAFT_RPC_PORT',
    'gRPC port of the first server on each host, counting up for the others; overrides the ' +
      'configured ports',
  ],
  [
    '--gateway-port <port>',
    'GOSSIP_RAFT_GATEWAY_PORT',
    'TCP port that accepts compose files, 9093 by default; enables services',
  ],
  [
    '--log-path <path>',
    'GOSSIP_RAFT_LOG_PATH',
    'file or directory for a JSON log of service placement decisions',
  ],
  [
    '--net-iface <address>',
    'GOSSIP_RAFT_NET_IFACE',
    'address or network interface to listen on and announce; overrides the configured host',
  ],
  [
    '--bind <address>',
    'GOSSIP_RAFT_BIND',
    'HOST[:PORT] to listen on, while peers and clients keep using the configured address',
  ],
  [
    '--workloads',
    'GOSSIP_RAFT_WORKLOADS',
    'enable services, and default capabilities for containers; unless "workloads" is configured, only node, sleep and python3 may run',
  ],
  ['--debug', 'GOSSIP_RAFT_DEBUG', 'log every protocol event'],
  ['--time', 'GOSSIP_RAFT_TIME', 'record the duration of each phase of a deployment request'],
] as const;

/**
 * Adds the flags that override environment variables. Their values are copied to `process.env`, so
 * that child processes inherit them.
 */
export function addSettingFlags(command: Command): Command {
  const variableByOption = new Map<string, string>();
  for (const [flag, variable, text] of settingFlags) {
    const option = new Option(flag, `${text} (${variable})`);
    variableByOption.set(option.attributeName(), variable);
    command.addOption(option);
  }
  return command.hook('preAction', () => {
    for (const [name, variable] of variableByOption) {
      const value: unknown = command.getOptionValue(name);
      if (value !== undefined) process.env[variable] = value === true ? '1' : String(value);
    }
  });
}

export const integerParser =
  (min: number, max: number = Number.MAX_SAFE_INTEGER) =>
  (text: string): number => {
    const number = /^\d+$/.test(text) ? Number(text) : Number.NaN;
    if (number >= min && number <= max) return number;
    const rangeText =
      max === Number.MAX_SAFE_INTEGER ? `of at least ${min}` : `from ${min} to ${max}`;
    throw new InvalidArgumentError(`Expected an integer ${rangeText}.`);
  };

export function parseHostArgument(text: string): string {
  const host = parseHost(text);
  if (host === undefined) throw new InvalidArgumentError(invalidHostMessage);
  return host;
}

function parseAddressArgument(text: string): Endpoint {
  const problem = findAddressError(text);
  if (problem !== undefined) throw new InvalidArgumentError(problem);
  return parseAddress(text);
}

function parseNonEmptyPath(text: string): string {
  if (text !== '') return text;
  throw new InvalidArgumentError('Expected a path.');
}

export const machineOption = (): Option =>
  new Option(
    '--machine <file>',
    'load the state machines that this module exports by default; may be repeated',
  ).argParser((file, files: readonly string[] = []) => [...files, file]);

/** Parses an option that can be repeated. */
export const collect = (value: string, values: readonly string[] = []): string[] => [
  ...values,
  value,
];
