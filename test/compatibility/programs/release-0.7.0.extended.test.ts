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

testManualPrograms('0.7.0', {
  'README.md#1': /^1 { mode: 'on' }\n$/,
  'README.md#counter.mjs': 'machine',
  'README.md#2': /^5\n$/,
  'README.md#3': /^sent to ada\n$/,
  'README.md#4': /^$/,
  'docs/guides/custom-state-machines.md#bank.mjs': 'machine',
  'docs/guides/custom-state-machines.md#app.mjs': /^7\n$/,
  'docs/guides/custom-state-machines.md#bank-2.mjs': 'next version',
  'docs/guides/durable-steps.md#1': /^shipped \S+, approved by ada\n$/,
  'docs/guides/durable-steps.md#2': /^200, dead, 400\n$/,
  'docs/guides/durable-steps.md#3': /^charged\n$/,
  'docs/guides/jobs.md#1': /^{ width: 400 }\n$/,
  'docs/guides/jobs.md#2': /^25\n$/,
  'docs/guides/jobs.md#3': /^shipped\n$/,
  'docs/guides/jobs.md#4': /^[\d-]+T08:00:00/,
  'docs/guides/journal.md#1': /^\d+ { hello: 'world' }\n\d+ { answer: 42 }\n$/m,
  'docs/guides/journal.md#2': /^\[ 'placed', 'paid' \]\n$/,
  'docs/guides/journal.md#3': /^added 1 job\n$/,
  'docs/guides/key-value.md#1': /^app\/colour blue\n.*^true \[.*^put app\/visits 2\n$/ms,
  'docs/guides/leases-and-locks.md#1': /^worker-a leads with token \d+\n$/,
  'docs/guides/migrating-from-bullmq.md#1': /^sent to ada\n$/,
  'docs/guides/testing-your-code.md#1': /\bpass 1\n/,
  'docs/guides/testing-your-code.md#2': /book: { succeeded: [1-9]/,
  'docs/operations/continuous-backup.md#undo-delete.mjs': /^$/,
  'docs/quick-start.md#1': /^Rome\n$/,
  'docs/reference/sdk.md#1': /^done {.*key: 'city'/s,
  'docs/reference/sdk.md#2': 'embeds servers',
});

testManualRequests('0.7.0', 37);

testExamplePrograms('0.7.0', imports);

// The other SDK tests run for earlier releases, or test only internals and the manifest.
// test/sdk/client/safety.test.ts builds a gateway from internal modules, so it runs only for 0.4.0.
testOwnTests('0.7.0', imports, {
  'test/sdk/client/conformance.extended.test.ts': 28,
  'test/sdk/endpoints/endpoints.extended.test.ts': 146,
  'test/sdk/endpoints/proxy-outage.extended.test.ts': 6,
  'test/sdk/endpoints/wrong-path.test.ts': 2,
  'test/sdk/jobs/step-control.extended.test.ts': 6,
});
