import { randomBytes } from 'node:crypto';
import { mkdirSync, readdirSync, statfsSync, statSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { mebibyte } from '../../../src/common/types.ts';
import { createCliRunner } from '../../fixtures/cli-runner.ts';
import { missingNamespaces, testUnless } from '../../fixtures/prerequisites.ts';
import { startProgram } from '../../fixtures/programs.ts';
import { mountSmallDisk } from '../../fixtures/small-disk.ts';
import { TestCluster } from '../../fixtures/test-cluster.ts';
import { until } from '../../fixtures/until.ts';

const diskSizesMiB = [128, 96, 64];
const ruleMiB = 8;
/** Each period replaces all logs eight times, and ten periods are ten times the smallest disk. */
const [periodCount, periodMiB] = [10, 64];
/** The leader applies a size every 2 s, so a disk must hold what arrives meanwhile. */
const mebibyteMinMs = 300;

const sumFiles = (folder: string): number =>
  readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .map(name => statSync(join(folder, name), { throwIfNoEntry: false })?.size ?? 0)
    .reduce((sum, size) => sum + size, 0);

function readUsedBytes(disk: string): number {
  const { blocks, bfree, bsize } = statfsSync(disk);
  return (blocks - bfree) * bsize;
}

testUnless(missingNamespaces())(
  'logs of ten times the smallest disk push out no order, and the disks and the backup level off',
  async t => {
    t.timeout(1_200_000);
    const disks = diskSizesMiB.map(sizeMiB => mountSmallDisk(t, sizeMiB));
    const limits = { snapshotIntervalBytes: 4 * mebibyte };
    const cluster = await TestCluster.create(t, { limits, timing: 'default' });
    mkdirSync(join(cluster.folder, 'data'));
    for (const [at, id] of cluster.ids.entries()) {
      symlinkSync(disks[at] ?? '', join(cluster.folder, 'data', id));
      cluster.startServer(id);
    }
    cluster.startGateway();
    await cluster.waitForHealth('GREEN');
    const cli = createCliRunner(() => cluster);
    const rule = await cli.run('retention', 'set', 'logs/', '7d', '--max-size', `${ruleMiB}M`);
    t.is(rule.code, 0, rule.text);
    const target = join(cluster.folder, 'backups/');
    const flags = ['--follow', '--keep', '10s', '--url', cluster.url];
    const backup = startProgram(t, [process.execPath, 'dist/main.js', 'backup', target, ...flags]);
    await backup.waitFor(/following/);

    let orderCount = 0;
    async function post(stream: string, entries: readonly object[]): Promise<void> {
      const { status, body } = await cluster.send(
        'POST',
        `/put_all?stream=${stream}`,
        JSON.stringify(entries),
        { 'X-Deadline-Ms': '60000' },
      );
      if (status !== 200) throw new Error(`after ${orderCount} orders, ${stream} got ${body}`);
    }
    /** Returns the most that each disk and the backup have held, in MiB. */
    async function writePeriod(): Promise<number[]> {
      let peaks = [0, 0, 0, 0];
      for (let done = 0; done < periodMiB; done += 1) {
        const pace = sleep(mebibyteMinMs);
        const lines = Array.from({ length: 256 }, () => ({
          text: randomBytes(2042).toString('hex'),
        }));
        await post(`logs/${done % 4}`, lines);
        await post(`orders/${orderCount % 50}`, [{ order: orderCount }]);
        orderCount += 1;
        const sizes = [...disks.map(readUsedBytes), sumFiles(target)];
        peaks = peaks.map((peak, at) => Math.max(peak, Math.round((sizes[at] ?? 0) / mebibyte)));
        await pace;
      }
      return peaks;
    }

    const periods: number[][] = [];
    for (let period = 0; period < periodCount; period += 1) {
      if (period === 3) {
        await cluster.send('POST', '/v1/leader/transfer', '{"to":"n0"}');
        await cluster.kill('n2');
      }
      if (period === 6) cluster.startServer('n2');
      periods.push(await writePeriod());
    }
    t.log(
      `peaks of the disks and the backup in MiB: ${periods.map(peaks => peaks.join('/')).join(' ')}`,
    );
    const findPeak = (at: number, first: number) =>
      Math.max(...periods.slice(first, first + 2).map(peaks => peaks[at] ?? 0));
    for (const at of [0, 1, 2, 3]) t.true(findPeak(at, 8) <= 1.5 * findPeak(at, 1), `column ${at}`);

    await cluster.waitForHealth('GREEN');
    const orders = Array.from({ length: orderCount }, (_, order) => order);
    for (const server of cluster.ids) {
      const stored = await until(`all orders on ${server}`, async () => {
        const { body } = await cluster.get<{ entries?: { data: { order: number } }[] }>(
          `/v1/entries?prefix=orders/&limit=10000&server=${server}`,
        );
        return body.entries?.at(-1)?.data.order === orderCount - 1 && body.entries;
      });
      t.deepEqual(
        stored.map(({ data }) => data.order),
        orders,
      );
    }
    const verified = await cli.run('restore', target, '--dry-run');
    t.is(verified.code, 0, `${verified.text}\n${backup.output()}`);
  },
);
