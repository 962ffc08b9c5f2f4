import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import test, { type ExecutionContext } from 'ava';
import { createGatewayFetch } from '../../../src/sdk/http/gateway-fetch.ts';
import { EndpointMonitor } from '../../../src/sdk/session/endpoint-monitor.ts';
import { GatewayPool } from '../../../src/sdk/session/gateway-pool.ts';
import { until } from '../../fixtures/until.ts';

const timing = { quietMs: 10, probeMs: 300 };
type Respond = (response: ServerResponse, monitor: EndpointMonitor) => unknown;

async function startEndpoint(t: ExecutionContext, respond: Respond) {
  const paths: unknown[] = [];
  const server = createServer((request, response) => {
    paths.push(request.url);
    respond(response, monitor);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => server.close().closeAllConnections());
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const monitor: EndpointMonitor = new EndpointMonitor(url, createGatewayFetch({}), timing);
  return { url, monitor, paths };
}

const harmlessCases: Record<string, Respond> = {
  'answers probes and sends nothing else': response => response.end(),
  'rejects probes': response => response.writeHead(503).end(),
  'resets the connections of probes': response => response.destroy(),
  'sends data but answers no probe': (_, monitor) => monitor.recordData(),
  'answers while the client is blocked': response =>
    response.end(() =>
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2 * timing.probeMs),
    ),
};

for (const [behaviour, respond] of Object.entries(harmlessCases)) {
  test.serial(`the monitor keeps an endpoint that ${behaviour}`, async t => {
    const { monitor, paths } = await startEndpoint(t, respond);
    const errors: Error[] = [];
    t.teardown(monitor.onHang(error => errors.push(error)));
    await until('a second probe', () => paths.length + errors.length >= 2);
    t.deepEqual(errors, []);
  });
}

test.serial('the monitor gives an endpoint twice as long after a timeout', async t => {
  const { monitor } = await startEndpoint(t, () => undefined);
  const awaitHang = () => new Promise<Error>(resolve => monitor.onHang(resolve));
  t.regex((await awaitHang()).message, /within 300 ms/);
  t.regex((await awaitHang()).message, /within 600 ms/);
});

test.serial(
  'one unanswered probe ends all streams and long polls, and the pool moves on',
  async t => {
    const hung = await startEndpoint(t, response => response.write(':\n\n'));
    const healthy = await startEndpoint(t, response => response.end('{"jobs":[]}'));
    const pool = new GatewayPool([hung.url, healthy.url], {});
    const { signal } = new AbortController();
    const attempt = { signal, timeoutMs: 3000, waitMs: 3_600_000, idempotencyKey: undefined };
    const poll = (method: string) =>
      pool.request({ method, path: '/poll', expects: 'jobs' }, attempt);
    await Promise.all([
      t.throwsAsync(pool.stream('/watch', signal).next(), { message: /livez/ }),
      t.throwsAsync(poll('GET'), { code: 'serverUnreachable' }),
      t.throwsAsync(poll('POST'), { code: 'outcomeUnknown' }),
    ]);
    t.is(hung.paths.filter(path => path === '/livez').length, 1);
    t.deepEqual(await poll('GET'), { jobs: [] });
  },
);
