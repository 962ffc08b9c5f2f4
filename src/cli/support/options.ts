import { type Command, InvalidArgumentError, Option } from 'commander';
import {
  type Endpoint,
  hostRule,
  parseAddress,
  parseHost,
  problemOfAddress,
} from '../../common/addresses.ts';

/* Flags and numbers that several commands take. */

export const configOption = (): Option =>
  new Option('-c, --config <file>', 'the configuration of the cluster')
    .env('GOSSIP_RAFT_CONFIG')
    .argParser(nonEmpty)
    .default('cluster-configuration.json');
export const dataOption = (): Option =>
  new Option('-d, --data-dir <dir>', 'holds a folder for each server')
    .env('GOSSIP_RAFT_DATA_DIR')
    .argParser(nonEmpty);
export const formatOption = (): Option =>
  new Option('--log-format <format>', 'how lines are written')
    .choices(['text', 'json'])
    .default('text');

export const recordsOption = (): Option =>
  new Option('--text-records', 'keep the log, the term and the events as text files for people');

export const hostOption = (): Option =>
  new Option('--host <host>', 'the address on which HTTP is listened to')
    .argParser(parseHostArgument)
    .default('127.0.0.1');
export const unlistedAddressOption = (): Option =>
  new Option('--unlisted-address <address>', 'run a member that the configuration no longer lists')
    .argParser(parseAddressArgument)
    .hideHelp();
export const allowedHostsOption = (): Option =>
  new Option('--allowed-hosts <name...>', 'names under which it is reached, beside localhost');

/** What can be said in the environment, too, and by what name. */
const settingFlags = [
  [
    '--rpc-port <port>',
    'RPC_PORT',
    'of the first server on each machine; the others have the next',
  ],
  ['--gateway-port <port>', 'GATEWAY_PORT', 'where compose files are taken over TCP'],
  ['--log-path <path>', 'LOG_PATH', 'keep the decisions on services there, as JSON'],
  ['--net-iface <address>', 'NET_IFACE', 'where the others find this server'],
  [
    '--workloads',
    'GOSSIP_RAFT_WORKLOADS',
    'run services: node, sleep and python3, unless the file says more',
  ],
  ['--debug', 'DEBUG', 'log all that the protocol does'],
  ['--time', 'TIME', 'write down how long each phase of a request takes'],
] as const;

/** They count more than the environment: so they become a part of it, for our children, too. */
export function withSettings(command: Command): Command {
  const names = new Map<string, string>();
  for (const [flag, variable, text] of settingFlags) {
    const option = new Option(flag, `${text} (${variable})`);
    names.set(option.attributeName(), variable);
    command.addOption(option);
  }
  return command.hook('preAction', () => {
    for (const [name, variable] of names) {
      const said: unknown = command.getOptionValue(name);
      if (said !== undefined) process.env[variable] = said === true ? '1' : String(said);
    }
  });
}

export const wholeNumber =
  (least: number, most: number = Number.MAX_SAFE_INTEGER) =>
  (text: string): number => {
    const number = /^\d+$/.test(text) ? Number(text) : Number.NaN;
    if (number >= least && number <= most) return number;
    const limits = most === Number.MAX_SAFE_INTEGER ? `${least} on` : `${least} to ${most}`;
    throw new InvalidArgumentError(`Expected a whole number from ${limits}.`);
  };

function parseHostArgument(text: string): string {
  const host = parseHost(text);
  if (host === undefined) throw new InvalidArgumentError(hostRule);
  return host;
}

function parseAddressArgument(text: string): Endpoint {
  const problem = problemOfAddress(text);
  if (problem !== undefined) throw new InvalidArgumentError(problem);
  return parseAddress(text);
}

function nonEmpty(text: string): string {
  if (text !== '') return text;
  throw new InvalidArgumentError('Expected a path.');
}
