import { testExamplePrograms } from './example-programs.ts';
import { testManualPrograms, testManualRequests } from './manual-examples.ts';
import { type TestImports, testOwnTests } from './own-tests.ts';

const imports: TestImports = {
  entryPoints: {
    'src/index.ts': 'gossip-raft',
    'src/client/kv/text-keys.ts': 'gossip-raft/client',
    'src/sdk/bullmq/index.ts': 'gossip-raft/bullmq',
    'src/sdk/client.ts': 'gossip-raft/client',
    'src/sdk/client/create-client.ts': 'gossip-raft/client',
    'src/sdk/connect.ts': 'gossip-raft/client',
    'src/sdk/jobs/index.ts': 'gossip-raft/jobs',
    'src/sdk/machine.ts': 'gossip-raft/machine',
    'src/testing/index.ts': 'gossip-raft/testing',
  },
  setupModules:
    /^src\/((security|launcher)\/.*|api\/watch-events\.ts|common\/(call-key|types)\.ts)$/,
  setupImporters: /^test\/sdk\/endpoints\//,
  programs: ['test/sdk/client/stock-machine.ts'],
};

testManualPrograms('0.5.0', {
  'README.md#1': /^1 { mode: 'on' }\n$/,
  'README.md#counter.mjs': 'machine',
  'README.md#2': /^5\n$/,
  'README.md#3': /^sent to ada\n$/,
  'README.md#4': /^$/,
  'docs/guides/custom-state-machines.md#bank.mjs': 'machine',
  'docs/guides/custom-state-machines.md#app.mjs': /^7\n$/,
  'docs/guides/custom-state-machines.md#bank-2.mjs': 'next version',
  'docs/guides/jobs.md#1': /^{ width: 400 }\n$/,
  'docs/guides/jobs.md#2': /^true { revision: 2 }\n$/,
  'docs/guides/jobs.md#3': /^25\n$/,
  'docs/guides/jobs.md#4': /^shipped\n$/,
  'docs/guides/jobs.md#5': /^500\n$/,
  'docs/guides/jobs.md#6': /^[\d-]+T08:00:00/,
  'docs/guides/journal.md#1': /^\d+ { hello: 'world' }\n\d+ { answer: 42 }\n$/m,
  'docs/guides/key-value.md#1': /^app\/colour blue\n.*^true \[.*^put app\/visits 2\n$/ms,
  'docs/guides/leases-and-locks.md#1': /^worker-a leads with token \d+\n$/,
  'docs/guides/migrating-from-bullmq.md#1': /^sent to ada\n$/,
  'docs/guides/migrating-from-bullmq.md#2': /^hello, ada { completed: 1 }\n$/,
  'docs/guides/testing-your-code.md#1': /\bpass 1\n/,
  'docs/guides/testing-your-code.md#2': /book: { succeeded: [1-9]/,
  'docs/quick-start.md#1': /^Rome\n$/,
  'docs/reference/sdk.md#1': /key: 'config\/mode',\s+value: 'on'/,
  'docs/reference/sdk.md#2': /^hello\n$/,
  'docs/reference/sdk.md#3': /^done {.*key: 'city'/s,
  'docs/reference/sdk.md#4': 'embeds servers',
});

testManualRequests('0.5.0', 35);

testExamplePrograms('0.5.0', imports);

// The other SDK tests run for 0.4.0. They and their cases are the same in both releases; only the
// fixtures that start a cluster differ. test/sdk/jobs/partition.test.ts tests only internals.
testOwnTests('0.5.0', imports, {
  'test/client/arguments.test.ts': 35,
  'test/docs/bullmq-example.test.ts': 1,
  'test/sdk/bullmq/conformance.extended.test.ts': 21,
  'test/sdk/bullmq/faults.extended.test.ts': 4,
  'test/sdk/bullmq/one-job-system.extended.test.ts': 8,
  'test/sdk/client/call-slots.test.ts': 4,
  'test/sdk/client/conformance.extended.test.ts': 20,
  'test/sdk/commonjs.test.ts': 2,
  'test/sdk/embedding.test.ts': 3,
  'test/sdk/endpoints/endpoints.extended.test.ts': 133,
  'test/sdk/endpoints/wrong-path.test.ts': 0,
  'test/sdk/jobs/claims.test.ts': 4,
  'test/sdk/jobs/handler-features.extended.test.ts': 9,
  'test/sdk/jobs/held-level.extended.test.ts': 1,
  'test/sdk/jobs/retries.test.ts': 4,
  'test/sdk/jobs/tracing.extended.test.ts': 2,
  'test/sdk/jobs/worker-safety.test.ts': 8,
});
