import { join } from 'node:path';
import test from 'ava';
import { routes } from '../../../src/gateway/app.ts';
import { connect, Queue } from '../../../src/sdk/jobs/index.ts';
import { TeardownScope } from '../../fixtures/teardown-scope.ts';
import { TestCluster } from '../../fixtures/test-cluster.ts';
import { readUnlessStream, SecuredGateway } from './secured-gateway.ts';

/* Tests that the content of jobs and entries reaches only the users who may read it. */

const secret = 'ada-9100';
const scope = new TeardownScope();
let gateway: SecuredGateway;

test.before(async () => {
  gateway = new SecuredGateway(await TestCluster.start(scope, { count: 1, security: 'require' }));
  await gateway.waitUntilReady();
  const settle = async (id: string, action: string, fields: object): Promise<void> => {
    await gateway.admin('POST /v1/jobs', { id, queue: 'mail', payload: secret, maxAttempts: 1 });
    const { jobs } = await gateway.admin<{ jobs: [{ token: number }] }>('POST /v1/jobs/claim', {
      worker: 'w',
      queues: ['mail'],
    });
    const [{ token }] = jobs;
    await gateway.admin(`POST /v1/jobs/${id}/logs`, { token, lines: [secret] });
    await gateway.admin(`POST /v1/jobs/${id}/${action}`, { token, ...fields });
  };
  await settle('sent', 'complete', { result: secret });
  await settle('bounced', 'fail', { error: secret });
  await gateway.admin('POST /v1/jobs', { id: 'copy', queue: 'own', payload: 1, after: ['sent'] });
  await gateway.admin('PUT /v1/schedules/sent', { everyMs: 1e9, queue: 'mail', payload: secret });
  const operations = [
    { op: 'open_consumer', name: 'payroll', prefix: 'payroll/', next: 0 },
    { op: 'fail_consumer', name: 'payroll', next: 0, error: secret },
  ];
  // biome-ignore lint/suspicious/noThenProperty: `then` is a field of the transaction API.
  await gateway.admin('POST /v1/txn', { then: operations });
});
test.after.always(() => scope.end());

const paths = new Set(
  routes
    .filter(({ method }) => method.toUpperCase() === 'GET')
    .flatMap(({ path }) =>
      ['sent', 'bounced', 'copy', 'mail'].map(name => path.replaceAll(/[:*]\w+/g, name)),
    ),
);

/** Lists the paths whose response contains the secret. */
async function listRevealingPaths(...grants: readonly string[]): Promise<string[]> {
  const { token } = await gateway.addUserWithGrants(...grants);
  const revealing = [];
  for (const path of paths) {
    const text = await readUnlessStream(await gateway.send(token, `GET ${path}`));
    if (text.includes(secret)) revealing.push(path);
  }
  return revealing;
}

test('no route shows the content of a job or of a consumer’s error without a grant to read it', async t => {
  const grants = ['cluster:monitor', 'queues:submit', 'queues:manage', 'locks:write'];
  t.deepEqual(await listRevealingPaths(...grants, 'queues:read:own', 'journal:read:payroll/a'), []);
});

test('queues:work shows the content of jobs, and journal:read on its streams the error of a consumer', async t => {
  const revealing = await listRevealingPaths('queues:work', 'locks:read', 'journal:read:payroll/');
  const expected = [
    'jobs',
    'jobs/sent',
    'jobs/sent/logs',
    'jobs/copy/after',
    'schedules',
    'consumers',
  ];
  for (const path of expected) t.true(revealing.includes(`/v1/${path}`), path);
});

test('job events and the BullMQ getters need queues:read, also for the results of children', async t => {
  const { token } = await gateway.addUserWithGrants('queues:submit', 'queues:read:own');
  const events = 'GET /v1/jobs/events?queue=mail&details=true';
  t.is(await gateway.status(token, events), 403);
  const poll = { queue: 'mail', after: 0, waitMs: 1000 };
  t.is(await gateway.status(token, 'POST /v1/bullmq/events', poll), 403);
  const children = { queue: 'own', id: 'copy', status: 'processed', skip: 0, limit: 10 };
  for (const query of [
    { query: 'bullmq.job', queue: 'mail', id: 'sent' },
    { query: 'bullmq.children', ...children },
  ]) {
    const read = async (caller: string) =>
      (await gateway.send(caller, 'POST /v1/bullmq/read', { queries: [query] })).text();
    t.regex(await read(token), /permissionDenied/);
    t.true((await read(gateway.cluster.security.adminToken)).includes(secret));
  }
});

test('over gRPC, queues:submit adds and counts jobs, but reads no job and no consumer’s error', async t => {
  const { token } = await gateway.addUserWithGrants('queues:submit', 'locks:read');
  const cluster = connect({ config: join(gateway.cluster.folder, 'client.json'), token });
  t.teardown(() => cluster.close());
  const queue = new Queue(cluster, 'mail');
  t.teardown(() => queue.close());
  await queue.add('welcome', 1);
  await t.notThrowsAsync(queue.counts());
  await t.throwsAsync(queue.get('sent'), { code: 'permissionDenied' });
  const { answer } = await cluster.query(
    'journal.consumerProgress',
    { name: 'payroll' },
    { consistency: 'lease' },
    5000,
  );
  t.regex(answer.consumers[0]?.error ?? '', /^hidden: .*journal:read/);
});

test('queues:manage suffices to steer and remove the jobs and schedules of a Queue, and only those', async t => {
  const { token } = await gateway.addUserWithGrants('queues:manage');
  const config = join(gateway.cluster.folder, 'client.json');
  const grpc = connect({ config, token });
  t.teardown(() => grpc.close());
  const { url, security } = gateway.cluster;
  for (const [id, cluster] of [
    ['grpc', grpc],
    ['http', url],
  ] as const) {
    const access = cluster === url ? { token, ca: security.ca } : {};
    const [own, other] = [
      new Queue(cluster, 'steered', access),
      new Queue(cluster, 'other', access),
    ];
    for (const queue of [own, other]) t.teardown(() => queue.close());
    await gateway.admin('POST /v1/jobs', { id, queue: 'steered', payload: 1, delayMs: 1e9 });
    await gateway.admin(`PUT /v1/schedules/${id}`, { everyMs: 1e9, queue: 'steered', payload: 1 });
    await t.throwsAsync(own.get(id), { code: 'permissionDenied' });
    await t.throwsAsync(own.promote(id, { step: 'nap' }), { code: 'wrongState' });
    for (const action of ['promote', 'cancel', 'retry'] as const) {
      await t.throwsAsync(other[action](id), { code: 'jobNotFound' });
      await own[action](id);
    }
    for (const action of ['remove', 'removeSchedule'] as const)
      t.deepEqual(
        [await other[action](id), await own[action](id), await own[action](id)],
        [false, true, false],
      );
  }
});
