import { readdirSync } from 'node:fs';

/* Assigns each test file to one stage. The lists hold path prefixes, relative to `test`. */

export const stages = [
  'fast',
  'mutants',
  'simulation',
  'cluster',
  'containers',
  'package',
] as const;
export type Stage = (typeof stages)[number];

/** Tests that need a container engine, Kubernetes, Docker Compose or systemd. */
const containers = [
  'e2e/container-exec.',
  'e2e/containers.',
  'e2e/deployment/',
  'e2e/discovery/',
  'e2e/etcd/kubernetes.',
  'e2e/volumes.',
  'orchestrator/compose/reference/',
  'orchestrator/drivers/container/compose-file.',
];

/** Tests that install the package in another project. */
const packaging = ['e2e/git-install.', 'e2e/jest.', 'e2e/package.'];

/** Tests that race a timeout, run many servers, share Podman's state or flood the disk with writes. */
const exclusive = [
  ...packaging,
  'compatibility/programs/release-0.4.0.',
  'compatibility/rolling-upgrade.',
  'e2e/benchmark.',
  'e2e/clocks.',
  'e2e/console/',
  'e2e/container-exec.',
  'e2e/containers.',
  'e2e/deployment/',
  'e2e/discovery/',
  'e2e/etcd/etcd3.',
  'e2e/etcd/kubernetes.',
  'e2e/failover.',
  'e2e/job-workers.',
  'e2e/large-cluster.',
  'e2e/large-values.',
  'e2e/machine-mistakes.',
  'e2e/many-watches.',
  'e2e/partition.',
  'e2e/replication-tree.',
  'e2e/rolling-',
  'e2e/security-rollout.',
  'e2e/service-faults.',
  'e2e/service-outage.',
  'e2e/service-proxy.',
  'e2e/services.',
  'e2e/ttl-leader-changes.',
  'e2e/volumes.',
  'e2e/watchers.',
  'sdk/client/failover.',
  'sdk/endpoints/',
  'sdk/jobs/access.',
  'sdk/jobs/prefetch.',
  'sdk/jobs/worker-faults.',
  'sdk/jobs/workers.',
];

/**
 * The cluster tests that the gate runs: at least one for each feature. Together they should take about
 * five minutes, and need only the packages that `.ci/run` installs for the gate.
 */
const gate: Readonly<Record<string, readonly string[]>> = {
  failover: ['e2e/failover.'],
  upgrade: ['compatibility/rolling-upgrade.'],
  security: ['e2e/security-rollout.', 'server/access/enforcement.'],
  startScripts: ['e2e/scripts.', 'e2e/start.'],
  membership: ['e2e/configuration-reload.', 'e2e/non-voters.'],
  storage: ['e2e/corrupt-files.'],
  divergence: ['e2e/diverged-replica.'],
  signals: ['e2e/signals.'],
  backup: ['e2e/backup.'],
  monitoring: ['e2e/health.', 'e2e/observability.'],
  httpApi: ['e2e/curl-examples.'],
  keysAndJournal: ['sdk/client/conformance.', 'gateway/kv/watch-routes.'],
  locks: ['cli/lock-command.'],
  jobs: ['e2e/jobs.', 'sdk/jobs/conformance.'],
  bullmq: ['sdk/bullmq/'],
  endpointFailover: ['sdk/endpoints/'],
  customMachines: ['sdk/client/machine.', 'e2e/machine-mistakes.'],
  etcdApi: ['e2e/etcd/etcdctl.'],
  services: ['e2e/services.'],
  console: ['e2e/console/security.'],
};

/** Every prefix above, so that a test can find those that match no file. */
export const listedPrefixes: readonly string[] = [
  ...containers,
  ...exclusive,
  ...Object.values(gate).flat(),
];

export const hasPrefix = (file: string, prefixes: readonly string[]): boolean =>
  prefixes.some(prefix => file.startsWith(`test/${prefix}`));

export const listTestFiles = (): string[] =>
  readdirSync('test', { recursive: true, encoding: 'utf8' })
    .filter(name => name.endsWith('.test.ts'))
    .map(name => `test/${name}`)
    .sort((a, b) => (a < b ? -1 : 1));

export function findStage(file: string): Stage {
  if (hasPrefix(file, ['mutants/'])) return 'mutants';
  if (!hasPrefix(file, ['e2e/']) && !file.endsWith('.extended.test.ts')) return 'fast';
  if (hasPrefix(file, ['simulation/'])) return 'simulation';
  if (hasPrefix(file, packaging)) return 'package';
  return hasPrefix(file, containers) ? 'containers' : 'cluster';
}

export const isExclusive = (file: string): boolean => hasPrefix(file, exclusive);

export const isInGate = (file: string): boolean =>
  findStage(file) !== 'fast' && hasPrefix(file, Object.values(gate).flat());
