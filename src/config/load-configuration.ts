/*
 * This module reads and validates the configuration file and the environment. The entry point is
 * `loadConfiguration`, and the schema is in `cluster-configuration.ts`.
 */

import { createHash } from 'node:crypto';
import { readFileSync, statSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { z } from 'zod';
import { assertArgument, stringSchema } from '../common/errors/arguments.ts';
import { StartupError } from '../common/errors/startup-error.ts';
import { requireText } from '../common/platform/decode-text.ts';
import { mebibyte } from '../common/types.ts';
import type { BindAddress } from './bind-address.ts';
import { type ClusterConfiguration, parseConfiguration } from './cluster-configuration.ts';
import { applyClientEnvFile, withEnvironment } from './environment.ts';
import { type JsonDocument, readJsonDocument, type TextPosition } from './json-document.ts';
import { resolveSecurityPaths, type SecuritySettings } from './security-settings.ts';
import { SettingSources } from './setting-sources.ts';
import {
  completeConfiguration,
  isXml,
  joinXmlConfigurations,
  readXmlConfiguration,
} from './xml-configuration.ts';

export type LoadedConfiguration = ClusterConfiguration & {
  /** Path of the configuration file. */
  readonly path: string;
  /** `dataDirectory` as an absolute path. */
  readonly dataRoot: string;
  /** Problems in the file that do not prevent its use. */
  readonly warnings: readonly string[];
  /** Name of the server that the file belongs to. Set only for per-server XML files. */
  readonly ownServer?: string;
  /** Set by a server with a bind address, for its embedded gateway and its agent. */
  readonly localServer?: { readonly id: string; readonly bind: BindAddress } | undefined;
};

const fileMaxBytes = mebibyte;

/**
 * Reads and validates a JSON or XML configuration file, then applies overrides from `environment`
 * (default `process.env`) and from the `.env` file next to it. Throws a StartupError if invalid.
 */
export const loadConfiguration = (
  path: string,
  environment: NodeJS.Dict<string> = process.env,
): LoadedConfiguration => {
  assertArgument('loadConfiguration', 'path', stringSchema, path);
  assertArgument('loadConfiguration', 'environment', z.object({}), environment);
  const configuration = withEnvironment(loadFile(path), path, environment);
  const warnings = new SettingSources(path, environment).listWarnings();
  return { ...configuration, warnings: [...configuration.warnings, ...warnings] };
};

/** Loads the configuration for `connect()`, ignoring `.env` lines that a client does not use. */
export function loadClientConfiguration(path: string): LoadedConfiguration {
  const configuration = loadFile(path);
  return { ...configuration, nodes: applyClientEnvFile(configuration.nodes, path) };
}

/** Loads the `security` section, which the environment cannot override. */
export const loadSecuritySettings = (path: string): SecuritySettings | undefined =>
  loadFile(path).security;

function loadFile(path: string): LoadedConfiguration {
  const text = readText(path);
  if (isXml(text)) return loadXml(path, text);
  const document = readJson(path, text);
  const parseResult = parseConfiguration(document.value);
  if (parseResult.type === 'invalid') {
    const position = formatPosition(document.locate(parseResult.path));
    const location = parseResult.field === '' ? 'the document' : `the field ${parseResult.field}`;
    throw new StartupError(`${path}: ${position}: ${location}: ${parseResult.problem}; correct it`);
  }
  const { configuration } = parseResult;
  const { statefulSet } = configuration;
  return {
    ...configuration,
    ...(configuration.security && { security: resolveSecurityPaths(configuration.security, path) }),
    ...(statefulSet && {
      statefulSet: {
        ...statefulSet,
        serviceAccount: resolve(dirname(path), statefulSet.serviceAccount),
      },
    }),
    path,
    dataRoot: resolve(dirname(path), configuration.dataDirectory),
    warnings: collectWarnings(path, document, configuration),
  };
}

/** Loads one server's XML file, which also lists all its peers. */
function loadXml(path: string, text: string): LoadedConfiguration {
  const xmlConfig = readXmlConfiguration(path, text);
  const configuration = completeConfiguration(joinXmlConfigurations([xmlConfig]), [path]);
  const dataRoot = resolve(dirname(path), configuration.dataDirectory);
  return {
    ...configuration,
    ...(configuration.security && { security: resolveSecurityPaths(configuration.security, path) }),
    path,
    dataRoot,
    warnings: xmlConfig.warnings,
    ownServer: xmlConfig.own.id,
  };
}

const formatPosition = ({ line, column }: TextPosition): string => `line ${line}, column ${column}`;

function readJson(path: string, text: string): JsonDocument {
  const document = readJsonDocument(text);
  if (document.type === 'notJson') {
    const location = `${formatPosition(document.position)}: ${document.problem}`;
    throw new StartupError(`${path} is not JSON (${location}); ${document.advice}`);
  }
  const [duplicateKey] = document.repeated;
  if (duplicateKey === undefined) return document;
  const { field, position } = duplicateKey;
  const reason = 'duplicate key';
  throw new StartupError(
    `${path}: ${formatPosition(position)}: the field ${field}: ${reason}; remove one`,
  );
}

function readText(path: string): string {
  const loadError = (reason: string): StartupError =>
    new StartupError(
      `cannot load the configuration ${path}: ${reason}; pass one with --config FILE`,
    );
  try {
    // Reading a pipe or a device could block forever.
    const stat = statSync(path);
    if (!stat.isFile()) throw loadError('not a regular file');
    if (stat.size > fileMaxBytes) throw loadError(`larger than ${fileMaxBytes} bytes`);
    return requireText(readFileSync(path), path);
  } catch (error) {
    if (error instanceof StartupError) throw error;
    const { code } = error as NodeJS.ErrnoException;
    if (code !== 'ENOENT') throw loadError(`it cannot be read (${code})`);
    throw new StartupError(
      `${loadError('no such file').message}. To create one, run "gossip-raft dev" for a cluster on ` +
        'this machine, or "gossip-raft init NAME=HOST:PORT..." for one on several',
    );
  }
}

function collectWarnings(
  path: string,
  document: JsonDocument,
  { num_nodes, nodes }: ClusterConfiguration,
): string[] {
  const warnings: string[] = [];
  const warn = (field: string, problem: string): void => {
    const position = formatPosition(document.locate([field]));
    warnings.push(`${path}: ${position}: ${problem}`);
  };
  const serverCount = Object.keys(nodes).length;
  if (num_nodes !== undefined && num_nodes !== serverCount) {
    const serverCountText = serverCount === 1 ? '1 server' : `${serverCount} servers`;
    warn('num_nodes', `num_nodes is ${num_nodes}, but nodes lists ${serverCountText}; using nodes`);
  }
  if (Object.values(nodes).filter(({ voter }) => voter !== false).length === 2) {
    const noun = serverCount === 2 ? 'servers' : 'voters';
    warn('nodes', `a cluster of 2 ${noun} needs both for a quorum and tolerates no failure; use 3`);
  }
  for (const [id, { voter, priority = 0 }] of Object.entries(nodes)) {
    if (voter === false && priority > 0)
      warn('nodes', `the priority of ${id} has no effect, because a non-voter never leads`);
  }
  return warnings;
}

/**
 * Hashes the member list, so that servers with different lists never bootstrap a cluster together.
 * Addresses are omitted, because they may differ from one peer to another. A voter contributes only
 * its name, as in releases without non-voters.
 */
export function hashMembers({ nodes }: ClusterConfiguration): string {
  const lines = Object.entries(nodes).map(([id, { voter }]) =>
    voter === false ? `${id} non-voter` : id,
  );
  return createHash('sha256').update(lines.sort(byCodeUnits).join('\n')).digest('hex').slice(0, 16);
}

const byCodeUnits = (a: string, b: string): number => (a < b ? -1 : 1);
