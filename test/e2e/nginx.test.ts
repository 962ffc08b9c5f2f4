import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { get } from 'node:http';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { createClient } from '../../src/sdk/client/create-client.ts';
import { Queue } from '../../src/sdk/jobs/index.ts';
import { runCli } from '../fixtures/cli-runner.ts';
import { connectSocket } from '../fixtures/connect-socket.ts';
import { freePorts } from '../fixtures/free-ports.ts';
import { missingProgram, testUnless } from '../fixtures/prerequisites.ts';
import { createProcessUnit, ServiceCluster } from '../fixtures/service-cluster.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

const test = testUnless(missingProgram('nginx'));

const manual = readFileSync('docs/operations/networking.md', 'utf8');
const [, manualLocation = ''] = /```nginx\n(.*?)```/s.exec(manual) ?? [];

/** Starts nginx, by default as in the manual. Returns the endpoint of the gateway behind it. */
async function startNginx(
  t: ExecutionContext,
  { folder, url }: TestCluster,
  location = manualLocation,
): Promise<string> {
  const [port] = await freePorts(1);
  const modules = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'];
  writeFileSync(
    join(folder, 'nginx.conf'),
    `daemon off; master_process off; pid nginx.pid; events {}
    http {
      access_log access.log; ${modules.map(name => `${name}_temp_path ${name};`).join(' ')}
      server { listen 127.0.0.1:${port}; ${location.replace('http://127.0.0.1:8000', url)} }
    }`,
  );
  const nginx = spawn('nginx', ['-e', 'stderr', '-p', folder, '-c', 'nginx.conf'], {
    stdio: 'ignore',
  });
  const exited = once(nginx, 'exit');
  t.teardown(async () => {
    nginx.kill('SIGKILL');
    await exited;
  });
  const proxy = `http://127.0.0.1:${port}/raft`;
  await until('nginx listens', () => fetch(`${proxy}/livez`).catch(() => undefined));
  return proxy;
}

/** Opens a stream. Returns a function that waits until it contains a string. */
async function openStream(t: ExecutionContext, url: string, accept = 'text/event-stream') {
  let text = '';
  const request = get(url, { headers: { accept } }).on('error', () => undefined);
  t.teardown(() => void request.destroy());
  const [response] = await once(request, 'response', { signal: AbortSignal.timeout(30_000) });
  t.is(response.statusCode, 200, url);
  response.on('data', (chunk: Buffer) => {
    text += chunk;
  });
  return (part: string) => until(`${JSON.stringify(part)} from ${url}`, () => text.includes(part));
}

test('key watches, journal tails, lock watches, job events and service logs stream through nginx', async t => {
  const fleet = await ServiceCluster.start(t);
  const api = `${await startNginx(t, fleet.cluster)}/v1`;
  await fleet.deploy('shop', createProcessUnit('web'));
  const [instance] = await fleet.waitForHealthy(1);
  const keys = await openStream(t, `${api}/watch?key=a`);
  const entries = await openStream(t, `${api}/entries/tail`);
  const locks = await openStream(t, `${api}/locks/l/watch`);
  const jobs = await openStream(t, `${api}/jobs/events`);
  const logs = await openStream(t, `${api}/deployments/shop/logs?follow=1`);
  const plainLogs = await openStream(t, `${api}/deployments/shop/logs?follow=1`, '*/*');

  await fetch(`${api}/kv/a`, { method: 'PUT', body: '1' });
  await keys('event:put');
  await fleet.cluster.put([{ hello: 'world' }]);
  await entries('id:1\nevent:entry\ndata:{"seq":1,');
  await fetch(`${api}/locks/l/acquire`, { method: 'POST', body: '{"holder":"me","ttl":60}' });
  await locks('event:held');
  await fetch(`${api}/jobs`, { method: 'POST', body: '{"id":"mine","payload":1}' });
  await jobs('"id":"mine"');
  await fetch(`http://${instance?.addresses[0]?.address}/page`);
  await logs('event:log\ndata:{"line":"served /page"}');
  await plainLogs('served /page\n');
  // These comments keep an idle stream within nginx's default read timeout of 60 s.
  for (const waitFor of [keys, entries, locks, jobs, logs]) await waitFor('\n:\n\n');
});

for (const [name, location, status] of [
  ['uses its socket through nginx', manualLocation, 101],
  [
    'uses plain requests if nginx passes no upgrades',
    manualLocation.replace(/.*upgrade.*/gi, ''),
    400,
  ],
] as const) {
  test(`the SDK ${name}`, async t => {
    const cluster = await TestCluster.start(t, { count: 1 });
    const client = createClient({ endpoints: [await startNginx(t, cluster, location)] });
    t.teardown(() => client.close());
    const readLog = () => readFileSync(join(cluster.folder, 'access.log'), 'utf8');
    for (let count = 0; count < 20; count += 1) await client.kv.put('a', '0');
    const values = await Promise.all(Array.from({ length: 100 }, () => client.kv.increment('a')));
    t.deepEqual([new Set(values).size, Math.max(...values)], [100, 100]);
    await client.close();
    await until('an upgrade', () => readLog().includes(`POST /raft/v1/calls HTTP/1.1" ${status}`));
    t.is(Number(readLog().match(/POST \/raft\/v1\/txn/g)?.length) > 100, status !== 101);
  });
}

test('a proxy that allows only GET and passes upgrades keeps the gateway read-only', async t => {
  const cluster = await TestCluster.start(t, { count: 1 });
  const location = manualLocation.replace('{', '{ limit_except GET { deny all; }');
  const url = await startNginx(t, cluster, location);
  const client = createClient({ endpoints: [url] });
  t.teardown(() => client.close());
  await until('the SDK has asked for its socket', async () => {
    await client.kv.get('a');
    return readFileSync(join(cluster.folder, 'access.log'), 'utf8').includes('/v1/calls');
  });
  await t.throwsAsync(client.kv.put('a', '1', { timeoutMs: 1000 }), { message: /403/ });
  t.is(await client.kv.get('a'), undefined);
  await t.throwsAsync(once(connectSocket(url), 'open'), { message: /403/ });
  await t.throwsAsync(once(connectSocket(url, { method: 'GET' }), 'open'), { message: /405/ });
});

test('names of locks and jobs survive a path prefix, or are refused', async t => {
  const cluster = await TestCluster.start(t, { count: 1 });
  const client = createClient({ endpoints: [await startNginx(t, cluster)] });
  t.teardown(() => client.close());
  const queue = new Queue(client, 'names');
  const names = ['a', '/a', 'a/', 'a/b', 'a//b', './a', 'b/../a', 'a/watch', 'a%2Fb', 'é ?#+;:\\'];
  for (const name of names) {
    const lock = await client.locks.acquire(name);
    t.like(await client.locks.get(name), { token: lock.token }, name);
    const waitFor = client.locks.acquire(name, { waitMs: 30_000 });
    const path = `/v1/locks/${encodeURIComponent(name)}`;
    await until(
      'a waiter',
      async () => (await cluster.get<{ waiters: unknown[] }>(path)).body.waiters.length > 0,
    );
    await lock.release();
    await (await waitFor).release();
    if (name.includes('/')) continue;
    await queue.add('job', 1, { id: name });
    t.like(await queue.get(name), { id: name });
  }
  await t.throwsAsync(client.locks.get('../jobs/a'), { code: 'badParameter', message: /proxy/ });
});

test('large bodies, backups and writes of browsers pass through nginx', async t => {
  const cluster = await TestCluster.start(t, { count: 1 });
  const append = (endpoint: string) => {
    const client = createClient({ endpoints: [endpoint] });
    const objects = Array.from({ length: 5000 }, () => ({ text: 'x'.repeat(300) }));
    return client.log.append(objects).finally(() => client.close());
  };
  const limited = await startNginx(t, cluster, manualLocation.replace(/client_max_body.*/, ''));
  await t.throwsAsync(append(limited), { code: 'tooLarge', message: /the proxy at/ });
  const url = await startNginx(t, cluster);
  t.like(await append(url), { last: 5000 });
  const { code, stderr } = await runCli(['backup', join(cluster.folder, 'backup'), '--url', url]);
  t.is(code, 0, stderr);
  t.regex(readFileSync(join(cluster.folder, 'access.log'), 'utf8'), /GET \S+backup \S+ 200/);
  const headers = { origin: new URL(url).origin, 'content-type': 'application/json' };
  t.is((await fetch(`${url}/v1/kv/a`, { method: 'PUT', headers, body: '1' })).status, 201);
});

test('a proxy that drops the query causes errors, and no wrong result', async t => {
  const cluster = await TestCluster.start(t, { count: 1 });
  const location = 'location ~ ^/raft/(.*) { proxy_pass http://127.0.0.1:8000/$1; }';
  const url = await startNginx(t, cluster, location);
  const client = createClient({ endpoints: [url] });
  t.teardown(() => client.close());
  await client.kv.put('a', '1');
  const refusal = { code: 'badParameter', message: /a proxy has removed the query/ };
  await t.throwsAsync(client.kv.get('b'), refusal);
  await t.throwsAsync(client.log.read({ stream: 'orders' }), refusal);
  await t.throwsAsync(client.kv.watch({ key: 'b' }).next(), refusal);
  const { code, stderr } = await runCli(['log', '--stream', 'orders', '--url', url]);
  t.not(code, 0);
  t.regex(stderr, refusal.message);
});
