import { spawnSync } from 'node:child_process';
import { isDeepStrictEqual } from 'node:util';
import { createLocalWorkspace } from '../../../../src/cli/services/local-workspace.ts';
import { formatDiagnostic } from '../../../../src/orchestrator/compose/bad-deployment.ts';
import { inspectDeployment } from '../../../../src/orchestrator/compose/read-deployment.ts';
import { toAllowList } from '../../../../src/orchestrator/spec/requirements.ts';
import { listActualFacts } from './actual-facts.ts';
import { type Facts, listExpectedFacts, listMountPaths } from './expected-facts.ts';

export type Invocation = {
  readonly folder: string;
  /** Empty for the default files. */
  readonly files: readonly string[];
  readonly variables?: Readonly<Record<string, string>>;
  readonly profiles?: readonly string[];
  readonly envFiles?: readonly string[];
};
export type Comparison = {
  readonly hasBuild: boolean;
  /** The errors of `deploy --check`. */
  readonly errors: readonly string[];
  /** Values that differ from the reference, with a warning about their key and without one. */
  readonly warned: readonly string[];
  readonly silent: readonly string[];
};

/** Reads a project with `docker-compose config` and with our reader. Undefined if the former refuses it. */
export function compareWithReference(invocation: Invocation): Comparison | undefined {
  const { folder, files, profiles, envFiles } = invocation;
  const variables = {
    PATH: process.env['PATH'] ?? '',
    HOME: '/home/user',
    PWD: folder,
    ...invocation.variables,
  };
  const flags = Object.entries({ '--file': files, '--profile': profiles, '--env-file': envFiles });
  const args = flags.flatMap(([flag, values = []]) => values.flatMap(value => [flag, value]));
  const reference = spawnSync('docker-compose', [...args, 'config', '--format', 'json'], {
    ...{ cwd: folder, env: variables, encoding: 'utf8', timeout: 60_000 },
  });
  if (reference.error !== undefined) throw reference.error;
  if (reference.status !== 0) return undefined;
  const services: object[] = Object.values(JSON.parse(reference.stdout).services ?? {});
  if (services.length === 0) return undefined;
  const hasBuild = services.some(service => 'build' in service);
  const from = {
    workspace: createLocalWorkspace(variables, folder),
    paths: files,
    profiles,
    envFiles,
  };
  const takenPorts = new Set<number>();
  const check = inspectDeployment({ from }, { takenPorts, allow: undefined });
  // Read it again as a cluster with the printed allow list would, plus Compose's default address.
  const needed = toAllowList(check.deployment?.requirements ?? []);
  const allow = { ...needed, addresses: [...(needed.addresses ?? []), '0.0.0.0'] };
  const { deployment, failure, warnings } = check.failure
    ? check
    : inspectDeployment({ from }, { takenPorts, allow });
  if (failure !== undefined || deployment === undefined)
    return {
      hasBuild,
      errors: (failure?.errors ?? []).map(formatDiagnostic),
      warned: [],
      silent: [],
    };
  // The reference makes relative paths absolute, so they are recognized by the top-level folder.
  const root = `${folder.split('/', 3).join('/')}/`;
  const isRelative = (path: string): boolean => `${path}/`.startsWith(root);
  const expected = listExpectedFacts(reference.stdout, { variables, isRelative });
  const mountPaths = listMountPaths(reference.stdout);
  const isWarned = ([key]: readonly [string, string]): boolean =>
    warnings.some(({ message }) => isAbout(message, mountPaths.get(key) ?? key));
  const differences = listDifferences(expected, listActualFacts(deployment));
  const format = ([key, text]: readonly [string, string]): string => `${key}: ${text}`;
  const [warned, silent] = [
    differences.filter(isWarned),
    differences.filter(entry => !isWarned(entry)),
  ];
  return { hasBuild, errors: [], warned: warned.map(format), silent: silent.map(format) };
}

function isAbout(warning: string, key: string): boolean {
  if (key === 'name') return warning.startsWith('the deployment is named');
  const [, path = ''] = /^"(services\.[^"]+\.[^"]+)"/.exec(warning) ?? [];
  if (path.endsWith('.volumes_from'))
    return key === path || key.startsWith(path.replace(/volumes_from$/, 'mount '));
  if (path.endsWith('.network_mode'))
    return key === path || key === path.replace(/network_mode$/, 'networks');
  return path !== '' && `${key}.`.startsWith(`${path}.`);
}

/** The values that Docker uses for a key that is not set. */
const defaults: Readonly<Record<string, unknown>> = {
  ...{ scale: 1, stop_grace_period: 10_000, 'healthcheck.retries': 3 },
  ...{ 'healthcheck.interval': 30_000, 'healthcheck.timeout': 30_000 },
};

/** Maps every way of saying "not set" to undefined. */
function normalize(key: string, value: unknown): unknown {
  const [, defaultValue] =
    Object.entries(defaults).find(([name]) => key.endsWith(`.${name}`)) ?? [];
  if (/\.(?:environment\.|mount )|\.(?:entrypoint|scale|stop_grace_period)$/.test(key))
    return value === defaultValue ? undefined : value;
  const isEmpty = !value || (typeof value === 'object' && Object.keys(value).length === 0);
  return isEmpty || value === defaultValue ? undefined : value;
}

function listDifferences(expected: Facts, actual: Facts): (readonly [key: string, text: string])[] {
  for (const [key, value] of expected) {
    if (!key.endsWith('.healthcheck.test') || !Array.isArray(value)) continue;
    const [kind, ...args] = value;
    expected.set(key, kind === 'CMD-SHELL' ? ['/bin/sh', '-c', ...args] : args);
    if (kind === 'NONE') expected.set(key.replace(/test$/, 'disable'), true);
  }
  const isMoot = (key: string): boolean =>
    key.endsWith('.update_config.order')
      ? !expected.has(key)
      : expected.get(key.replace(/(?<=\.healthcheck\.)(?!disable)\w+$/, 'disable')) === true &&
        /\.healthcheck\.(?!disable)/.test(key);
  return [...new Set([...expected.keys(), ...actual.keys()])].flatMap(key => {
    const [wanted, found] = [normalize(key, expected.get(key)), normalize(key, actual.get(key))];
    if (isMoot(key) || isDeepStrictEqual(wanted, found)) return [];
    return [
      [
        key,
        `expected ${JSON.stringify(wanted)}, got ${JSON.stringify(found)}`.slice(0, 400),
      ] as const,
    ];
  });
}
