import { join } from 'node:path';
import test from 'ava';
import { Queue, Worker } from '../../src/sdk/jobs/index.ts';
import { createCliRunner } from '../fixtures/cli-runner.ts';
import { createProcessUnit, ServiceCluster } from '../fixtures/service-cluster.ts';
import { TeardownScope } from '../fixtures/teardown-scope.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

/* One short test per feature, in order, against three server processes and a gateway. */

const scope = new TeardownScope();
let fleet: ServiceCluster;
let cluster: TestCluster;

test.before(async () => {
  fleet = await ServiceCluster.start(scope);
  cluster = fleet.cluster;
});
test.after.always(() => scope.end());

const post = (path: string, body: object) => cluster.send('POST', path, JSON.stringify(body));

test.serial('/put_all replicates a batch to every server', async t => {
  t.like(await cluster.put([{ a: 1 }, { b: 2 }]), { status: 200, body: { first: 1, last: 2 } });
  for (const entries of await cluster.entriesPerServer()) {
    t.like(entries, [{ data: { a: 1 } }, { data: { b: 2 } }]);
  }
});

test.serial('a written key can be read and is sent to a watcher', async t => {
  const watch = await fetch(`${cluster.url}/v1/watch?key=greeting`);
  t.is((await cluster.send('PUT', '/v1/kv/greeting', 'hello')).status, 201);
  t.is((await cluster.send('GET', '/v1/kv/greeting')).body, 'hello');
  let events = '';
  for await (const chunk of watch.body ?? []) {
    events += Buffer.from(chunk).toString();
    if (events.includes('hello')) break;
  }
  t.regex(events, /"value":"hello"/);
});

test.serial('a transaction writes two keys', async t => {
  const body = '{"then":[{"op":"put","key":"x","value":"1"},{"op":"put","key":"y","value":"2"}]}';
  t.is((await cluster.send('POST', '/v1/txn', body)).status, 200);
  t.is((await cluster.send('GET', '/v1/kv/x')).body, '1');
  t.is((await cluster.send('GET', '/v1/kv/y')).body, '2');
});

test.serial('a key expires with its lease', async t => {
  t.is((await cluster.send('PUT', '/v1/kv/brief?ttl=1', 'x')).status, 201);
  await until('expiry', async () => (await cluster.send('GET', '/v1/kv/brief')).status === 404);
});

test.serial('a lock excludes a second holder', async t => {
  t.is((await post('/v1/locks/nightly/acquire', { holder: 'a', ttl: 60 })).status, 200);
  t.is((await post('/v1/locks/nightly/acquire', { holder: 'b', ttl: 60 })).status, 409);
});

test.serial('a worker completes a job', async t => {
  const worker = new Worker(fleet.client, 'mail', () => 'sent');
  t.teardown(() => worker.close());
  const queue = new Queue(cluster.url, 'mail');
  const { id } = await queue.add('welcome', { to: 'ada' });
  t.like(await queue.finished(id), { state: 'done', result: 'sent' });
});

test.serial('a deployed service serves requests until it is removed', async t => {
  await fleet.deploy('shop', createProcessUnit('web'));
  const [instance] = await fleet.waitForHealthy(1);
  t.is((await fetch(`http://${instance?.addresses[0]?.address}`)).status, 200);
  await fleet.transact({ op: 'services.remove', name: 'shop', by: 'test' });
  await until('the service stops', () => fleet.processes().length === 0);
});

test.serial('a backup restores into a new cluster', async t => {
  const file = join(cluster.folder, 'cluster.backup');
  t.like(await createCliRunner(() => cluster).run('backup', file), { code: 0 });
  const restored = await TestCluster.create(t, { count: 1 });
  t.like(await createCliRunner(() => restored).run('restore', file), { code: 0 });
  restored.startServer('n0');
  restored.startGateway();
  await restored.leader();
  t.is((await restored.send('GET', '/v1/kv/greeting')).body, 'hello');
});

test.serial('editing the configuration file adds a server', async t => {
  await cluster.resize([...cluster.ids, 'n3']);
  t.is((await cluster.entriesPerServer()).at(-1)?.length, 2);
});

test.serial('writes continue without loss after the leader is killed', async t => {
  await cluster.kill(await cluster.leader());
  const response = await cluster.put([{ c: 3 }], { 'x-deadline-ms': '30000' });
  t.like(response, { status: 200, body: { first: 3 } });
});
