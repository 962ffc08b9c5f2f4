import test from 'ava';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';
import { Writers } from '../fixtures/writers.ts';

const waitForMoreAcks = (writers: Writers, count: number): Promise<unknown> => {
  const target = writers.ackedCount + count;
  return until(`${count} more acknowledged entries`, () => writers.ackedCount >= target);
};

test.serial(
  'no write is lost or duplicated when the leader is killed five times under load',
  async t => {
    const cluster = await TestCluster.start(t, { timing: 'fast' });
    const writers = new Writers(cluster);
    for (let iteration = 0; iteration < 5; iteration += 1) {
      await waitForMoreAcks(writers, 40);
      const leader = await cluster.leader();
      await cluster.kill(leader);
      await waitForMoreAcks(writers, 10);
      cluster.startServer(leader);
      await cluster.waitForHealth('GREEN');
    }
    await writers.stop();
    await writers.check(t);
  },
);

test.serial('acknowledged writes survive kill -9 of all servers', async t => {
  const cluster = await TestCluster.start(t, { timing: 'fast' });
  const writers = new Writers(cluster);
  for (let iteration = 0; iteration < 2; iteration += 1) {
    await waitForMoreAcks(writers, 100);
    await cluster.kill(...cluster.ids);
    for (const id of cluster.ids) cluster.startServer(id);
    await cluster.waitForHealth('GREEN');
  }
  await waitForMoreAcks(writers, 20);
  await writers.stop();
  await writers.check(t);
});

test.serial('writes continue while a follower, and then the leader, is suspended', async t => {
  const cluster = await TestCluster.start(t, { timing: 'fast' });
  const writers = new Writers(cluster);
  await waitForMoreAcks(writers, 40);
  const leader = await cluster.leader();
  const follower = cluster.ids.find(id => id !== leader) ?? '';
  for (const id of [follower, leader]) {
    cluster.signal(id, 'SIGSTOP');
    await waitForMoreAcks(writers, 40);
    cluster.signal(id, 'SIGCONT');
    await cluster.waitForHealth('GREEN');
  }
  await writers.stop();
  await writers.check(t);
});

test.serial(
  'the health of a three-server cluster is YELLOW with one server down, RED with two down, and GREEN after they restart',
  async t => {
    const cluster = await TestCluster.start(t, { timing: 'fast' });
    t.is((await cluster.put([{ number: 1 }])).status, 200);
    await cluster.kill('n2');
    await cluster.waitForHealth('YELLOW');
    t.is((await cluster.put([{ number: 2 }])).status, 200);

    await cluster.kill('n1');
    await cluster.waitForHealth('RED');
    const rejectedPut = await until('a rejected put', async () => {
      const response = await cluster.put([{ number: 3 }], { 'x-deadline-ms': '300' });
      return response.status === 503 ? response : undefined;
    });
    t.like(rejectedPut.body, { code: 'noLeader', outcome: 'rejected', status: 503 });
    await until('a 503 from /readyz', async () => (await cluster.fetch('/readyz')).status === 503);
    t.is((await fetch(`${cluster.url}/livez`)).status, 200);

    cluster.startServer('n1');
    cluster.startServer('n2');
    await cluster.waitForHealth('GREEN');
    t.is((await cluster.put([{ number: 4 }])).status, 200);
    const numbers = (await cluster.entries()).map(
      ({ data }) => (data as { number: number }).number,
    );
    t.deepEqual(
      numbers.filter(number => number !== 3),
      [1, 2, 4],
    );
  },
);

test.serial('a server with a wiped data directory does not count towards an election', async t => {
  const cluster = await TestCluster.start(t, { timing: 'fast' });
  t.is((await cluster.put([{ precious: true }])).status, 200);
  const leader = await cluster.leader();
  const [wiped = '', conflictingPut = ''] = cluster.ids.filter(id => id !== leader);
  await cluster.kill(...cluster.ids);
  cluster.wipe(wiped);
  cluster.startServer(wiped);
  cluster.startServer(conflictingPut);
  await until('the server to detect its changed data directory', () =>
    cluster.output(wiped).includes('another data directory'),
  );
  t.is((await cluster.put([{ x: 1 }], { 'x-deadline-ms': '1500' })).status, 503);
  cluster.startServer(leader);
  await cluster.leader();
  t.deepEqual(
    (await cluster.entries()).map(({ data }) => data),
    [{ precious: true }],
  );
  await until('health to report the wiped server', async () => {
    const { health, reason } = await cluster.view();
    return (
      health === 'YELLOW' && reason === `${wiped} is not participating (unexpected data directory)`
    );
  });
  t.pass();
});

test.serial(
  'an Idempotency-Key deduplicates a write across a gateway restart and a failover',
  async t => {
    const cluster = await TestCluster.start(t, { timing: 'fast' });
    const headers = { 'idempotency-key': 'order-17' };
    const first = await cluster.put([{ order: 17 }], headers);
    t.is(first.status, 200);
    t.is(first.headers.get('idempotent-replayed'), null);
    await cluster.kill('client', await cluster.leader());
    cluster.startGateway();
    await cluster.leader();
    const retriedPut = await cluster.put([{ order: 17 }], headers);
    t.is(retriedPut.status, 200);
    t.is(retriedPut.headers.get('idempotent-replayed'), 'true');
    t.is(retriedPut.body['first'], first.body['first']);
    const conflictingPut = await cluster.put([{ order: 18 }], headers);
    t.is(conflictingPut.status, 422);
    t.like(conflictingPut.body, { code: 'keyConflict', outcome: 'rejected' });
    t.is((await cluster.entries()).length, 1);
    const batch = await cluster.get(`/v1/batches/${first.body['batch']}`);
    t.like(batch.body, { state: 'committed', first: 1, last: 1 });
  },
);

test.serial(
  'a write that times out before it commits returns 504 with a batch ID, and GET /v1/batches/{id} later reports the commit',
  async t => {
    const cluster = await TestCluster.start(t, { timing: 'default' });
    t.is((await cluster.put([{ fate: 'known' }])).status, 200);
    const leader = await cluster.leader();
    const followers = cluster.ids.filter(id => id !== leader);
    for (const id of followers) cluster.signal(id, 'SIGSTOP');
    const timedOut = await cluster.put([{ fate: 'open' }], { 'x-deadline-ms': '400' });
    t.is(timedOut.status, 504);
    t.like(timedOut.body, { code: 'outcomeUnknown', outcome: 'unknown' });
    for (const id of followers) cluster.signal(id, 'SIGCONT');
    const batchStatus = await until('the batch is committed', async () => {
      const { status, body } = await cluster.get(`/v1/batches/${timedOut.body['batch']}`);
      return status === 200 ? body : undefined;
    });
    t.like(batchStatus, { state: 'committed', count: 1, first: 2, last: 2 });
  },
);

test.serial(
  'the gateway rejects a write with 429 when pending writes would exceed uncommittedMaxBytes',
  async t => {
    const limits = { uncommittedMaxBytes: 1000 };
    const cluster = await TestCluster.start(t, { count: 1, limits });
    cluster.signal('n0', 'SIGSTOP');
    const text = 'x'.repeat(600);
    const first = cluster.put([{ text }], { 'x-deadline-ms': '2000' });
    const second = await until('a 429 response', async () => {
      const response = await cluster.put([{ text }], { 'x-deadline-ms': '100' });
      return response.status === 429 ? response : undefined;
    });
    t.like(second.body, { code: 'overloaded', outcome: 'rejected' });
    t.is(second.headers.get('retry-after'), '1');
    cluster.signal('n0', 'SIGCONT');
    t.is((await first).status, 200);
  },
);

test('in-flight and new writes succeed when the leader is killed shortly after its election', async t => {
  const cluster = await TestCluster.start(t, { timing: 'fast' });
  for (let iteration = 0; iteration < 3; iteration += 1) {
    const leader = await cluster.leader();
    t.is((await cluster.put([{ time: iteration }])).status, 200);
    const inFlight = cluster.put([{ time: iteration }], { 'x-deadline-ms': '20000' });
    await cluster.kill(leader);
    const nextPut = cluster.put([{ time: iteration }], { 'x-deadline-ms': '20000' });
    for (const { status, body } of await Promise.all([inFlight, nextPut])) {
      t.is(status, 200, JSON.stringify(body));
    }
    cluster.startServer(leader);
    await cluster.waitForHealth('GREEN');
  }
});
