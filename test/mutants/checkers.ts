import type { Checker } from './checker.ts';

/**
 * Checker suites are loaded lazily, because each mutant runs in a new process and needs only a few.
 */
export const suites = {
  access: () => import('./checkers/access.ts'),
  core: () => import('./checkers/core.ts'),
  restore: () => import('./checkers/restore.ts'),
  retention: () => import('./checkers/retention.ts'),
  slowness: () => import('./checkers/slowness.ts'),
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

const suitesByModule: Readonly<Record<string, readonly Suite[]>> = {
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
  restore: 'restore',
  retention: 'retention',
  slowness: 'slowness',
  handOver: 'slowness',
  tls: 'tls',
  tree: 'tree',
  textFiles: 'gateway',
  gateway: 'gateway',
};

/** Returns whether mutants in this category use dedicated checkers instead of the simulator. */
export const hasDedicatedCheckers = (focus: string): boolean => Object.hasOwn(suiteByFocus, focus);

/**
 * Loads the dedicated checkers for `focus` or, if there are none, those for the mutated modules.
 */
export async function loadCheckers(
  focus: string,
  modules: readonly string[],
): Promise<readonly Checker[]> {
  const dedicated = suiteByFocus[focus];
  const selected =
    dedicated === undefined ? modules.flatMap(name => suitesByModule[name] ?? []) : [dedicated];
  const loaded = await Promise.all([...new Set(selected)].map(suite => suites[suite]()));
  const applies = ({ modules: covered = [], focus: checkerFocus }: Checker): boolean =>
    dedicated === undefined ? covered.some(name => modules.includes(name)) : checkerFocus === focus;
  return loaded.flatMap(({ checkers }) => checkers).filter(applies);
}
