import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import test, { type ExecutionContext } from 'ava';
import { listArchive } from '../../fixtures/archive-files.ts';
import { runCli } from '../../fixtures/cli-runner.ts';
import {
  awaitCondition,
  awaitGreen,
  call,
  makeLeader,
  takeSnapshots,
} from '../../fixtures/cluster-operations.ts';
import { awaitOrders, createOrders, readOrders } from '../../fixtures/orders-and-logs.ts';
import { TestCluster } from '../../fixtures/test-cluster.ts';
import { until } from '../../fixtures/until.ts';
import { openClient } from '../../sdk/client/conformance.ts';

/* Entries that only one member has, or none. */

const lostRange = /entries 101 to 200 were declared lost/;

/** Starts a cluster with three archive files, each with the 100 orders of one stream. */
async function start(t: ExecutionContext, count: number): Promise<TestCluster> {
  const cluster = await TestCluster.start(t, { count });
  await awaitGreen(cluster);
  for (const file of [0, 1, 2]) {
    await call(cluster, 'POST', `/put_all?stream=orders/${file}`, createOrders(100, 100 * file));
    for (const id of cluster.ids) await awaitOrders(cluster, id, 100 * (file + 1));
    await takeSnapshots(cluster);
  }
  return cluster;
}

async function run(cluster: TestCluster, command: string): Promise<string> {
  const args = [...command.split(' '), '--config', 'client.json'];
  const { code, stdout, stderr } = await runCli(args, { cwd: cluster.folder });
  return `${code} ${stdout}${stderr}`;
}

const getMiddleFile = (cluster: TestCluster, id: string): string =>
  listArchive(cluster.directoryOf(id))[1]?.path ?? '';

/** Restarts `ids` without the entries 101 to 200, and leaves the other servers stopped. */
async function loseMiddleFile(cluster: TestCluster, ids: readonly string[]): Promise<void> {
  await cluster.kill(...cluster.ids);
  for (const id of ids) {
    rmSync(getMiddleFile(cluster, id));
    cluster.startServer(id);
  }
  for (const id of ids) await awaitCondition(cluster, 'corruptFiles', id);
  await cluster.leader();
}

test.serial('a range that no member has is declared lost, and all other entries stay', async t => {
  const cluster = await start(t, 3);
  await loseMiddleFile(cluster, cluster.ids);
  const report = await run(cluster, 'doctor');
  t.regex(report, /no member has journal entries 101 to 200.*declare-lost\s+101\s+200/s);
  t.is(report.match(/n\d has corrupt files/g)?.length, 3);
  t.is(report.match(/Check the disk/g)?.length, 1);
  for (const words of ['', ' cluster.backup', ' cluster.backup --from other.backup'])
    t.regex(await run(cluster, `journal repair${words}`), /^1 .*journal repair --from BACKUP\n$/);
  t.regex(await run(cluster, 'journal declare-lost 101 201 --yes'), /^1 .*read entries 201 to 201/);
  t.regex(await run(cluster, 'journal declare-lost 101 200'), /^1 .*pass --yes/);
  t.regex(await run(cluster, 'member remove n2'), /^0 /);
  await cluster.send('POST', '/v1/txn', '{"then":[{"op":"open_consumer","name":"late","next":7}]}');
  t.regex(await run(cluster, 'journal declare-lost 101 200 --yes'), /^0 declared entries 101 to/);
  t.regex(await run(cluster, 'consumer list'), /late .*overtaken, lost entries from 101 to 200/);

  const read = (query: string) => cluster.send('GET', `/v1/entries?${query}`);
  for (const stream of ['orders/0', 'orders/2'])
    t.like(await read(`stream=${stream}&after=0`), { status: 200 });
  for (const query of ['stream=orders/1&after=0', 'from=1&limit=1000']) {
    const problem = JSON.parse((await read(query)).body);
    t.like(problem, { status: 410, code: 'forgotten', title: 'Data no longer available' });
    t.regex(problem.detail, lostRange);
  }
  for (const flags of ['', ' --prefix orders/', ' --reverse', ' --from 150'])
    t.regex(
      await run(cluster, `log${flags}`),
      /^1 .*to 200 were declared lost.*--allow-truncated/s,
    );
  const client = openClient(cluster, 'http');
  t.teardown(() => client.close());
  for (const filter of [{}, { stream: 'orders/1' }])
    await t.throwsAsync(Array.fromAsync(client.log.scan(filter)), { message: lostRange });
  await t.throwsAsync(
    client.log.consume('late', () => t.fail()),
    { code: 'forgotten', message: /entries from 101 to 200/ },
  );
  t.like(await cluster.send('POST', '/put_all?stream=orders/1&after=0', '[{}]'), { status: 409 });
});

test.serial(
  'a member that is down and may have the only copy is neither passed over nor removed',
  async t => {
    const cluster = await start(t, 3);
    await loseMiddleFile(cluster, ['n0', 'n1']);
    t.regex(await run(cluster, 'doctor'), /no reachable member has journal entries 101 to 200/);
    t.regex(await run(cluster, 'journal declare-lost 101 200 --yes'), /^1 .*n2 may have some/);
    t.regex(await run(cluster, 'member remove n2'), /^1 .*only copy of journal entries 101 to 200/);
    t.like(await cluster.send('DELETE', '/v1/members/n2'), { status: 409 });
    t.regex(await run(cluster, 'member remove n2 --force'), /^0 .*done: n0, n1;/s);
  },
);

test.serial(
  'the last server finds and repairs a flipped bit before the other one leaves',
  async t => {
    const cluster = await start(t, 2);
    await makeLeader(cluster, 'n1');
    const path = getMiddleFile(cluster, 'n0');
    const bytes = readFileSync(path);
    bytes.writeUInt8(bytes.readUInt8(bytes.length >> 1) ^ 1, bytes.length >> 1);
    writeFileSync(path, bytes);
    t.regex(await run(cluster, 'member remove n1'), /^0 .*done: n0;/s);
    await cluster.kill('n1');
    t.deepEqual(await until('the orders', () => readOrders(cluster, 'n0')), createOrders(300));
  },
);
