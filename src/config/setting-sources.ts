import { existsSync } from 'node:fs';
import { dirname, join, resolve, sep } from 'node:path';
import { nearestName } from '../common/errors/did-you-mean.ts';
import { StartupError } from '../common/errors/startup-error.ts';
import { readEnvFile } from './env-file.ts';
import { isOwnFolder } from './own-folder.ts';

/*
 * Finds the settings in the environment and in the `.env` file next to the configuration file. Some
 * also have a short name without the prefix. To an application, a name such as `LOG_PATH` means
 * something else, so `.env` supplies short names only in a folder of our own.
 */

export type Environment = NodeJS.Dict<string>;

export const shortNames = [
  'LOG_PATH',
  'DEBUG',
  'NET_IFACE',
  'TIME',
  'RPC_PORT',
  'GATEWAY_PORT',
] as const;
const prefix = 'GOSSIP_RAFT_';
const settingNames = [
  ...shortNames.map(name => `${prefix}${name}` as const),
  'GOSSIP_RAFT_BIND',
  'GOSSIP_RAFT_WORKLOADS',
  'GOSSIP_RAFT_FEATURE_LEVEL',
  'GOSSIP_RAFT_ZONE',
] as const;
type SettingName = (typeof settingNames)[number];

type Source = {
  /** The source's name in messages. */
  readonly label: string;
  readonly variables: ReadonlyMap<string, string | undefined>;
  /** The short names that are settings in this source. */
  readonly shortNames: readonly string[];
};

/** The variables of the configuration file at `path`. The environment takes precedence over `.env`. */
export class SettingSources {
  readonly #environment: Source;
  readonly #file: Source;

  /** Only a problem in `.env` that affects one of `names` is an error. */
  constructor(
    path: string,
    environment: Environment,
    names: readonly SettingName[] = settingNames,
  ) {
    const folder = resolve(dirname(path));
    const file = join(dirname(path), '.env');
    const isOwn = isOwnFolder(folder);
    const fileShortNames = isOwn ? shortNames : [];
    const fileNames = names.flatMap(name => listVariables(name, fileShortNames));
    const variables = readEnvFile(file, fileNames);
    this.#file = { label: file, variables, shortNames: fileShortNames };
    // An application loads its `.env` into the process. A caller's own object is meant for us.
    const isInPackage = isOtherPackage(folder) || isBelowOtherPackage(folder);
    const isInherited = (name: string): boolean =>
      environment === process.env && (isInPackage || (!isOwn && variables.has(name)));
    this.#environment = {
      label: 'the environment',
      variables: new Map(Object.entries(environment)),
      shortNames: shortNames.filter(name => !isInherited(name)),
    };
  }

  /** Returns undefined if the setting is unset or empty. Throws a StartupError if `parse` refuses it. */
  read<Value>(
    name: SettingName,
    parse: (text: string) => Value | undefined,
    expectedFormat: string,
  ): Value | undefined {
    const found = this.#find(name);
    if (found === undefined) return undefined;
    const { source, variable, text } = found;
    if (source === this.#file && text.includes('\uFFFD'))
      throw new StartupError(
        `${source.label}: ${variable} is not valid UTF-8; save the file as UTF-8`,
      );
    const value = parse(text);
    if (value !== undefined) return value;
    throw new StartupError(
      `${source.label}: ${variable} is "${text}", expected ${expectedFormat}; correct it`,
    );
  }

  /** Returns the variables of `.env` that take effect. */
  listFileSettings(): string[] {
    return settingNames
      .map(name => this.#find(name))
      .flatMap(found => (found?.source === this.#file ? found.variable : []));
  }

  /**
   * Describes variables that look like settings but do not have the effect they suggest. They are
   * not errors, because other programs may share them: `DEBUG=express:*`, for example.
   */
  listWarnings(): string[] {
    const { label, variables } = this.#file;
    const known = settingNames.flatMap(name => listVariables(name, this.#file.shortNames));
    const mistakes = [...variables].flatMap(([name, value]) => {
      const mistake = value && findMistake(name, value, known);
      return mistake ? `${label}: ${name} ${mistake}` : [];
    });
    return [...mistakes, ...this.#describeIgnored()];
  }

  #describeIgnored(): string[] {
    // Nearly every application has `DEBUG`, and ignoring it changes only the log.
    return shortNames
      .filter(name => name !== 'DEBUG' && this.#find(`${prefix}${name}`) === undefined)
      .flatMap(name => {
        const source = [this.#environment, this.#file].find(
          candidate => !candidate.shortNames.includes(name) && candidate.variables.get(name),
        );
        return source === undefined
          ? []
          : `${source.label}: ${name} is left to your application; if it is meant for the cluster, rename it to ${prefix}${name}`;
      });
  }

  #find(name: SettingName) {
    return [this.#environment, this.#file]
      .flatMap(source =>
        listVariables(name, source.shortNames).map(variable => ({
          source,
          variable,
          text: source.variables.get(variable) ?? '',
        })),
      )
      .find(({ text }) => text !== '' && !isServiceLink(text));
  }
}

export const parseBoolean = (text: string): boolean | undefined =>
  /^(?:1|true)$/i.test(text) || (/^(?:0|false)$/i.test(text) ? false : undefined);

const listVariables = (name: SettingName, allowedShortNames: readonly string[]): string[] => [
  name,
  ...allowedShortNames.filter(short => name === `${prefix}${short}`),
];

/** Kubernetes sets `GOSSIP_RAFT_GATEWAY_PORT` to such a URL if a Service is named `gossip-raft-gateway`. */
const isServiceLink = (text: string): boolean => text.startsWith('tcp://');

/** Whether the folder has a Node.js application, whose environment an embedded server shares. */
const isOtherPackage = (folder: string): boolean =>
  existsSync(join(folder, 'package.json')) && !isOwnFolder(folder);

/** Whether this process runs in such a folder, and that contains `folder`. */
const isBelowOtherPackage = (folder: string): boolean =>
  folder.startsWith(`${process.cwd()}${sep}`) && isOtherPackage(process.cwd());

function findMistake(name: string, value: string, known: readonly string[]): string | undefined {
  const closestSetting = nearestName(name, known);
  if (closestSetting === undefined) {
    const hasRaftPrefix = /^(?:GOSSIP_)?RAFT_/.test(name);
    return hasRaftPrefix ? 'is not read from this file; set it in the environment' : undefined;
  }
  if (closestSetting !== name) {
    // Report a typo only for a difference in case or for a setting with an underscore. Short names
    // give false matches: NAME and HOME both resemble TIME.
    const isTypo = closestSetting === name.toUpperCase() || closestSetting.includes('_');
    return isTypo ? `is ignored; did you mean ${closestSetting}?` : undefined;
  }
  if (name.endsWith('DEBUG') && parseBoolean(value) === undefined)
    return 'is ignored; expected 1 or 0';
  return /^~|\$/.test(value) ? 'is used literally; ~ and $VARIABLE are not expanded' : undefined;
}
