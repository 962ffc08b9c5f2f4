import { testExamplePrograms } from './example-programs.ts';
import { testManualPrograms, testManualRequests } from './manual-examples.ts';
import { type TestImports, testOwnTests } from './own-tests.ts';

const imports: TestImports = {
  entryPoints: {
    'src/index.ts': 'gossip-raft',
    'src/client/kv/text-keys.ts': 'gossip-raft/client',
    'src/sdk/bullmq/index.ts': 'gossip-raft/bullmq',
    'src/sdk/client.ts': 'gossip-raft/client',
    'src/sdk/client/client.ts': 'gossip-raft/client',
    'src/sdk/client/create-client.ts': 'gossip-raft/client',
    'src/sdk/connect.ts': 'gossip-raft/client',
    'src/sdk/jobs/index.ts': 'gossip-raft/jobs',
    'src/sdk/machine.ts': 'gossip-raft/machine',
    'src/testing/index.ts': 'gossip-raft/testing',
  },
  setupModules:
    /^src\/((security|launcher)\/.*|api\/watch-events\.ts|common\/(call-key|feature-levels|types)\.ts)$/,
  setupImporters: /^test\/sdk\/endpoints\//,
  programs: ['test/sdk/client/stock-machine.ts'],
};

testManualPrograms('0.6.0', {
  'README.md#1': /^1 { mode: 'on' }\n$/,
  'README.md#counter.mjs': 'machine',
  'README.md#2': /^5\n$/,
  'README.md#3': /^sent to ada\n$/,
  'README.md#4': /^$/,
  'docs/guides/custom-state-machines.md#bank.mjs': 'machine',
  'docs/guides/custom-state-machines.md#app.mjs': /^7\n$/,
  'docs/guides/custom-state-machines.md#bank-2.mjs': 'next version',
  'docs/guides/durable-steps.md#1': /^shipped \S+, approved by ada\n$/,
  'docs/guides/jobs.md#1': /^{ width: 400 }\n$/,
  'docs/guides/jobs.md#2': /^25\n$/,
  'docs/guides/jobs.md#3': /^shipped\n$/,
  'docs/guides/jobs.md#4': /^[\d-]+T08:00:00/,
  'docs/guides/journal.md#1': /^\d+ { hello: 'world' }\n\d+ { answer: 42 }\n$/m,
  'docs/guides/key-value.md#1': /^app\/colour blue\n.*^true \[.*^put app\/visits 2\n$/ms,
  'docs/guides/leases-and-locks.md#1': /^worker-a leads with token \d+\n$/,
  'docs/guides/migrating-from-bullmq.md#1': /^sent to ada\n$/,
  'docs/guides/testing-your-code.md#1': /\bpass 1\n/,
  'docs/guides/testing-your-code.md#2': /book: { succeeded: [1-9]/,
  'docs/quick-start.md#1': /^Rome\n$/,
  'docs/reference/sdk.md#1': /^done {.*key: 'city'/s,
  'docs/reference/sdk.md#2': 'embeds servers',
});

testManualRequests('0.6.0', 32);

testExamplePrograms('0.6.0', imports);

// The other SDK tests run for earlier releases. test/sdk/bullmq/channel.test.ts tests only internals.
testOwnTests('0.6.0', imports, {
  'test/sdk/bullmq/conformance.extended.test.ts': 25,
  'test/sdk/bullmq/large-work.extended.test.ts': 8,
  'test/sdk/bullmq/waiting-workers.extended.test.ts': 12,
  'test/sdk/client/leader-routing.test.ts': 6,
  'test/sdk/endpoints/endpoints.extended.test.ts': 137,
  'test/sdk/jobs/handler-features.extended.test.ts': 10,
  'test/sdk/jobs/held-level.extended.test.ts': 1,
  'test/sdk/jobs/steps.extended.test.ts': 12,
  'test/sdk/jobs/storage-and-outages.extended.test.ts': 5,
  'test/sdk/jobs/workers.extended.test.ts': 17,
  'test/sdk/optional-packages.test.ts': 1,
});
