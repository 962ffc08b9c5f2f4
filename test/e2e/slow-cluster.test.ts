import { spawnSync } from 'node:child_process';
import { missingNamespaces, missingProgram, testUnless } from '../fixtures/prerequisites.ts';

const test = testUnless(missingNamespaces() ?? missingProgram('cc'));

for (const row of ['slow disks', 'rolling restart']) {
  test(`${row}: no call fails, no lock is lost and no election is needless`, t => {
    const args = ['dist/test/bench/run.js', 'slow', '--rows', `^${row}, gossip-raft$`];
    const { status, stdout, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' });
    t.is(status, 0, stdout + stderr);
    t.regex(stdout, /, 0 failed/);
  });
}
