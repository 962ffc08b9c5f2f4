import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { loadSync } from '@grpc/proto-loader';
import { Command } from 'commander';
import { z } from 'zod';
import { requestProblems } from '../../src/api/core/problem.ts';
import { clusterErrors } from '../../src/common/errors/cluster-error.ts';
import { routes } from '../../src/gateway/app.ts';
import { parseConfiguration } from '../../src/index.ts';
import { machines } from '../../src/machines/runtime/registry.ts';
import { programPath } from './release-files.ts';

/** Lists the public surface, except for TypeScript types and encodings, as one line per item. */
export async function listSurface(): Promise<string[]> {
  const lines = [
    ...listRoutes(),
    ...listErrors(),
    ...listCommand(await loadProgram(), 'command'),
    ...listKvCommands(),
    ...listConfiguration(),
    ...listEnvironmentVariables(),
    ...listProto(),
    ...listMachines(),
  ];
  return [...new Set(lines)];
}

/**
 * Lists breaking changes between two listings of the public API. Removing a line is breaking,
 * except for a line `X requires Y`, where adding it to an already released X is breaking.
 */
export function findSurfaceBreaks(released: readonly string[], current: readonly string[]) {
  const [before, after] = [new Set(released), new Set(current)];
  const removed = released.filter(line => !after.has(line) && !line.includes(' requires '));
  const added = current.filter(
    line => !before.has(line) && before.has(line.replace(/ requires .*/, '')),
  );
  return [...removed.map(line => `missing: ${line}`), ...added.map(line => `new: ${line}`)];
}

function* listRoutes(): Generator<string> {
  for (const { method, path, query, headers, body } of routes) {
    const route = `route ${method.toUpperCase()} ${path.replaceAll(/([:*])\w+/g, '$1')}`;
    yield route;
    for (const [part, schema] of Object.entries({ query, headers, body: body?.schema })) {
      if (schema === undefined) continue;
      const json = z.toJSONSchema(schema, { io: 'input', unrepresentable: 'any' });
      yield* listSchema(`${route} ${part}`, json);
    }
  }
}

function* listSchema(parent: string, value: unknown): Generator<string> {
  const schema = value as z.core.JSONSchema.JSONSchema;
  const properties = Object.entries(schema.properties ?? {}) as [string, typeof schema][];
  const tag = properties.map(([, field]) => field.const).find(one => typeof one === 'string');
  const path = tag === undefined || !parent.includes(' body') ? parent : `${parent}(${tag})`;
  yield path;
  if (path.includes(' body')) yield* listTypes(schema.type).map(type => `${path}: ${type}`);
  for (const choice of schema.enum ?? []) yield `${path} = ${choice}`;
  for (const name of schema.required ?? []) yield `${path} requires ${name}`;
  for (const [name, field] of properties) yield* listSchema(`${path}.${name}`, field);
  for (const variant of schema.anyOf ?? schema.oneOf ?? []) yield* listSchema(path, variant);
  const element = schema.items ?? schema.additionalProperties;
  if (typeof element === 'object') yield* listSchema(`${path}[]`, element);
}

/** A field with several types accepts each of them, so it still matches the pin of a single one. */
const listTypes = (type: unknown): unknown[] =>
  type === undefined ? [] : [type, ...(Array.isArray(type) ? type : [])];

function* listErrors(): Generator<string> {
  for (const [code, { status }] of Object.entries(requestProblems)) yield `error ${code} ${status}`;
  for (const [code, { status, outcome }] of Object.entries(clusterErrors)) {
    yield `error ${code} ${status} ${outcome}`;
  }
  for (const code of ['notLeader', 'methodNotAllowed', 'badJson'] as const) {
    yield `error ${code} title "${requestProblems[code].title}"`;
  }
}

/** Imports the program and intercepts its command tree before it parses the arguments. */
async function loadProgram(): Promise<Command> {
  const { parseAsync } = Command.prototype;
  let program: Command | undefined;
  Command.prototype.parseAsync = async function (this: Command) {
    program = this;
    return this;
  };
  try {
    await import(pathToFileURL(programPath).href);
  } finally {
    Command.prototype.parseAsync = parseAsync;
  }
  if (program === undefined) throw new Error(`${programPath} did not call parseAsync`);
  return program;
}

function* listCommand(command: Command, parent: string): Generator<string> {
  for (const name of [command.name(), ...command.aliases()]) {
    const path = `${parent} ${name}`;
    yield path;
    for (const [index, { variadic, required }] of command.registeredArguments.entries()) {
      yield `${path} argument ${index}${variadic ? '...' : ''}`;
      if (required) yield `${path} requires argument ${index}`;
    }
    yield* listFlags(command, path);
    for (const child of command.commands) yield* listCommand(child, path);
  }
}

function* listFlags({ options }: Command, path: string): Generator<string> {
  for (const { long, short, envVar, argChoices = [], ...option } of options) {
    const flag = `${path} ${long}`;
    yield `${flag}${option.required ? ' VALUE' : ''}${option.variadic ? '...' : ''}`;
    if (short !== undefined) yield `${flag} short ${short}`;
    if (envVar !== undefined) yield `${flag} environment ${envVar}`;
    if (option.mandatory) yield `${path} requires ${long}`;
    yield* argChoices.map(choice => `${flag} = ${choice}`);
  }
}

/** `kv` parses its own commands and flags, so they are taken from its help. */
function listKvCommands(): string[] {
  const help = execFileSync(process.execPath, [programPath, 'kv', 'HELP'], { encoding: 'utf8' });
  return (help.match(/(?<=^\s*)[A-Z]{3,}|--[a-z-]+/gm) ?? []).map(word => `kv ${word}`);
}

/** A value for every configuration key that has no default. */
const optionalSettings = {
  num_nodes: 1,
  nodes: { n0: { host: 'localhost', port: 50_051, zone: 'a' } },
  timing: { profile: 'wan', heartbeatMs: 100, electionMs: 900, leaseMs: 800 },
  limits: { historyMaxHours: 1 },
  retention: { entriesMaxBytes: 1, entriesMaxHours: 1 },
  workloads: { drivers: ['process', 'docker', 'kubernetes', 'mock'], gatewayToken: 'x'.repeat(16) },
};

function* listConfiguration(): Generator<string> {
  const parse = (input: object) => {
    const parsed = parseConfiguration(input);
    if (parsed.type === 'invalid') throw new Error(`${parsed.field}: ${parsed.problem}`);
    return parsed.configuration;
  };
  // The second pass shows that each key with a default is also accepted as input.
  yield* listKeys('configuration', parse(parse(optionalSettings)));
  for (const timing of ['fast', 'default', 'wan', 'classroom']) {
    parse({ ...optionalSettings, timing });
    yield `configuration.timing = ${timing}`;
  }
}

function listKeys(path: string, value: unknown): string[] {
  const type = Array.isArray(value) ? 'array' : typeof value;
  const children = type === 'object' ? Object.entries(value ?? {}) : [];
  return [`${path}: ${type}`, ...children.flatMap(([key, one]) => listKeys(`${path}.${key}`, one))];
}

const variablePatterns = [
  /\b(?:GOSSIP_RAFT|RAFT|JOB|LOCK|SERVICE|MOCK)_[A-Z_]+\b/g,
  /\b(?:RPC_PORT|GATEWAY_PORT|LOG_PATH|NET_IFACE|LOAD_LEVEL_FILE|DOCKER_HOST|DEBUG|TIME)\b/g,
];

/**
 * Finds the names of environment variables by searching the bundled program and the scripts,
 * because there is no central list.
 */
function listEnvironmentVariables(): string[] {
  const find = (directory: string, extension: string): string[] =>
    readdirSync(directory)
      .filter(name => name.endsWith(extension))
      .map(name => join(directory, name));
  const scripts = [...find('.', '.sh'), ...find('scripts', '.sh')];
  const files = [
    ...scripts,
    ...['.js', '.cjs'].flatMap(extension => find(join(programPath, '..'), extension)),
  ];
  const code = files.map(path => readFileSync(path, 'utf8')).join('\n');
  const names = variablePatterns.flatMap(pattern => code.match(pattern) ?? []);
  return [
    ...scripts.map(path => `script ${path}`),
    ...names.sort((a, b) => (a < b ? -1 : 1)).map(name => `environment ${name}`),
  ];
}

type ProtoField = Record<'name' | 'number' | 'label' | 'type' | 'typeName', string>;
type ProtoDescriptor = { name: string; field?: ProtoField[]; value?: ProtoField[] };

function listProto(): string[] {
  const files = readdirSync('proto').filter(name => name.endsWith('.proto'));
  const definitions = loadSync(files, { includeDirs: ['proto'], keepCase: true });
  const describe = (isStream: boolean, { type }: { type: object }): string =>
    `(${isStream ? 'stream ' : ''}${(type as ProtoDescriptor).name})`;
  return Object.entries(definitions).flatMap(([owner, definition]) => {
    if (typeof definition.format !== 'string') {
      return Object.values(definition).map(
        ({ path, requestStream, requestType, responseStream, responseType }) =>
          `rpc ${path} ${describe(requestStream, requestType)} ${describe(responseStream, responseType)}`,
      );
    }
    const { field = [], value = [] } = definition.type as ProtoDescriptor;
    return [...field, ...value].map(({ name, number, label, type, typeName }) =>
      [`proto ${owner}.${name} =`, number, label, typeName || type].join(' ').trim(),
    );
  });
}

function* listMachines(): Generator<string> {
  for (const [index, { name, code, since, operations, conditions }] of machines.entries()) {
    yield `machine ${name} code ${code} since ${since}`;
    yield* machines.slice(index + 1).map(next => `machine ${name} runs before ${next.name}`);
    for (const [kind, rules] of Object.entries({ operation: operations, condition: conditions })) {
      for (const [key, rule] of Object.entries(rules)) {
        yield `${kind} ${name}.${key} code ${rule.code} since ${rule.since ?? since}`;
      }
    }
  }
}
