import { readdirSync } from 'node:fs';
import { sep } from 'node:path';

/* Assigns each test file to one stage. The lists hold path prefixes, relative to `test`. */

export const stages = [
  'fast',
  'mutants',
  'simulation',
  'cluster',
  'compatibility',
  'containers',
  'package',
  'systems',
] as const;
export type Stage = (typeof stages)[number];

/** Tests that need a container engine, Kubernetes, Docker Compose or systemd. */
const containers = [
  'e2e/container-',
  'e2e/containers.',
  'e2e/deployment/',
  'e2e/discovery/',
  'e2e/etcd/kubernetes.',
  'e2e/volumes.',
  'orchestrator/compose/reference/',
  'orchestrator/drivers/container/compose-file.',
];

/** Tests that install the package in another project, or build its site. */
const packaging = [
  'e2e/git-install.',
  'e2e/jest.',
  'e2e/package.',
  'e2e/package-managers.',
  'e2e/site.',
  'e2e/yarn.',
];

/** Tests that race a timeout, run many servers, share Podman's state or flood the disk with writes. */
const exclusive = [
  ...packaging,
  'cli/startup/unbundled-cli.',
  'compatibility/programs/',
  'compatibility/upgrades/',
  'docs/browser-streams.',
  'e2e/benchmark.',
  'e2e/clocks.',
  'e2e/console/',
  'e2e/container-',
  'e2e/containers.',
  'e2e/continuous-backup/',
  'e2e/deployment/',
  'e2e/discovery/',
  'e2e/election-timeout.',
  'e2e/etcd/etcd3.',
  'e2e/etcd/kubernetes.',
  'e2e/failover.',
  'e2e/job-workers.',
  'e2e/journal/bad-bits.',
  'e2e/journal/lost-start.',
  'e2e/journal/missing-entries.',
  'e2e/journal/new-member.',
  'e2e/journal/orders-and-logs.',
  'e2e/journal/recover-during-download.',
  'e2e/large-cluster.',
  'e2e/large-values.',
  'e2e/leader-paths.',
  'e2e/machine-isolation.',
  'e2e/machine-mistakes.',
  'e2e/many-watches.',
  'e2e/partition.',
  'e2e/regions/',
  'e2e/relay.',
  'e2e/replication-tree.',
  'e2e/retry-records.',
  'e2e/rolling-',
  'e2e/security-rollout.',
  'e2e/service-faults.',
  'e2e/service-outage.',
  'e2e/service-proxy.',
  'e2e/service-relay.',
  'e2e/service-restarts.',
  'e2e/services.',
  'e2e/slow-cluster.',
  'e2e/ttl-leader-changes.',
  'e2e/volumes.',
  'e2e/watchers.',
  'e2e/windows-rules.',
  'gateway/kv/lock-routes.',
  'sdk/client/failover.',
  'sdk/endpoints/',
  'sdk/jobs/access.',
  'sdk/jobs/prefetch.',
  'sdk/jobs/worker-faults.',
  'sdk/jobs/workers.',
  'systems/',
];

/** Files whose tests mostly wait, and do so side by side. Other cluster files run theirs in turn. */
const concurrent = ['sdk/endpoints/'];

/**
 * The slow tests that the gate runs: one for each feature, usually its quickest. They must need
 * only the packages that `.ci/run` installs for the gate.
 * `test/smoke` covers backups, locks and membership on a real cluster.
 */
const gate: Readonly<Record<string, readonly string[]>> = {
  simulation: ['simulation/gate-seeds.'],
  failover: ['sdk/client/failover.'],
  upgrade: ['compatibility/upgrades/previous-level.'],
  security: ['server/access/enforcement.'],
  startScripts: ['e2e/scripts.'],
  storage: ['e2e/corrupt-files.'],
  retention: ['e2e/journal/new-member.'],
  divergence: ['e2e/diverged-replica.'],
  monitoring: ['e2e/observability.'],
  httpApi: ['e2e/curl-examples.'],
  keysAndJournal: ['sdk/client/conformance.', 'gateway/kv/watch-routes.'],
  jobs: ['sdk/jobs/conformance.'],
  bullmq: ['sdk/bullmq/conformance.'],
  customMachines: ['sdk/client/machine.'],
  etcdApi: ['e2e/etcd/etcdctl.'],
  services: ['e2e/service-updates.'],
  console: ['e2e/console/security.'],
};

/** Tests of the fast stage that run whole clusters, simulated or real, or the programs of the manual. */
const systemTests = [
  'compatibility/',
  'docs/bullmq-example.',
  'docs/readme.',
  'simulation/',
  'smoke/',
];

/** Every prefix above, so that a test can find those that match no file. */
export const listedPrefixes: readonly string[] = [
  ...containers,
  ...exclusive,
  ...concurrent,
  ...systemTests,
  ...Object.values(gate).flat(),
];

export const hasPrefix = (file: string, prefixes: readonly string[]): boolean =>
  prefixes.some(prefix => file.startsWith(`test/${prefix}`));

export const listTestFiles = (): string[] =>
  readdirSync('test', { recursive: true, encoding: 'utf8' })
    .filter(name => name.endsWith('.test.ts'))
    .map(name => `test/${name.replaceAll(sep, '/')}`)
    .sort((a, b) => (a < b ? -1 : 1));

export function findStage(file: string): Stage {
  if (hasPrefix(file, ['mutants/'])) return 'mutants';
  if (hasPrefix(file, ['systems/'])) return 'systems';
  if (!hasPrefix(file, ['e2e/']) && !file.endsWith('.extended.test.ts')) return 'fast';
  if (hasPrefix(file, ['simulation/'])) return 'simulation';
  if (hasPrefix(file, ['compatibility/'])) return 'compatibility';
  if (hasPrefix(file, packaging)) return 'package';
  return hasPrefix(file, containers) ? 'containers' : 'cluster';
}

export const isExclusive = (file: string): boolean => hasPrefix(file, exclusive);

export const isConcurrent = (file: string): boolean =>
  findStage(file) === 'fast' || hasPrefix(file, concurrent);

const isPropertyTest = (file: string): boolean => file.endsWith('.property.test.ts');

/** Whether `npm test` runs the file. The gate runs the property and system tests too. */
export const isQuick = (file: string): boolean =>
  findStage(file) === 'fast' && !isPropertyTest(file) && !hasPrefix(file, systemTests);

/** Whether the gate runs the file in addition to `npm test`. */
export const isInGate = (file: string): boolean =>
  findStage(file) === 'fast' ? !isQuick(file) : hasPrefix(file, Object.values(gate).flat());

/** Returns the changed test files that the gate would not run otherwise. */
export const listEditedTests = (changedFiles: readonly string[]): string[] =>
  listTestFiles().filter(
    file =>
      changedFiles.includes(file) &&
      !isQuick(file) &&
      !isInGate(file) &&
      !['mutants', 'systems'].includes(findStage(file)),
  );
