import type { Checker } from './checker.ts';
import { type Mutant, seedOnlyFocuses } from './mutant.ts';

/**
 * Checker suites are loaded lazily, because each mutant runs in a new process and needs only a few.
 */
export const suites = {
  access: () => import('./checkers/access.ts'),
  core: () => import('./checkers/core.ts'),
  regions: () => import('./checkers/regions.ts'),
  restore: () => import('./checkers/restore.ts'),
  retention: () => import('./checkers/retention.ts'),
  slowness: () => import('./checkers/slowness.ts'),
  statefulSet: () => import('./checkers/stateful-set.ts'),
  tls: () => import('./checkers/tls.ts'),
  tree: () => import('./checkers/tree.ts'),
  discovery: () => import('./checkers/discovery.ts'),
  agentAccess: () => import('./checkers/agent-access.ts'),
  etcd: () => import('./checkers/etcd.ts'),
  limits: () => import('./checkers/limits.ts'),
  host: () => import('./checkers/host.ts'),
  storage: () => import('./checkers/storage.ts'),
  machines: () => import('./checkers/machines.ts'),
  gateway: () => import('./checkers/gateway.ts'),
};
export type Suite = keyof typeof suites;

/** These suites wait for sockets or timers, so they would time out at idle priority. */
export const realTimeSuites: readonly Suite[] = [
  'access',
  'agentAccess',
  'tls',
  'discovery',
  'etcd',
  'limits',
  'gateway',
];

const suitesByModule: Readonly<Record<string, readonly Suite[]>> = {
  backup: ['host'],
  cli: ['host'],
  consensus: ['core'],
  transport: ['core'],
  host: ['host', 'storage'],
  orchestrator: ['host'],
  common: ['host'],
  machines: ['host'],
  server: ['host'],
  formats: ['storage'],
  storage: ['storage'],
};
const suiteByFocus: Readonly<Record<string, Suite>> = {
  access: 'access',
  machines: 'machines',
  keys: 'machines',
  etcd: 'etcd',
  jobs: 'machines',
  bullmq: 'machines',
  services: 'machines',
  agentAccess: 'agentAccess',
  discovery: 'discovery',
  legacy: 'machines',
  limits: 'limits',
  losses: 'retention',
  regions: 'regions',
  restore: 'restore',
  retention: 'retention',
  slowness: 'slowness',
  handOver: 'slowness',
  statefulSet: 'statefulSet',
  tls: 'tls',
  tree: 'tree',
  textFiles: 'gateway',
  gateway: 'gateway',
};

/** Returns whether mutants in this category use dedicated checkers instead of the simulator. */
export const hasDedicatedCheckers = (focus: string): boolean => Object.hasOwn(suiteByFocus, focus);

/** Returns the dedicated suite for `focus` or, if there is none, those for the mutated modules. */
export function listSuites(focus: string, modules: readonly string[]): readonly Suite[] {
  if (seedOnlyFocuses.some(name => name === focus)) return [];
  const dedicated = suiteByFocus[focus];
  if (dedicated !== undefined) return [dedicated];
  return [...new Set(modules.flatMap(name => suitesByModule[name] ?? []))];
}

export async function loadCheckers(
  focus: string,
  modules: readonly string[],
): Promise<readonly Checker[]> {
  const loaded = await Promise.all(listSuites(focus, modules).map(suite => suites[suite]()));
  const applies = ({ modules: covered = [], focus: checkerFocus }: Checker): boolean =>
    hasDedicatedCheckers(focus)
      ? checkerFocus === focus
      : covered.some(name => modules.includes(name));
  return loaded.flatMap(({ checkers }) => checkers).filter(applies);
}

/** Returns the arguments by which a mutant selects its checkers. */
export const getScope = ({ focus, edits }: Mutant): [focus: string, modules: string[]] => [
  focus ?? 'all',
  [...new Set(edits.map(({ file }) => file.split('/')[1] ?? ''))],
];
