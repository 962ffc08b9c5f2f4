import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createServer, type RequestListener, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { missingProgram, testUnless } from '../fixtures/prerequisites.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

const test = testUnless(missingProgram('chromium'));

/**
 * A browser script that tries every way to write without CORS permission, each to a different URL
 * path.
 */
const script = `
function submit(action, enctype, name, value) {
  const frame = Object.assign(document.createElement('iframe'), { name: action });
  const form = document.createElement('form');
  Object.assign(form, { method: 'POST', action, enctype, target: action });
  if (name) form.append(Object.assign(document.createElement('input'), { name, value }));
  document.body.append(frame, form);
  form.submit();
}
function write(url) {
  const post = (path, options) => fetch(url + path, { method: 'POST', mode: 'no-cors', ...options });
  post('/put_all', { body: '[{}]' });
  post('/v1/txn', { body: new Blob(['{"then":[{"op":"put","key":"a","value":"1"}]}']) });
  post('/v1/kv/no-referrer/incr', { referrerPolicy: 'no-referrer' });
  fetch(url + '/v1/kv/preflight', { method: 'PUT', body: '1' });
  navigator.sendBeacon(url + '/v1/kv/beacon/incr', '{}');
  submit(url + '/v1/kv/form/incr', 'application/x-www-form-urlencoded');
  submit(url + '/put_key', 'text/plain', '{"a":"', '"}');
  new EventSource(url + '/v1/watch');
}`;
const requestsPerTarget = 8;

async function listen(t: ExecutionContext, listener: RequestListener): Promise<number> {
  const server = createServer(listener).listen(0, '127.0.0.1');
  t.teardown(() => server.close().closeAllConnections());
  await once(server, 'listening');
  return (server.address() as AddressInfo).port;
}

function openInChromium(t: ExecutionContext, url: string, profile: string): void {
  const flags = [
    ...['--headless', '--disable-gpu', '--disable-quic', '--no-first-run', '--disable-sync'],
    ...['--disable-background-networking', '--disable-component-update', '--no-proxy-server'],
    '--host-resolver-rules=MAP *.test 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1',
    `--user-data-dir=${profile}`,
    ...(process.getuid?.() === 0 ? ['--no-sandbox'] : []),
  ];
  const browser = spawn('chromium', [...flags, url], { stdio: 'ignore', detached: true });
  const exited = once(browser, 'exit');
  t.teardown(async () => {
    if (browser.pid !== undefined) process.kill(-browser.pid, 'SIGKILL');
    await exited;
  });
}

test('the gateway rejects cross-site requests from Chromium', async t => {
  const cluster = await TestCluster.start(t, { count: 1, timing: 'default' });
  // A page cannot see the status of these responses, so a proxy records them.
  const results = new Map<string, { status: number | undefined; hasFetchSite: boolean }>();
  const proxyPort = await listen(t, (incoming, outgoing) => {
    const { method, url, headers } = incoming;
    // Use an accepted Host, so that only the origin check can reject the request.
    const options = { method, headers: { ...headers, host: 'localhost' } };
    const upstream = request(`${cluster.url}${url}`, options, response => {
      const hasFetchSite = 'sec-fetch-site' in headers;
      results.set(`${headers.host}${url}`, { status: response.statusCode, hasFetchSite });
      response.pipe(outgoing.writeHead(response.statusCode ?? 502, response.headers));
    });
    incoming.pipe(upstream).on('error', () => outgoing.destroy());
  });
  // Over plain HTTP, Chromium sends Sec-Fetch-Site to a loopback address but not to a DNS name.
  const calls = ['127.0.0.1', 'gateway.test'].map(host => `write('http://${host}:${proxyPort}');`);
  const pagePort = await listen(t, (_, response) => {
    response.setHeader('content-type', 'text/html');
    response.end(`<body><script>${script}${calls.join('')}</script>`);
  });
  openInChromium(t, `http://page.test:${pagePort}/`, join(cluster.folder, 'chromium'));

  await until('all requests', () => results.size === calls.length * requestsPerTarget, 90_000);
  for (const [target, result] of results) {
    t.deepEqual(result, { status: 403, hasFetchSite: target.startsWith('127.') }, target);
  }
  t.deepEqual(await cluster.entries(), []);
  t.like((await cluster.get('/v1/kv')).body, { count: 0 });
});
