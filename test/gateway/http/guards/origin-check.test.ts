import { request } from 'node:http';
import test from 'ava';
import { checkHostAndOrigin } from '../../../../src/gateway/http/guards/origin-check.ts';
import { TeardownScope } from '../../../fixtures/teardown-scope.ts';
import { TestCluster } from '../../../fixtures/test-cluster.ts';
import { checkHosts } from './host-checks.ts';

/*
 * Any page in an operator's browser can send requests to 127.0.0.1. These tests imitate such
 * requests, including the headers that a browser adds.
 */

const owner = new TeardownScope();
let cluster: TestCluster;
test.before(async () => {
  cluster = await TestCluster.start(owner, { count: 1 });
});
test.after.always(async () => {
  await owner.end();
});

type Headers = Readonly<Record<string, string>>;
type Reply = {
  readonly status: number;
  readonly headers: Record<string, unknown>;
  readonly text: string;
};

function send(method: string, path: string, headers: Headers, body = ''): Promise<Reply> {
  return new Promise((resolve, reject) => {
    const outgoing = request(
      { port: cluster.gatewayPort, method, path, headers, setHost: headers['host'] === undefined },
      response => {
        let text = '';
        response.setEncoding('utf8').on('data', chunk => {
          text += chunk;
        });
        response.on('end', () =>
          resolve({ status: response.statusCode ?? 0, headers: response.headers, text }),
        );
      },
    );
    outgoing.on('error', reject);
    outgoing.end(body);
  });
}

const attackerOrigin = 'http://evil.example';
/** Content types that a page can send without a CORS preflight. */
const simpleTypes: readonly Headers[] = [
  {},
  { 'content-type': 'text/plain' },
  { 'content-type': 'text/plain;charset=UTF-8' },
  { 'content-type': 'text/plain; application/json' },
  { 'content-type': 'application/x-www-form-urlencoded' },
  { 'content-type': 'multipart/form-data; boundary=x' },
];
/** Headers with which a browser identifies the sending page. */
const browserHeaders: readonly Headers[] = [
  { 'sec-fetch-site': 'same-origin' },
  { host: 'localhost', origin: 'http://localhost' },
  { origin: attackerOrigin },
  { origin: 'null' },
  { origin: attackerOrigin, 'sec-fetch-site': 'cross-site', 'sec-fetch-mode': 'no-cors' },
  { origin: 'http://127.0.0.1:3000', 'sec-fetch-site': 'same-site' },
];
const writes: readonly (readonly [path: string, body: string])[] = [
  ['/v1/members/n0/replace', ''],
  ['/v1/members/n0/replace', '{}'],
  ['/v1/leader/transfer', ''],
  ['/v1/leader/transfer', '{"to":"n0"}'],
  ['/v1/kv/count/incr', ''],
  ['/v1/txn', '{"then":[{"op":"put","key":"owned","value":"x"}]}'],
  ['/v1/locks/door/acquire', '{"holder":"me","ttl":10}'],
  ['/put_all', '[{"owned":true}]'],
  ['/put_key', '{"owned":true}'],
];

test('browser POSTs that need no CORS preflight are rejected and change nothing', async t => {
  for (const [path, body] of writes) {
    for (const type of simpleTypes) {
      for (const page of browserHeaders) {
        const { status, text } = await send('POST', path, { ...type, ...page }, body);
        const label = `${path} ${JSON.stringify({ ...type, ...page })}: ${status} ${text}`;
        t.true(status === 403 || status === 415, label);
        t.like(JSON.parse(text), { outcome: 'rejected' }, label);
      }
    }
  }
  t.deepEqual(await cluster.entries(), []);
  for (const key of ['count', 'owned']) {
    t.is((await cluster.send('GET', `/v1/kv/${key}`)).status, 404, key);
  }
  const { members, changes } = await cluster.view();
  t.deepEqual(changes, []);
  t.like(members, [{ id: 'n0', voter: true, role: 'leader' }]);
});

test('the gateway rejects CORS preflight requests with 403 and sends no Access-Control headers', async t => {
  for (const [method, path] of [
    ['DELETE', '/v1/members/n0'],
    ['PUT', '/v1/kv/a'],
    ['POST', '/v1/members/n0/replace'],
  ] as const) {
    const preflight = { origin: attackerOrigin, 'access-control-request-method': method };
    const { status, headers } = await send('OPTIONS', path, preflight);
    t.is(status, 403, path);
    const corsHeaders = Object.keys(headers).filter(name => name.startsWith('access-control-'));
    t.deepEqual(corsHeaders, [], path);
    // The request is also rejected if a browser skips the preflight.
    t.is(
      (await send(method, path, { origin: attackerOrigin, 'x-gossip-raft': '1' })).status,
      403,
      path,
    );
  }
});

test('cross-origin requests can read only the health probes and /metrics', async t => {
  await cluster.send('PUT', '/v1/kv/page', '<script>alert(1)</script>', {
    'content-type': 'text/html',
  });
  const dataPaths = ['/v1/kv/page', '/v1/kv', '/v1/entries', '/v1/cluster', '/v1/gossip?server=n0'];
  const crossOriginHeaders = [
    { origin: attackerOrigin },
    { 'sec-fetch-site': 'cross-site' },
    { origin: 'null' },
  ];
  for (const headers of crossOriginHeaders) {
    for (const path of [...dataPaths, '/v1/watch', '/v1/batches/x']) {
      const { status, text } = await send('GET', path, headers);
      t.is(status, 403, path);
      t.is(JSON.parse(text).code, 'foreignOrigin', path);
    }
    for (const path of ['/livez', '/readyz', '/metrics']) {
      t.is((await send('GET', path, headers)).status, 200, path);
      t.is((await send('POST', path, headers)).status, 403, path);
    }
  }
  const ownOrigin = `http://127.0.0.1:${cluster.gatewayPort}`;
  const sameOrigin = { host: `127.0.0.1:${cluster.gatewayPort}`, origin: ownOrigin };
  for (const path of dataPaths) {
    t.is(
      (await send('GET', path, { ...sameOrigin, 'sec-fetch-site': 'same-origin' })).status,
      200,
      path,
    );
    t.is((await send('GET', path, { 'sec-fetch-site': 'none' })).status, 200, path);
  }
});

test('an unlisted Host header is rejected to prevent DNS rebinding', async t => {
  for (const host of [
    'evil.example',
    'evil.example:8000',
    '127.0.0.1.evil.example',
    'a@localhost',
  ]) {
    for (const [method, path] of [
      ['GET', '/v1/kv'],
      ['GET', '/metrics'],
      ['POST', '/metrics'],
      ['DELETE', '/v1/members/n0'],
    ] as const) {
      const { status, text } = await send(method, path, { host, origin: `http://${host}` });
      t.is(status, 403, `${host} ${path}`);
      t.like(JSON.parse(text), { code: 'foreignHost' });
      t.regex(text, /--allowed-hosts/);
    }
  }
  t.is((await send('GET', '/v1/kv', { host: 'localhost:8000' })).status, 200);
});

test('the Host header check accepts IP addresses, localhost and allow-listed names, and rejects names that only resemble them', t => {
  t.is(checkHosts(), undefined);
});

test('beyond loopback, a scraper may use any name for /metrics', t => {
  const req = { headers: { host: 'raft.internal' }, socket: { localAddress: '10.0.0.7' } };
  const check = (path: string) => () =>
    checkHostAndOrigin({ method: 'GET', path, req } as never, []);
  t.notThrows(check('/metrics'));
  t.throws(check('/v1/kv'), { code: 'foreignHost' });
});

test('responses set nosniff, and stored HTML is served with a sandbox CSP', async t => {
  await cluster.send('PUT', '/v1/kv/html', '<script>alert(1)</script>', {
    'content-type': 'text/html',
  });
  const paths = ['/v1/kv/html', '/v1/kv/none', '/nowhere', '/v1/entries', '/livez', '/metrics'];
  for (const path of paths) {
    const { headers } = await send('GET', path, {});
    t.is(headers['x-content-type-options'], 'nosniff', path);
    t.is(headers['cross-origin-resource-policy'], 'same-origin', path);
  }
  const { headers } = await send('GET', '/v1/kv/html', {});
  t.is(headers['content-type'], 'text/html');
  t.regex(String(headers['content-security-policy']), /default-src 'none'; sandbox/);
});
