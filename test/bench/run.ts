import { runNamed } from './run-named.ts';

/* `npm run bench -- NAME`. docs/benchmarks/README.md describes the benchmarks. */

await runNamed('bench', {
  account: () => import('./account.ts'),
  archive: () => import('./archive.ts'),
  backup: () => import('./continuous-backup.ts'),
  bullmq: async args => (await import('./bullmq.ts')).benchBullMq(...args),
  careless: async args => (await import('./comparison/careless.ts')).benchCareless(...args),
  client: async args => (await import('./comparison/client.ts')).benchClient(...args),
  consumers: () => import('./idle-consumers.ts'),
  etcd: async args =>
    (await import('./comparison/latency.ts')).benchLatency(
      '--rows',
      'of h2load|Kubernetes',
      ...args,
    ),
  events: async args => (await import('./events.ts')).benchEvents(...args),
  failover: async args => (await import('./failover.ts')).benchFailover(...args),
  followers: async args => (await import('./followers.ts')).benchFollowers(...args),
  hash: () => import('./state-hash.ts'),
  import: () => import('./import-cost.ts'),
  jobs: async () => (await import('./jobs.ts')).benchJobs(),
  journal: async args => (await import('./journal-scale.ts')).benchJournal(...args),
  latency: async args => (await import('./comparison/latency.ts')).benchLatency(...args),
  machine: () => import('./custom-machine.ts'),
  'many-jobs': async args => (await import('./many-jobs.ts')).benchManyJobs(...args),
  moves: async args => (await import('./moves.ts')).benchMoves(...args),
  regions: async args => (await import('./regions/run.ts')).benchRegions(...args),
  regression: async args => (await import('./comparison/regression.ts')).benchRegression(...args),
  report: async args => (await import('./report.ts')).benchReport(...args),
  scale: async args => (await import('./report.ts')).benchScale(...args),
  security: () => import('./security.ts'),
  services: async args => (await import('./services.ts')).benchServices(...args),
  'simulated-scale': async () => (await import('./simulated-scale.ts')).benchSimulatedScale(),
  slow: async args => (await import('./slow/slow.ts')).benchSlow(...args),
  steps: async args => (await import('./steps.ts')).benchSteps(...args),
  trim: () => import('./stream-trim.ts'),
  wide: async args => (await import('./wide/wide.ts')).benchWide(...args),
});
