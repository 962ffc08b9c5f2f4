import { testExamplePrograms } from './example-programs.ts';
import { testManualPrograms, testManualRequests } from './manual-examples.ts';
import { type TestImports, testOwnTests } from './own-tests.ts';

const imports: TestImports = {
  entryPoints: {
    'src/index.ts': 'gossip-raft',
    'src/config/load-configuration.ts': 'gossip-raft',
    'src/gateway/run-gateway.ts': 'gossip-raft',
    'src/sdk/client.ts': 'gossip-raft/client',
    'src/sdk/client/create-client.ts': 'gossip-raft/client',
    'src/client/kv/text-keys.ts': 'gossip-raft/client',
    'src/sdk/jobs/index.ts': 'gossip-raft/jobs',
    'src/sdk/machine.ts': 'gossip-raft/machine',
    'src/testing/index.ts': 'gossip-raft/testing',
  },
  setupModules: /^src\/(security\/.*|cli\/node-command\.ts|api\/watch-events\.ts)$/,
  programs: ['test/sdk/client/stock-machine.ts'],
};

testManualPrograms('0.4.0', {
  'README.md#1': /^1 { mode: 'on' }\n$/,
  'README.md#counter.mjs': 'machine',
  'README.md#2': /^5\n$/,
  'README.md#3': /^sent to ada\n$/,
  'docs/guides/custom-state-machines.md#bank.mjs': 'machine',
  'docs/guides/custom-state-machines.md#app.mjs': /^7\n$/,
  'docs/guides/custom-state-machines.md#bank-2.mjs': 'next version',
  'docs/guides/jobs.md#1': /^{ width: 400 }\n$/,
  'docs/guides/jobs.md#2': /^true { revision: 2 }\n$/,
  'docs/guides/jobs.md#3': /^25\n$/,
  'docs/guides/jobs.md#4': /^500\n$/,
  'docs/guides/jobs.md#5': /^[\d-]+T08:00:00/,
  'docs/guides/journal.md#1': /^\d+ { hello: 'world' }\n\d+ { answer: 42 }\n$/m,
  'docs/guides/key-value.md#1': /^app\/colour blue\n.*^true \[.*^put app\/visits 1\n$/ms,
  'docs/guides/leases-and-locks.md#1': /^worker-a leads with token \d+\n$/,
  'docs/guides/migrating-from-bullmq.md#1': /^hello, ada { completed: 1 }\n$/,
  'docs/guides/testing-your-code.md#1': /\bpass 1\n/,
  'docs/guides/testing-your-code.md#2': /book: { succeeded: [1-9]/,
  'docs/quick-start.md#1': /^Rome\n$/,
  'docs/reference/sdk.md#1': /key: 'config\/mode',\s+value: 'on'/,
  'docs/reference/sdk.md#2': /^hello\n$/,
  'docs/reference/sdk.md#3': /^done {.*key: 'city'/s,
  'docs/reference/sdk.md#4': 'embeds servers',
});

testManualRequests('0.4.0', 35);

testExamplePrograms('0.4.0', imports);

testOwnTests('0.4.0', imports, {
  'test/client/arguments.test.ts': 34,
  'test/e2e/test-cluster.test.ts': 5,
  'test/sdk/aliases.test.ts': 3,
  'test/sdk/client/arguments.test.ts': 2,
  'test/sdk/client/conformance.extended.test.ts': 20,
  'test/sdk/client/failover.extended.test.ts': 6,
  'test/sdk/client/machine.extended.test.ts': 8,
  'test/sdk/client/safety.test.ts': 12,
  'test/sdk/define-machine.test.ts': 2,
  'test/sdk/embedding.test.ts': 3,
  'test/sdk/jobs/access.extended.test.ts': 3,
  'test/sdk/jobs/arguments.test.ts': 4,
  'test/sdk/jobs/bullmq.extended.test.ts': 4,
  'test/sdk/jobs/claims.test.ts': 1,
  'test/sdk/jobs/conformance.extended.test.ts': 15,
  'test/sdk/jobs/deployment.extended.test.ts': 3,
  'test/sdk/jobs/partition.test.ts': 0,
  'test/sdk/jobs/prefetch.extended.test.ts': 7,
  'test/sdk/jobs/worker-faults.extended.test.ts': 8,
  'test/sdk/jobs/worker-safety.test.ts': 6,
  'test/sdk/jobs/workers.extended.test.ts': 15,
  'test/sdk/loaded-modules.extended.test.ts': 6,
  'test/testing/simulate-machine.test.ts': 9,
});
