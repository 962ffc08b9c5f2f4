import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import test, { type ExecutionContext } from 'ava';
import { mebibyte } from '../../src/common/types.ts';
import { type Answer, ClusterError, connect, type Operation } from '../../src/sdk/client.ts';
import { Queue, Worker } from '../../src/sdk/jobs/index.ts';
import { call } from '../fixtures/cluster-operations.ts';
import { putKey, txn } from '../fixtures/commands.ts';
import { testUnless } from '../fixtures/prerequisites.ts';
import { buildRelease, missingRelease } from '../fixtures/release-build.ts';
import { createBatch, removeBatch, stateFillers } from '../fixtures/state-fillers.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

const smallHeap = ['--max-old-space-size=128'];
const largeValue = 'x'.repeat(500_000);
const configPath = (cluster: TestCluster): string => join(cluster.folder, 'client.json');

/** Writes a key like a client that retries, and returns the final status. */
const put = (cluster: TestCluster, key: string, value = largeValue): Promise<number> =>
  until(`a definite response for ${key}`, async () => {
    const { status } = await cluster.send('PUT', `/v1/kv/${key}`, value);
    return ![429, 503, 504].includes(status) && status;
  });

const waitForMetric = (cluster: TestCluster, name: string, value: number): Promise<boolean> =>
  until(`${name} to be ${value} on all servers`, async () => {
    const response = await cluster.send('GET', '/metrics').catch(() => undefined);
    const line = (id: string): string =>
      `gossip_raft_server_memory_${name}{server="${id}"} ${value}\n`;
    return cluster.ids.every(id => response?.body.includes(line(id)));
  });

/** Returns a function that commits operations; it resolves to undefined at the quota. */
function connectWriter(t: ExecutionContext, cluster: TestCluster) {
  const client = connect({ config: configPath(cluster) });
  t.teardown(() => client.close());
  return async (operations: Operation[]): Promise<readonly Answer[] | undefined> => {
    try {
      const { result } = await client.transact(txn(...operations), { timeoutMs: 60_000 });
      if (result.type === 'aborted') throw new Error(result.reason);
      return result.answers;
    } catch (error) {
      if (!(error instanceof ClusterError) || error.code !== 'quotaExceeded') throw error;
      t.is(error.outcome, 'rejected');
      return undefined;
    }
  };
}

for (const filler of stateFillers) {
  test.serial(
    `a server whose 128 MB heap is filled with ${filler.kind} rejects writes, even after a restart, until some are deleted`,
    async t => {
      const limits = { snapshotIntervalBytes: mebibyte };
      const cluster = await TestCluster.create(t, { count: 1, timing: 'default', limits });
      cluster.startServer('n0', smallHeap);
      const write = connectWriter(t, cluster);
      const created: (readonly Answer[])[] = [];
      const fill = async (): Promise<number> => {
        for (;;) {
          const answers = await write(createBatch(filler, created.length));
          if (answers === undefined) return created.length;
          created.push(answers);
        }
      };
      await fill();
      // Fill again. The rejected request let the server drop the previous cached result, which may
      // have freed enough memory for one more batch.
      const fullCount = await fill();
      t.true(fullCount > 40);
      await cluster.kill('n0');
      cluster.startServer('n0', smallHeap);
      t.is(await fill(), fullCount);
      for (const [batch, answers] of created.slice(0, 4).entries()) {
        t.truthy(await write(removeBatch(filler, batch, answers)));
      }
      t.true((await fill()) > fullCount);
    },
  );
}

test.serial(
  'a server with a 128 MB heap survives 300 overwrites of a 500 kB value and a restart while it writes logs.txt',
  async t => {
    const cluster = await TestCluster.create(t, { count: 1, hasTextRecords: true });
    cluster.startServer('n0', smallHeap);
    cluster.startGateway();
    await cluster.leader();
    for (let count = 0; count < 300; count += 1) t.true((await put(cluster, 'key')) < 300);
    await cluster.kill('n0');
    cluster.startServer('n0', smallHeap);
    t.is(await put(cluster, 'key'), 200);
  },
);

test.serial(
  'a server with a 128 MB heap survives writing 8 MB values full of quotes or NUL characters to logs.txt',
  async t => {
    const cluster = await TestCluster.create(t, { count: 1, timing: 'wan', hasTextRecords: true });
    cluster.startServer('n0', smallHeap);
    const write = connectWriter(t, cluster);
    for (const value of ['"a",'.repeat(2_000_000), '\0'.repeat(8_000_000), 'small']) {
      t.truthy(await write([putKey('key', value)]));
    }
  },
);

async function assertAllInterfacesReject(t: ExecutionContext, cluster: TestCluster): Promise<void> {
  const { status, body } = await cluster.send('PUT', '/v1/kv/new', largeValue);
  t.is(status, 507);
  t.like(JSON.parse(body), { code: 'quotaExceeded', outcome: 'rejected' });
  await t.throwsAsync(new Queue(cluster.url, 'q').add('t', 1), { code: 'quotaExceeded' });
  const command = ['dist/main.js', 'kv', '--config', configPath(cluster), 'SET', 'new', 'value'];
  await t.throwsAsync(promisify(execFile)(process.execPath, command), { message: /memory quota/ });
}

test.serial(
  "the cluster's memory quota is derived from the smallest heap, and that server can still install a snapshot at the quota",
  async t => {
    const limits = { snapshotIntervalBytes: 4 * mebibyte };
    const cluster = await TestCluster.create(t, { timing: 'default', limits });
    const start = (id: string) => cluster.startServer(id, id === 'n2' ? smallHeap : []);
    for (const id of cluster.ids) start(id);
    cluster.startGateway();
    await waitForMetric(cluster, 'quota_bytes', 32 * mebibyte);
    await waitForMetric(cluster, 'quota_warning', 0);
    for (let count = 0; count < 50; count += 1) t.true((await put(cluster, `k${count}`)) < 300);
    await waitForMetric(cluster, 'quota_warning', 1);
    t.regex((await cluster.waitForHealth('YELLOW')).reason, /8\d % of the memory quota/);
    const burst = await Promise.all(
      Array.from({ length: 16 }, (_, n) => put(cluster, `burst${n}`)),
    );
    t.is(burst.filter(status => status === 507).length, 8);

    await cluster.kill(...cluster.ids);
    for (const id of ['n0', 'n1']) start(id);
    for (let count = 0; count < 150; count += 1) t.is(await put(cluster, 'k1'), 200);
    t.is(await put(cluster, 'new'), 507);
    start('n2');
    const { commit_index: commitIndex } = await cluster.view();
    await until('n2 to catch up', async () =>
      (await cluster.view()).members.every(member => (member.applied_index ?? 0) >= commitIndex),
    );
    t.regex(cluster.output('n2'), /fetched the snapshot at index/);
    t.is((await cluster.send('DELETE', '/v1/kv/k0')).status, 200);
    t.true((await put(cluster, 'new')) < 300);
  },
);

testUnless(missingRelease('0.3.0'))(
  'a cluster that exceeded the memory quota on release 0.3.0 still starts and processes jobs',
  async t => {
    const cluster = await TestCluster.start(t, { count: 1 }, buildRelease('0.3.0').main);
    for (let count = 0; count < 80; count += 1) t.true((await put(cluster, `k${count}`)) < 300);
    await call(cluster, 'POST', '/v1/jobs', [{ queue: 'q', type: 't', payload: 1 }]);

    await cluster.kill('n0', 'client');
    cluster.startServer('n0', smallHeap);
    cluster.startGateway();
    await cluster.leader();
    await waitForMetric(cluster, 'quota_warning', 1);
    await assertAllInterfacesReject(t, cluster);
    t.is((await cluster.send('GET', '/v1/kv/k79')).body, largeValue);
    const worker = new Worker(cluster.url, 'q', () => 'done');
    t.teardown(() => worker.close());
    await new Promise(resolve => worker.once('completed', resolve));
    t.is((await cluster.send('DELETE', '/v1/kv?prefix=k')).status, 200);
    t.is(await put(cluster, 'new'), 201);
    await cluster.waitForHealth('GREEN');
  },
);
