import { testManualPrograms, testManualRequests } from './manual-examples.ts';
import { testOwnTests } from './own-tests.ts';

testManualPrograms('0.3.0', {
  'README.md#1': 'mail worker',
  'README.md#2': /^hello\n$/,
  'docs/coming-from-bullmq.md#1': 'mail worker',
  'docs/jobs.md#1': /^sent to ada\n$/,
});

testManualRequests('0.3.0', 24);

testOwnTests(
  '0.3.0',
  {
    entryPoints: {
      'src/client/index.ts': 'gossip-raft/client',
      'src/jobs/index.ts': 'gossip-raft/jobs',
    },
    setupModules: /^src\/cli\/program\.ts$/,
  },
  { 'test/jobs/cut-off.test.ts': 0, 'test/jobs/workers.test.ts': 13 },
);
