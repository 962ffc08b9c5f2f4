import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import test from 'ava';
import { awaitCondition } from '../fixtures/cluster-operations.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';

test('a joining server reports the bytes and the time left of its download', async t => {
  t.timeout(180_000);
  const limits = { snapshotIntervalBytes: 200_000, tailMaxBytes: 100_000 };
  const cluster = await TestCluster.start(t, { limits, hasProxies: true, linkBytesPerSecond: 1e6 });
  const flags = ['--config', join(cluster.folder, 'client.json')];
  const run = (...words: string[]) =>
    promisify(execFile)(process.execPath, ['dist/main.js', ...words, ...flags]);
  for (let batch = 0; batch < 21; batch += 1) await cluster.put([{ text: 'x'.repeat(200_000) }]);
  await run('snapshot');
  await cluster.kill('n2');
  cluster.wipe('n2');
  cluster.startServer('n2');
  await cluster.leader();
  // Until the new process responds, the leader's gossip says that the old one is running.
  await awaitCondition(cluster, 'wrongDataDirectory', 'n2');
  const { stdout, stderr } = await run('member', 'replace', 'n2');
  t.regex(
    stdout + stderr,
    /n2 is catching up: it has downloaded [\d.]+ \w+ of 4 MiB, about .+ left/,
  );
  t.deepEqual((await cluster.view()).changes, []);
});
