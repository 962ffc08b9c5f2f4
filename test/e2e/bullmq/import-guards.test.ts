import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import type { JobsOptions } from 'bullmq';
import { mebibyte } from '../../../src/common/types.ts';
import { type CliResult, createCliRunner } from '../../fixtures/cli-runner.ts';
import { freePorts } from '../../fixtures/free-ports.ts';
import { missingProgram, testUnless } from '../../fixtures/prerequisites.ts';
import { TeardownScope } from '../../fixtures/teardown-scope.ts';
import { TestCluster } from '../../fixtures/test-cluster.ts';
import { until } from '../../fixtures/until.ts';
import { createScratchFolder } from '../../security/scratch.ts';
import { BullSystem, createImportEnv, runImport } from './bull-system.ts';
import { startRedis } from './redis-server.ts';

const missing = missingProgram('redis-server');
const importTest = testUnless(missing);
const scope = new TeardownScope();
/** Each test has its own Redis, and its own queues in this cluster. */
let cluster: TestCluster;

test.before(async () => {
  if (missing === undefined) cluster = await TestCluster.start(scope, { count: 1 });
});
test.after.always(() => scope.end());

async function setUp(t: ExecutionContext, version: 5 | 6 = 6, redisFlags: readonly string[] = []) {
  const redis = await startRedis(t, redisFlags);
  return {
    redis,
    source: BullSystem.onRedis(t, redis, version),
    target: BullSystem.onCluster(t, cluster),
    run: (...flags: string[]) => runImport(cluster, [redis.url, ...flags]),
  };
}

function assertRefused(t: ExecutionContext, result: CliResult, ...patterns: RegExp[]): void {
  t.is(result.code, 1, result.stderr);
  for (const pattern of patterns) t.regex(result.stderr, pattern);
}

function assertVerified(t: ExecutionContext, result: CliResult, jobCount: number): void {
  t.regex(result.stdout, new RegExp(`^copied and verified ${jobCount} jobs`), result.stderr);
  t.is(result.code, 0);
}

const createJobs = (count: number, data: unknown = {}) =>
  Array.from({ length: count }, () => ({ name: 'bulk', data }));

importTest('import bullmq refuses workers on Redis unless they are allowed', async t => {
  const { redis, source, target, run } = await setUp(t);
  await source.queue('busy').add('first', {});
  const worker = source.work('busy', null, { lockDuration: 600_000 });
  await worker.getNextJob('token');
  await until(
    'the worker to connect',
    async () => (await source.queue('busy').getWorkersCount()) > 0,
  );
  assertRefused(t, await run(), /"busy" has 1 connected workers/, /Nothing was changed/);
  await worker.close();
  await until('the worker to leave', async () => !(await source.queue('busy').getWorkersCount()));
  assertRefused(t, await run(), /"busy" has a locked job/, /--allow-workers/);
  t.is(await target.queue('busy').count(), 0);
  const fingerprint = await redis.fingerprint();
  const allowed = await run('--allow-workers');
  assertVerified(t, allowed, 1);
  t.regex(allowed.stderr, /1 jobs were active in Redis/);
  t.is(await redis.fingerprint(), fingerprint);
});

importTest('import bullmq keeps the digits of data and progress', async t => {
  const { redis, source, run } = await setUp(t);
  await source.queue('digits').add('first', {});
  const json = '[1879023456789012345,1.10]';
  await redis.client.call('HSET', 'bull:digits:1', 'data', json, 'progress', json);
  assertVerified(t, await run(), 1);
  const job = await (await fetch(`${cluster.url}/v1/jobs/digits:1`)).text();
  t.true(job.endsWith(`"payload":${json},"progress":${json}}`), job);
});

importTest('import bullmq refuses a used queue, which --replace empties', async t => {
  const { source, target, run } = await setUp(t);
  await source.queue('used').add('theirs', {});
  await target.queue('used').addBulk(createJobs(1200));
  await target.queue('unrelated').add('ours', {});
  assertRefused(t, await run(), /"used" has 1200 jobs/, /--replace.*Nothing was changed/);
  const worker = target.work('used', null);
  await worker.waitUntilReady();
  assertRefused(t, await run('--replace'), /workers are connected to the cluster/);
  await worker.close();
  const replaced = await run('--replace');
  assertVerified(t, replaced, 1);
  t.regex(replaced.stderr, /deleted 1200 jobs/);
  t.like(await target.queue('used').getWaiting(), [{ id: '1', name: 'theirs' }]);
  t.is(await target.queue('unrelated').count(), 1);
});

importTest('import bullmq selects queues, but never half of a flow', async t => {
  const { source, target, run } = await setUp(t);
  for (const name of ['a:one', 'a:two', 'b:one', 'one']) await source.queue(name).add(name, {});
  await source
    .flows()
    .add({ name: 'p', queueName: 'up', children: [{ name: 'c', queueName: 'down' }] });
  assertRefused(t, await run('--queue', 'up'), /waits for job .* of queue "down"; import that/);
  assertRefused(t, await run('--queue', 'down'), /its parent is in queue "up"/);
  assertRefused(t, await run('--queue', 'typo'), /no queue "typo"; its queues include "a:one"/);
  assertRefused(t, await run('--prefix', ''), /no queue with the prefix ""/);
  assertVerified(t, await run('--prefix', 'a'), 2);
  assertVerified(t, await run('--prefix', 'b', '--queue', 'one'), 1);
  t.like(await target.queue('a:two').getWaiting(), [{ name: 'a:two' }]);
  t.is(await target.queue('one').count(), 0);
  assertVerified(t, await run('--queue', 'up', '--queue', 'down'), 2);
});

importTest('import bullmq names values beyond the limits, and truncates only if told', async t => {
  const { redis, source, target, run } = await setUp(t);
  const queue = source.queue('limits');
  const large = await queue.add('large', 'x'.repeat(mebibyte));
  const corrupt = await queue.add('corrupt', {});
  await redis.client.call('HSET', `bull:limits:${corrupt.id}`, 'data', '{oops');
  const chatty = await queue.add('chatty', {});
  await Promise.all(Array.from({ length: 1001 }, (_, line) => chatty.log(`line ${line}`)));
  await source.queue('a/b').add('slash', {});
  assertRefused(t, await run(), /queue "a\/b": invalid name/);
  assertRefused(
    t,
    await run('--queue', 'limits'),
    /job "1" of queue "limits": its data has 1048578 bytes, expected .* 1048576 bytes/,
    /job "2" of queue "limits": its data is not valid JSON/,
    /job "3" of queue "limits": its log has 1001 entries, expected at most 1000; pass --truncate/,
    /Nothing was changed/,
  );
  t.is(await target.queue('limits').count(), 0);
  await large.updateData('x'.repeat(mebibyte - 2));
  await redis.client.call('HSET', `bull:limits:${corrupt.id}`, 'data', '[12345678901234567890]');
  await redis.client.call('LPUSH', 'bull:limits:wait', 'ghost');
  const truncated = await run('--queue', 'limits', '--truncate');
  assertVerified(t, truncated, 3);
  t.regex(truncated.stderr, /are shortened:\n {2}job "3"/);
  t.regex(truncated.stderr, /has no data for them:\n {2}job "ghost"/);
  t.deepEqual(await target.queue('limits').getJobLogs('3', 0, 0), {
    logs: ['line 1'],
    count: 1000,
  });
  t.like(await target.queue('limits').getBackend().getJobData('2'), {
    data: '[12345678901234567890]',
  });
});

importTest('import bullmq names the queues that it leaves behind', async t => {
  const { redis, source, run } = await setUp(t);
  // The keys of a queue of Bull 4, and of a record that is no queue.
  await redis.client.call('MSET', 'bull:invoices:id', '1', 'user:7:id', '7', 'user:7:active', '1');
  await redis.client.call('LPUSH', 'bull:invoices:wait', '1');
  assertRefused(t, await run(), /cannot import "invoices": .* by Bull;/);
  for (const name of ['taken', 'left']) await source.queue(name).add(name, {});
  const { stdout, stderr } = await run('--queue', 'taken', '--json');
  t.deepEqual(JSON.parse(stdout).omitted_queues, ['invoices', 'left']);
  t.regex(stderr, /"invoices": not written by BullMQ.*\n {2}queue "left": not selected/);
});

importTest(
  'import bullmq --skip-finished keeps only the finished jobs that a flow needs',
  async t => {
    const { source, target, run } = await setUp(t);
    const job = (name: string) => ({ name, queueName: 'history', opts: { jobId: name } });
    await source.flows().add({ ...job('finished'), children: [job('large')] });
    await source.flows().add({ ...job('open'), children: [job('small'), job('bad-child')] });
    const queue = source.queue('history');
    await queue.add('bad', {});
    const worker = source.work('history', async ({ name }) => {
      if (name.startsWith('bad')) throw new Error(name);
      return name === 'large' ? 'x'.repeat(mebibyte) : name;
    });
    await until(
      'the jobs',
      async () => (await queue.getJobCountByTypes('completed', 'failed')) === 5,
    );
    await worker.close();
    assertRefused(t, await run(), /its returnvalue has/, /--skip-finished/);
    const result = await run('--skip-finished');
    assertVerified(t, result, 2);
    t.regex(result.stderr, /left out 4 jobs/);
    const copy = target.queue('history');
    await copy.retryJobs();
    target.work('history', async active => Object.values(await active.getChildrenValues()).flat());
    const values = await until(
      'the parent',
      async () => (await copy.getJob('open'))?.returnvalue ?? undefined,
    );
    t.deepEqual(values, ['small']);
  },
);

importTest('a repeatable job of BullMQ 5 continues as a job scheduler', async t => {
  const { redis, source, target, run } = await setUp(t, 5);
  const repeat = { pattern: '0 0 1 1 *', tz: 'UTC', key: 'yearly' };
  await source.queue('legacy').add('greet', { to: 'all' }, { repeat } as JobsOptions);
  const oldestKey = 'old::::* * * * *';
  await redis.client.call('ZADD', 'bull:legacy:repeat', 1, oldestKey);
  assertRefused(t, await run(), /repeatable job "old::::.*BullMQ 6 cannot continue it/);
  await redis.client.call('ZREM', 'bull:legacy:repeat', oldestKey);
  const result = await run();
  assertVerified(t, result, 1);
  t.regex(result.stderr, /become job schedulers.*\n {2}repeatable job "yearly"/);
  const queue = target.queue('legacy');
  target.work('legacy', async () => undefined);
  await queue.promoteJobs();
  await until('the job to run', async () => (await queue.getCompletedCount()) > 0);
  const id = `repeat:yearly:${Date.UTC(new Date().getUTCFullYear() + 2, 0)}`;
  t.like(await queue.getDelayed(), [{ id, name: 'greet', data: { to: 'all' } }]);
});

importTest('an interrupted or overtaken import stays paused, and can be repeated', async t => {
  const { redis, source, target, run } = await setUp(t);
  const count = 10_500;
  const queue = target.queue('backlog');
  await source.queue('backlog').addBulk(createJobs(count));
  const { NODE_PATH } = createImportEnv(cluster);
  process.env['NODE_PATH'] = NODE_PATH;
  t.teardown(() => delete process.env['NODE_PATH']);
  const start = (...flags: string[]) =>
    createCliRunner(() => cluster).start('import', 'bullmq', redis.url, ...flags);

  const interrupted = start();
  await until('the copy to start', async () => (await queue.count()) > 0);
  interrupted.child.kill('SIGINT');
  const { code, text } = await interrupted.ended();
  t.is(code, 130, text);
  t.regex(text, /interrupted. The copy is incomplete; run the import again with --replace/);
  t.true(await queue.isPaused());

  await queue.obliterate();
  const overtaken = start();
  await until('the copy to start again', async () => (await queue.count()) > 0);
  await (await source.queue('backlog').getJob('1'))?.updateData('changed');
  await source.queue('backlog').add('late', {});
  const failure = await overtaken.ended();
  t.is(failure.code, 1);
  t.regex(failure.text, /job "1" of queue "backlog" differs in its data/);
  t.regex(failure.text, /differs in its ID counter: 10500 here, 10501 in Redis/);
  t.true(await queue.isPaused());

  await queue.obliterate();
  const rehearsal = start('--allow-workers', '--json');
  await until('the rehearsal to start', async () => (await queue.count()) > 0);
  await (await source.queue('backlog').getJob('2'))?.changePriority({ priority: 1 });
  const rehearsed = await rehearsal.ended();
  t.is(rehearsed.code, 0);
  t.regex(rehearsed.text, /warning: the copy differs from Redis/);
  t.regex(rehearsed.text, /"verified":false/);

  assertVerified(t, await run('--replace'), count + 1);
  t.false(await queue.isPaused());
  t.is((await queue.add('next', {})).id, String(count + 2));
});

importTest('import bullmq copies a parent with many children, and a closed rate limit', async t => {
  const { source, target, run } = await setUp(t);
  const children = createJobs(700).map(job => ({ ...job, queueName: 'wide' }));
  await source.flows().add({ name: 'root', queueName: 'wide', opts: { jobId: 'root' }, children });
  await source.queue('wide').rateLimit(3_600_000);
  assertVerified(t, await run(), 701);
  t.like(await (await target.queue('wide').getJob('root'))?.getDependenciesCount(), {
    unprocessed: 700,
  });
  t.true((await target.queue('wide').getRateLimitTtl(1)) > 3_000_000);
});

importTest('import bullmq reads over TLS as a read-only user, and hides the password', async t => {
  const cwd = createScratchFolder(t);
  const subject = '-subj /CN=redis -addext subjectAltName=IP:127.0.0.1';
  const request = `req -x509 -newkey rsa:2048 -nodes -keyout key.pem -out cert.pem ${subject}`;
  execFileSync('openssl', request.split(' '), { cwd, stdio: 'ignore' });
  const [cert, key] = [join(cwd, 'cert.pem'), join(cwd, 'key.pem')];
  const [tlsPort = 0, closedPort = 0] = await freePorts(2);
  const files = ['--tls-cert-file', cert, '--tls-key-file', key, '--tls-ca-cert-file', cert];
  const { redis, source } = await setUp(t, 6, ['--tls-port', String(tlsPort), ...files]);
  await source.queue('secret').add('job', {});
  await redis.client.call('SWAPDB', 0, 3);
  const password = 'hunter2/@#';
  const rules = ['on', `>${password}`, '~*', '+@read', '+select', '+info'];
  await redis.client.call('ACL', 'SETUSER', 'reader', ...rules);
  const tls = ['--redis-ca', cert, '--redis-cert', cert, '--redis-key', key];
  const toUrl = (secret: string, rest = `${tlsPort}/3`): string =>
    `rediss://reader:${secret}@127.0.0.1:${rest}`;
  const encoded = encodeURIComponent(password);
  const refusals: [readonly string[], RegExp][] = [
    [[toUrl(password), ...tls], /the Redis URL is invalid/],
    [[toUrl('hunter2'), ...tls], /WRONGPASS.*REDISCLI_AUTH/],
    [[toUrl(encoded)], /self-signed certificate/],
    [[toUrl(encoded, `${closedPort}`)], /cannot read from Redis at 127.0.0.1:\d+ .*ECONNREFUSED/],
    [[toUrl(encoded, `${tlsPort}/99`), ...tls], /DB index is out of range/],
    [[toUrl(encoded, `${tlsPort}`), ...tls], /Redis has no BullMQ queue/],
    [[redis.url, ...tls], /use rediss:/],
  ];
  for (const [args, pattern] of refusals) {
    const result = await runImport(cluster, args);
    assertRefused(t, result, pattern);
    t.notRegex(result.stdout + result.stderr, /hunter2/);
  }
  const blind = await runImport(cluster, [toUrl(encoded), ...tls]);
  assertVerified(t, blind, 1);
  t.regex(blind.stderr, /idle workers were not detected/);
  await redis.client.call('ACL', 'SETUSER', 'reader', '+client|list');
  const env = { REDISCLI_AUTH: password };
  const seeing = await runImport(cluster, [toUrl(''), ...tls, '--replace'], env);
  assertVerified(t, seeing, 1);
  t.notRegex(seeing.stderr, /warning/);
});

importTest('import bullmq explains a missing package and Redis Cluster', async t => {
  const [busPort = 0] = await freePorts(1);
  const redis = await startRedis(t, ['--cluster-enabled', 'yes', '--cluster-port', `${busPort}`]);
  const withoutClient = await runImport(cluster, [redis.url], { NODE_PATH: '' });
  assertRefused(t, withoutClient, /needs the package ioredis.*npm install/);
  assertRefused(t, await runImport(cluster, [redis.url]), /Redis Cluster is not supported/);
});

importTest('import bullmq refuses a cluster with too little quota', async t => {
  const { redis, source } = await setUp(t);
  await source.queue('heavy').addBulk(createJobs(20, 'x'.repeat(1_000_000)));
  const small = await TestCluster.start(t, {
    count: 1,
    limits: { memoryQuotaBytes: 16 * mebibyte },
  });
  await until('the quota to be set', async () =>
    (await small.send('GET', '/metrics')).body.includes(
      `quota_bytes{server="n0"} ${16 * mebibyte}`,
    ),
  );
  assertRefused(t, await runImport(small, [redis.url]), /need at least 19.* quota.*Nothing was/);
});
