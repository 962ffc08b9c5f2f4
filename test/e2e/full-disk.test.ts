import { mkdirSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { mebibyte } from '../../src/common/types.ts';
import { missingNamespaces, testUnless } from '../fixtures/prerequisites.ts';
import { fillDisk, mountSmallDisk } from '../fixtures/small-disk.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

const test = testUnless(missingNamespaces());
const ids = ['n0', 'n1', 'n2'];

type Fixture = {
  readonly cluster: TestCluster;
  /** Each server has its own disk, so space freed by one is not available to another. */
  readonly diskOf: (id: string) => string;
  readonly isRefused: () => Promise<boolean>;
  readonly isAccepted: () => Promise<boolean>;
};

async function startFixture(t: ExecutionContext): Promise<Fixture> {
  const disks = ids.map(() => mountSmallDisk(t));
  const cluster = await TestCluster.create(t, { limits: { snapshotIntervalBytes: mebibyte } });
  const root = join(cluster.folder, 'data');
  mkdirSync(root);
  for (const [index, id] of ids.entries()) symlinkSync(disks[index] ?? '', join(root, id));
  for (const id of ids) cluster.startServer(id);
  cluster.startGateway();
  await cluster.leader();
  t.is((await cluster.put([{ before: 1 }])).status, 200);
  return {
    cluster,
    diskOf: id => disks[ids.indexOf(id)] ?? '',
    isRefused: async () => {
      const { status, body } = await cluster.put([{ during: 1 }]);
      const { code, outcome } = body as unknown as { code?: string; outcome?: string };
      return status === 507 && code === 'diskFull' && outcome === 'rejected';
    },
    isAccepted: async () => (await cluster.put([{ after: 1 }])).status === 200,
  };
}

test('servers with full disks reject writes but serve reads, even after a restart, and recover when space is freed', async t => {
  const { cluster, diskOf, isRefused, isAccepted } = await startFixture(t);
  const assertReadable = async (): Promise<void> => {
    const { status, body } = await cluster.get<{ entries: readonly unknown[] }>(
      '/v1/entries?from=1',
    );
    t.is(status, 200);
    t.true(body.entries.length >= 1);
  };
  const fillers = ids.map(id => fillDisk(diskOf(id), 'filler'));
  await until('writes are refused', isRefused);
  await assertReadable();
  const { health, reason } = await until('health to report three full disks', async () => {
    const view = await cluster.view();
    return view.reason.includes('n0, n1, n2 have a full disk') ? view : undefined;
  });
  t.is(health, 'YELLOW', reason);
  for (const id of ids) t.is(cluster.process(id).exitCode, null, `${id} is still running`);

  await cluster.kill(...ids);
  fillers.push(...ids.map(id => fillDisk(diskOf(id), 'more')));
  for (const id of ids) cluster.startServer(id);
  await cluster.leader();
  await assertReadable();
  await until('writes are still refused', isRefused);

  for (const filler of fillers) rmSync(filler);
  await until('writes are accepted', isAccepted);
  t.true(ids.some(id => /the disk has free space again/.test(cluster.output(id))));
});

test('a follower with a full disk catches up later, and a leader with a full disk rejects writes until leadership is transferred', async t => {
  const { cluster, diskOf, isRefused, isAccepted } = await startFixture(t);
  const leader = await cluster.leader();
  const [follower = '', other = ''] = ids.filter(id => id !== leader);
  const filler = fillDisk(diskOf(follower), 'filler');
  await until('health to report the full disk', async () =>
    (await cluster.view()).reason.includes(`${follower} has a full disk`),
  );
  t.true(await isAccepted(), 'the others are a majority');
  rmSync(filler);
  await cluster.waitForHealth('GREEN');
  const [entries = []] = await cluster.entriesPerServer();
  t.true(entries.length >= 2);

  const second = fillDisk(diskOf(leader), 'filler');
  await until('the leader to reject writes', isRefused);
  await cluster.send('POST', '/v1/leader/transfer', JSON.stringify({ to: other }));
  await until('the new leader to accept writes', isAccepted);
  rmSync(second);
  await cluster.waitForHealth('GREEN');
});

test('a server that has no disk space to persist its vote exits with a one-line error', async t => {
  const { cluster, diskOf, isRefused } = await startFixture(t);
  for (const id of ids) fillDisk(diskOf(id), 'filler');
  await until('writes are refused', isRefused);
  const leader = await cluster.leader();
  const others = ids.filter(id => id !== leader);
  for (const id of others) {
    for (const name of ['reserve', 'reserve-metadata']) {
      rmSync(join(diskOf(id), name), { force: true });
    }
    fillDisk(diskOf(id), 'more');
  }
  await cluster.kill(leader);
  const stopped = await Promise.race(
    others.map(async id => ({ id, code: await cluster.waitForExit(id) })),
  );
  t.is(stopped.code, 1);
  const output = cluster.output(stopped.id);
  t.regex(output, /cannot write to the metadata: the disk is full; free some space and restart/);
  t.notRegex(output, /\n {4}at |Unhandled|Error:/);
});
