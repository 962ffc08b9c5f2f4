import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import test, { type ExecutionContext } from 'ava';
import { loadConfiguration } from '../../../src/config/load-configuration.ts';
import { assets } from '../../../src/gateway/console/assets.ts';
import type { FaultInjector } from '../../../src/gateway/console/fault-injector.ts';
import { runGateway, runInternalGateway } from '../../../src/gateway/run-gateway.ts';
import { freePorts } from '../../fixtures/free-ports.ts';

const compressedMaxBytes = 300_000;

/** Starts a gateway whose server is not running, and returns its URL. */
async function startGateway(t: ExecutionContext, run = runGateway): Promise<string> {
  const folder = mkdtempSync(join(tmpdir(), 'gossip-raft-console-'));
  const path = join(folder, 'cluster.json');
  const [port] = await freePorts(1);
  writeFileSync(path, JSON.stringify({ nodes: { n0: { host: '127.0.0.1', port } } }));
  const gateway = await run({ configuration: loadConfiguration(path), host: '127.0.0.1', port: 0 });
  t.teardown(() => gateway.stop().then(() => rmSync(folder, { recursive: true })));
  return `http://127.0.0.1:${gateway.port}`;
}

test('the console is under 300 kB compressed', t => {
  const sizes = Object.values(assets).map(text => gzipSync(text).length);
  t.is(sizes.length, 4);
  t.true(sizes.reduce((a, b) => a + b) < compressedMaxBytes, `${sizes}`);
});

test('the gateway serves the console without a cluster, with a strict CSP and revalidation', async t => {
  const url = `${await startGateway(t)}/ui`;
  const page = await fetch(`${url}/`, { headers: { 'sec-fetch-site': 'cross-site' } });
  t.is(page.url, url);
  const policy = `${page.headers.get('content-security-policy')}`;
  t.regex(policy, /^default-src 'none';.*frame-ancestors 'none'.*require-trusted-types-for/);
  t.notRegex(policy, /unsafe|\*|data:/);
  const html = await page.text();
  t.regex(html, /data-security="off" data-faults="false"/);
  const names = [...html.matchAll(/(?:src|href)="ui\/([^"]+)"/g)].map(([, name = '']) => name);
  t.is(names.length, 3);
  for (const name of names) {
    const fetchWith = (headers: Record<string, string>) => fetch(`${url}/${name}`, { headers });
    for (const [accepted, encoding] of [
      ['br, gzip', 'gzip'],
      ['gzip;q=0', null],
    ] as const) {
      const response = await fetchWith({ 'accept-encoding': accepted });
      t.is(response.headers.get('content-encoding'), encoding);
      t.true((await response.text()) === assets[name], name);
      t.is((await fetchWith({ 'if-none-match': `${response.headers.get('etag')}` })).status, 304);
    }
  }
});

test('the root address leads a browser to the console, and tells a program the endpoints', async t => {
  const url = await startGateway(t);
  const headers = { accept: 'text/html,*/*;q=0.8', 'sec-fetch-site': 'cross-site' };
  t.is((await fetch(url, { headers })).url, `${url}/ui`);
  t.like(await (await fetch(url)).json(), { code: 'notFound' });
});

test('a gateway that dev did not start has no fault routes', async t => {
  const url = `${await startGateway(t)}/v1/dev/faults`;
  t.is((await fetch(url)).status, 404);
  t.is((await fetch(`${url}/servers/n0/kill`, { method: 'POST' })).status, 404);
  t.is((await fetch(`${url}/cuts/n0/n1`, { method: 'PUT' })).status, 404);
});

test('the fault routes reject unknown servers, the last running server and other sites', async t => {
  const injector: FaultInjector = {
    canPause: true,
    listProcesses: () => [
      { id: 'n0', state: 'running' },
      { id: 'n1', state: 'paused' },
    ],
    listCuts: () => [],
    control: () => t.fail('a fault was injected'),
    setCut: () => t.fail('a link was cut'),
  };
  const url = await startGateway(t, options => runInternalGateway(options, { faults: injector }));
  const getCode = async (method: string, path: string, headers = {}) => {
    const response = await fetch(`${url}/v1/dev/faults/${path}`, { method, headers });
    return ((await response.json()) as { code: string }).code;
  };
  t.is(await getCode('POST', 'servers/n9/kill'), 'nodeNotFound');
  t.is(await getCode('POST', 'servers/n0/pause'), 'lastServer');
  t.is(await getCode('PUT', 'cuts/n0/n9'), 'nodeNotFound');
  t.is(await getCode('PUT', 'cuts/n0/n0'), 'badParameter');
  t.is(await getCode('POST', 'servers/n1/kill', { origin: 'http://site.test' }), 'foreignOrigin');
});

test('the fault routes refuse to pause a server on a system that cannot', async t => {
  const faults: FaultInjector = {
    canPause: false,
    listProcesses: () => ['n0', 'n1'].map(id => ({ id, state: 'running' })),
    listCuts: () => [],
    control: () => t.fail('a fault was injected'),
    setCut: () => t.fail('a link was cut'),
  };
  const url = await startGateway(t, options => runInternalGateway(options, { faults }));
  t.like(await (await fetch(`${url}/v1/dev/faults`)).json(), { can_pause: false });
  const response = await fetch(`${url}/v1/dev/faults/servers/n0/pause`, { method: 'POST' });
  t.like(await response.json(), { code: 'badParameter' });
});
