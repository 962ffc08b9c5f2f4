import { mkdirSync, rmSync, statfsSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { mebibyte } from '../../src/common/types.ts';
import { createNoise } from '../fixtures/log-lines.ts';
import { missingNamespaces, testUnless } from '../fixtures/prerequisites.ts';
import { fillDisk, mountSmallDisk } from '../fixtures/small-disk.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

const test = testUnless(missingNamespaces());
const smallDiskMiB = 64;
/** Equal entries would be compressed. */
const largeBatch = Array.from({ length: 16 }, (_, at) => ({ text: createNoise(65_000 + at) }));

/** Starts three servers, of which only the follower n2 has a small disk. */
async function startFixture(t: ExecutionContext) {
  const disk = mountSmallDisk(t, smallDiskMiB);
  const cluster = await TestCluster.create(t, { limits: { snapshotIntervalBytes: 4 * mebibyte } });
  mkdirSync(join(cluster.folder, 'data'));
  symlinkSync(disk, join(cluster.folder, 'data', 'n2'));
  for (const id of cluster.ids) cluster.startServer(id);
  cluster.startGateway();
  await cluster.waitForHealth('GREEN');
  const post = async (path: string, body: unknown): Promise<void> => {
    const response = await cluster.send('POST', path, JSON.stringify(body));
    t.is(response.status, 200, JSON.stringify(response.body));
  };
  if ((await cluster.leader()) === 'n2') await post('/v1/leader/transfer', { to: 'n0' });
  let orderCount = 0;
  return {
    cluster,
    disk,
    trim: (prefix: string) => post('/v1/entries/trim', { prefix }),
    /** Appends an order after each mebibyte. */
    async append(stream: string, sizeMiB: number): Promise<void> {
      for (let done = 0; done < sizeMiB; done += 1) {
        await post(`/put_all?stream=${stream}`, largeBatch);
        await post('/put_all?stream=orders', [{ order: orderCount++ }]);
      }
    },
    async assertRecovers(): Promise<void> {
      await cluster.waitForHealth('GREEN').catch((error: unknown) => {
        t.log(cluster.output('n2'));
        throw error;
      });
      const path = '/v1/entries?stream=orders&from=1&server=n2';
      // A healthy follower can still lack the last write.
      const entries = await until('the last order on n2', async () => {
        const { body } = await cluster.get<{ entries?: { data: { order: number } }[] }>(path);
        return body.entries?.at(-1)?.data.order === orderCount - 1 && body.entries;
      });
      t.is(entries.length, orderCount);
    },
  };
}

test('a follower that fills up keeps its reserve, starts without a free byte, and catches up after a trim', async t => {
  const { cluster, disk, append, trim, assertRecovers } = await startFixture(t);
  await append('logs/web', smallDiskMiB + 8);
  const reason = await until('health to name the cause', async () => {
    const view = await cluster.view();
    return view.reason.includes('n2 has no disk space to catch up') ? view.reason : undefined;
  });
  t.notRegex(reason, /stalled|replaying|nearly used up/);
  t.true(statfsSync(disk).bavail > 0);

  await cluster.kill('n2');
  // An earlier release could use up the reserve of the log.
  rmSync(join(disk, 'reserve'));
  const filler = fillDisk(disk, 'filler');
  cluster.startServer('n2');
  await until('n2 to start', async () => (await cluster.view()).reason.includes('n2 has a full'));
  rmSync(filler);
  await trim('logs/');
  await assertRecovers();
});

test('a member that returns with a disk of trimmed entries makes room for the retained ones', async t => {
  const { cluster, append, trim, assertRecovers } = await startFixture(t);
  await append('logs/old', 31);
  await assertRecovers();
  await cluster.kill('n2');
  await trim('logs/');
  await append('logs/new', 31);
  cluster.startServer('n2');
  await assertRecovers();
});
