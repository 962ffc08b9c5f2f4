import { cpSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

test('a server whose data directory was reverted to an older copy exits on every start until the member is replaced', async t => {
  t.timeout(90_000);
  const cluster = await TestCluster.start(t);
  const directory = join(cluster.folder, 'data', 'n1');
  const copyPath = (boot: number): string => join(cluster.folder, `copy-${boot}`);
  for (const boot of [1, 2]) {
    await cluster.kill('n1');
    cpSync(directory, copyPath(boot), { recursive: true });
    cluster.startServer('n1');
    await cluster.waitForHealth('GREEN');
    t.is((await cluster.put([{ boot }])).status, 200);
  }
  const entriesBefore = await cluster.entries();
  for (const boot of [2, 1]) {
    if (boot === 2) await cluster.kill('n1');
    cluster.wipe('n1');
    cpSync(copyPath(boot), directory, { recursive: true });
    // Each start increments the boot count, so repeated starts must not hide the rollback.
    for (let start = 1; start <= 3; start += 1) {
      cluster.startServer('n1');
      t.not(await cluster.waitForExit('n1'), 0, `copy of boot ${boot}, start ${start}`);
      t.regex(cluster.output('n1'), /restored from an older copy.*member replace n1/s);
    }
  }
  t.is((await cluster.send('POST', '/v1/members/n1/replace', '{}')).status, 202);
  cluster.wipe('n1');
  cluster.startServer('n1');
  await cluster.waitForHealth('GREEN');
  const entriesAfter = await until('n1 to catch up', async () => {
    const entries = await cluster.entries('n1').catch(() => undefined);
    return entries?.length === entriesBefore.length ? entries : undefined;
  });
  t.deepEqual(entriesAfter, entriesBefore);
});

test('a server whose data directory was reverted to an older copy exits instead of forming a majority with a lagging server', async t => {
  t.timeout(90_000);
  const cluster = await TestCluster.start(t);
  const stopAll = async (ids: readonly string[]): Promise<void> => {
    for (const id of ids) cluster.signal(id, 'SIGTERM');
    for (const id of ids) await cluster.waitForExit(id);
  };
  await cluster.waitForHealth('GREEN');
  await stopAll(cluster.ids);
  const directory = join(cluster.folder, 'data', 'n1');
  const copy = join(cluster.folder, 'copy');
  cpSync(directory, copy, { recursive: true });
  for (const id of cluster.ids) cluster.startServer(id);
  await cluster.waitForHealth('GREEN');
  // n0 misses the following writes, but has seen n1's new boot count.
  await stopAll(['n0']);
  await cluster.leader();
  const numbers = Array.from({ length: 50 }, (_, number) => ({ number }));
  for (const entry of numbers) t.is((await cluster.put([entry])).status, 200);
  await stopAll(['n1', 'n2']);
  cluster.wipe('n1');
  cpSync(copy, directory, { recursive: true });
  cluster.startServer('n0');
  cluster.startServer('n1');
  t.not(await cluster.waitForExit('n1'), 0);
  t.regex(cluster.output('n1'), /restored from an older copy/);
  cluster.startServer('n2');
  await cluster.leader();
  const entries = (await cluster.entries()).map(({ data }) => data);
  t.deepEqual(entries, numbers);
});
