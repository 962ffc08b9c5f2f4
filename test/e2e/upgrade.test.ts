import { execFile } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import test, { type ExecutionContext } from 'ava';
import { installOldDirectories, type RecordedResponses } from '../fixtures/old-directories.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

const run = promisify(execFile);
const upgradePattern = /the cluster is being upgraded: waiting for n2/;

test.serial(
  'data directories from 0.1 are upgraded once all servers run the new version',
  async t => {
    const cluster = await TestCluster.create(t);
    const expected = installOldDirectories(cluster);
    cluster.startServer('n0');
    cluster.startServer('n1');
    cluster.startGateway();
    await cluster.leader();
    await assertRequestsRejected(t, cluster);
    cluster.startServer('n2');
    await until('a write', async () => (await cluster.send('PUT', '/v1/kv/new', '1')).status < 300);
    for (const id of cluster.ids) {
      await until(`${id} is upgraded`, () => /the data is upgraded/.test(cluster.output(id)));
      t.regex(cluster.output(id), /the data directory was written by an older version/);
    }
    // The gateway takes up to a second to reconnect to a server that was down.
    await cluster.waitForHealth('GREEN');
    await assertDataIntact(t, cluster, expected);
    const beforeUpgrade = await cluster.get('/v1/kv/greeting?revision=1');
    t.like(beforeUpgrade, { status: 410, body: { code: 'forgotten' } });
    const metrics = await cluster.send('GET', '/metrics');
    t.regex(metrics.body, /^gossip_raft_server_messages_total\{[^}]*kind="/m);
    await assertLockAndIdempotency(t, cluster, expected);
    for (const id of cluster.ids)
      await until(`${id} has a snapshot`, () => hasUpgradedSnapshot(cluster, id));

    await cluster.kill(...cluster.ids);
    for (const id of cluster.ids) cluster.startServer(id);
    await cluster.waitForHealth('GREEN');
    await assertDataIntact(t, cluster, expected);
    const file = join(cluster.folder, 'cluster.backup');
    const config = join(cluster.folder, 'client.json');
    await run(process.execPath, ['dist/main.js', 'backup', file, '--config', config]);
  },
);

test.serial(
  'the migration of data from release 0.1 completes without data loss when all servers are killed at each migration stage',
  async t => {
    const cluster = await TestCluster.create(t);
    const expected = installOldDirectories(cluster);
    const stages: readonly ((id: string) => boolean)[] = [
      id => /the data directory was written by an older version/.test(cluster.output(id)),
      () => cluster.ids.some(id => /leader of term/.test(cluster.output(id))),
      () => cluster.ids.some(id => /the data is upgraded/.test(cluster.output(id))),
      id => hasUpgradedSnapshot(cluster, id),
    ];
    for (const hasReachedStage of stages) {
      for (const id of cluster.ids) cluster.startServer(id);
      await until('the next upgrade stage', () => cluster.ids.every(hasReachedStage));
      await cluster.kill(...cluster.ids);
    }
    for (const id of cluster.ids) cluster.startServer(id);
    cluster.startGateway();
    await cluster.waitForHealth('GREEN');
    await assertDataIntact(t, cluster, expected);
    await assertLockAndIdempotency(t, cluster, expected);
    const lockBody = JSON.stringify({ holder: 'another', ttl: 60 });
    const { body } = await cluster.send('POST', '/v1/locks/other/acquire', lockBody);
    t.true(JSON.parse(body).token > expected.lock.token, body);
  },
);

/** Asserts that reads and writes are rejected with an error that names the missing server. */
async function assertRequestsRejected(t: ExecutionContext, cluster: TestCluster): Promise<void> {
  const requests = [
    () => cluster.send('PUT', '/v1/kv/early', '1'),
    () => cluster.get('/v1/kv/greeting'),
  ];
  for (const send of requests) {
    const { status, body } = await until('an "upgrade in progress" rejection', async () => {
      const response = await send();
      return upgradePattern.test(JSON.stringify(response.body)) ? response : undefined;
    });
    t.true(status >= 400, JSON.stringify(body));
  }
}

async function assertDataIntact(
  t: ExecutionContext,
  cluster: TestCluster,
  { entries, last }: RecordedResponses,
): Promise<void> {
  const greeting = await cluster.send('GET', '/v1/kv/greeting');
  t.is(greeting.body, 'hello');
  t.is(greeting.headers.get('content-type'), 'text/x-mine');
  const counterResponse = await cluster.send('GET', '/v1/kv/counted');
  t.is(String(counterResponse.body), '2');
  t.is(counterResponse.headers.get('x-version'), '3');
  t.is(counterResponse.headers.get('x-mod-revision'), '6');
  t.is((await cluster.send('GET', '/v1/kv/short')).body, 'soon');
  for (const id of cluster.ids) {
    const stored = (await cluster.entries(id)).map(({ seq, term, data }) => ({ seq, term, data }));
    t.deepEqual(stored.slice(0, entries.length), entries, id);
  }
  const batch = await cluster.get<{ first: number }>(`/v1/batches/${last.batch}`);
  t.is(batch.body.first, last.first);
}

/** Asserts that the fencing token, idempotency key and sequence numbers survived the upgrade. */
async function assertLockAndIdempotency(
  t: ExecutionContext,
  cluster: TestCluster,
  { lock, mine: idempotentPut, last }: RecordedResponses,
): Promise<void> {
  const renew = (token: number) =>
    cluster.send('POST', '/v1/locks/press/renew', JSON.stringify({ token, ttl: 3600 }), {
      'content-type': 'application/json',
      'x-gossip-raft': '1',
    });
  t.is((await renew(lock.token)).status, 200);
  t.is((await renew(lock.token + 1)).status, 409);
  const retriedPut = await cluster.send('POST', '/put_all', '[{"first":1},{"first":2}]', {
    'content-type': 'application/json',
    'idempotency-key': 'mine',
  });
  t.is(retriedPut.headers.get('idempotent-replayed'), 'true');
  const body = JSON.parse(String(retriedPut.body)) as RecordedResponses['mine'];
  t.is(body.first, idempotentPut.first);
  t.is(body.batch, idempotentPut.batch);
  const nextPut = await cluster.put([{ after: 'the upgrade' }]);
  t.is(nextPut.body['first'], last.last + 1);
}

/** Returns whether the server has written a snapshot since the upgrade. */
function hasUpgradedSnapshot(cluster: TestCluster, id: string): boolean {
  const names = readdirSync(join(cluster.folder, 'data', id));
  return names.some(
    name => /^snapshot-\d+\.snap(shot)?$/.test(name) && name > 'snapshot-0000000000000053',
  );
}
