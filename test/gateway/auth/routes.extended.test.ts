import { once } from 'node:events';
import test from 'ava';
import type { WebSocket } from 'ws';
import { decodeResults, encodeCalls } from '../../../src/api/core/call-frames.ts';
import { routes } from '../../../src/gateway/app.ts';
import { builtInRoles } from '../../../src/machines/auth/grant.ts';
import { createClient } from '../../../src/sdk/client/create-client.ts';
import { connectSocket } from '../../fixtures/connect-socket.ts';
import { TeardownScope } from '../../fixtures/teardown-scope.ts';
import { TestCluster } from '../../fixtures/test-cluster.ts';
import { until } from '../../fixtures/until.ts';
import { fillParameters, routeTable, unauthenticatedCallers } from './route-table.ts';
import { collect, readUnlessStream, SecuredGateway, type TestUser } from './secured-gateway.ts';

const tokens = new Map([['no token', '']]);
const scope = new TeardownScope();
let gateway: SecuredGateway;
test.before(async () => {
  // With a short timeout, a busy machine makes the gateway resend a write. Its denial is then a 504.
  gateway = new SecuredGateway(
    await TestCluster.start(scope, { count: 1, timing: 'wan', security: 'require' }),
  );
  await gateway.waitUntilReady();
  for (const role of builtInRoles.keys()) tokens.set(role, (await gateway.addUser([role])).token);
  tokens.set('no role', (await gateway.addUser([])).token);
  tokens.set('wrong token', `${tokens.get('admin')?.slice(0, -8)}AAAAAAAA`);
  const revokedUser = await gateway.addUser(['admin']);
  await gateway.revoke(revokedUser);
  tokens.set('revoked token', revokedUser.token);
});
test.after.always(() => scope.end());

/** A valid request may name something that does not exist or is in the wrong state. */
const servedStatuses = [200, 201, 202, 404, 409];
/** An increment also returns the value, and a schedule also submits jobs. */
const additionalGrants: Readonly<Record<string, readonly string[]>> = {
  'POST /v1/kv/*key/incr': ['keys:read'],
  'PUT /v1/schedules/:id': ['queues:submit'],
};
/** Other trims need `cluster:admin`, which the table shows. */
const leastBodies: Readonly<Record<string, object>> = { 'POST /v1/entries/trim': { stream: 'a' } };

for (const [allowed, pattern, content] of routeTable) {
  const request = fillParameters(pattern);
  const getBody = (): object | undefined =>
    typeof content === 'function'
      ? content(`localhost:${gateway.cluster.addressOf('n0').port}`)
      : content;
  test.serial(
    `the route ${pattern} forbids caching, and returns 401 or 403 to all callers except these: ${allowed.join(', ')}`,
    async t => {
      for (const [caller, token] of tokens) {
        const response = await gateway.send(token, request, getBody());
        const text = await readUnlessStream(response);
        const { status, headers } = response;
        const label = `${caller}: ${status} ${text.slice(0, 400)}`;
        if (allowed.includes(caller)) t.true(servedStatuses.includes(status), label);
        else if (unauthenticatedCallers.includes(caller)) {
          t.is(status, 401, label);
          t.regex(headers.get('www-authenticate') ?? '', /^Bearer realm=/);
        } else {
          t.is(status, 403, label);
          t.regex(
            JSON.parse(text).detail,
            /(keys|locks|journal|queues|services|cluster|machines):\w+/,
          );
        }
        t.is(headers.get('cache-control'), 'no-store', label);
        t.false(token !== '' && text.includes(token));
      }
    },
  );

  const { permission = '' } =
    routes.find(
      ({ method, path }) => `${method.toUpperCase()} ${path}` === pattern.split('?')[0],
    ) ?? {};
  if (!permission.includes(':')) continue;
  test.serial(
    `the route ${pattern} accepts a user who has the permission it declares, ${permission}`,
    async t => {
      const extraGrants = additionalGrants[pattern] ?? [];
      const { token } = await gateway.addUserWithGrants(permission, ...extraGrants);
      const status = await gateway.status(token, request, leastBodies[pattern] ?? getBody());
      t.true(servedStatuses.includes(status), `status ${status}`);
    },
  );
}

test('a user with write permission on a key prefix can only write keys under it, whether or not the request bypasses the Koa router', async t => {
  const { token } = await gateway.addUserWithGrants('keys:write:app/');
  // The fast path leaves uppercase paths to Koa.
  for (const base of ['/v1/kv', '/V1/KV']) {
    const keys = [`app${base}`, 'app', 'app0', 'apple'];
    const statuses = await Promise.all([
      ...keys.map(key => gateway.status(token, `PUT ${base}/${key}`, {})),
      gateway.status(token, `GET ${base}/app/a`),
      gateway.status('', `PUT ${base}/app/a`, {}),
      gateway.status(gateway.cluster.security.adminToken, `PUT ${base}/other${base}`, {}),
    ]);
    t.deepEqual(statuses, [201, 403, 403, 403, 403, 401, 201]);
  }
});

test('each call of a shared request needs its own permission', async t => {
  const { token } = await gateway.addUserWithGrants('keys:write:app/');
  const put = (key: string) => ({
    method: 'POST',
    path: '/v1/txn',
    body: `{"then":[{"op":"put","key":"${key}","value":""}]}`,
  });
  const calls = [
    put('other'),
    put('app/a'),
    { method: 'GET', path: '/v1/entries' },
    { method: 'GET', path: '/v1/auth/users' },
  ];
  const text = await (await gateway.send(token, 'POST /v1/calls', { calls })).text();
  for (const [call, status] of [403, 200, 403, 404].entries())
    t.true(text.includes(`{"call":${call},"status":${status},`), text);
});

test('a socket needs a valid token, and each of its calls is authorized when it runs', async t => {
  const user = await gateway.addUserWithGrants('keys:read:app/');
  const open = async (): Promise<WebSocket> => {
    const socket = connectSocket(gateway.cluster.url, {
      ca: gateway.cluster.security.ca,
      headers: { authorization: `Bearer ${user.token}` },
    });
    await once(socket, 'open');
    t.teardown(() => socket.terminate());
    return socket;
  };
  const socket = await open();
  const read = async (prefix: string): Promise<unknown> => {
    const call = { id: 1, method: 'GET', path: `/v1/kv?prefix=${prefix}`, deadlineMs: 30_000 };
    socket.send(encodeCalls([{ ...call, idempotencyKey: undefined, body: undefined }]));
    return decodeResults((await once(socket, 'message'))[0])[2];
  };
  t.deepEqual([await read('app/'), await read('other/')], [200, 403]);
  await gateway.revoke(user);
  t.is(await read('app/'), 401);
  await t.throwsAsync(open(), { message: /401/ });
});

test.serial(
  'the SDK opens its socket with its token and CA, and fails once the token is revoked',
  async t => {
    const user = await gateway.addUserWithGrants('keys:write:app/');
    const { url, security } = gateway.cluster;
    const client = createClient({ endpoints: [url], token: user.token, ca: security.ca });
    t.teardown(() => client.close());
    await until('an upgrade', async () => {
      await client.kv.put('app/socket', '');
      const { body } = await gateway.cluster.send('GET', '/metrics');
      return body.includes('route="/v1/calls",status="1xx"');
    });
    await client.kv.put('app/socket', '');
    await gateway.revoke(user);
    await t.throwsAsync(client.kv.put('app/socket', ''), { code: 'unauthenticated' });
  },
);

test("revoking a token ends that caller's long polls and event streams without affecting other callers", async t => {
  const acquire = 'POST /v1/locks/shared/acquire';
  const lock = await gateway.admin<{ token: number }>(acquire, { holder: 'admin', ttl: 60 });
  await gateway.admin('POST /v1/jobs', { id: 'awaited', queue: 'shared-a', payload: 1 });
  const grants = ['locks:write:shared', 'queues:work:shared'];
  const revokedUser = await gateway.addUserWithGrants(...grants);
  const validUser = await gateway.addUserWithGrants(...grants);
  const wait = ({ token, name }: TestUser) =>
    Promise.all([
      gateway.status(token, acquire, { holder: name, ttl: 60, waitMs: 30_000 }),
      gateway.status(token, 'GET /v1/jobs/awaited?wait=30'),
      gateway.status(token, 'POST /v1/jobs/claim', {
        worker: name,
        queues: ['shared-b'],
        waitMs: 30_000,
      }),
    ]);
  const waitForWaiters = (count: number) =>
    until(`${count} waiters`, async () => {
      const { body } = await gateway.cluster.send('GET', '/metrics');
      return ['lock', 'job'].every(kind => body.includes(`${kind}_waiters ${count}`));
    });
  const keptWaits = wait(validUser);
  await waitForWaiters(1);
  const revokedWaits = wait(revokedUser);
  const streams = [
    collect(await gateway.send(revokedUser.token, 'GET /v1/locks/shared/watch')),
    collect(await gateway.send(revokedUser.token, 'GET /v1/jobs/events?queue=shared-a')),
  ];
  await waitForWaiters(2);
  await gateway.revoke(revokedUser);
  t.deepEqual(await revokedWaits, [401, 401, 401]);
  await until('the streams to end', () => streams.every(({ isEnded }) => isEnded));
  for (const { text } of streams) t.regex(text, /event:end\ndata:{"code":"unauthenticated"/);
  await gateway.admin('POST /v1/locks/shared/release', { token: lock.token });
  await gateway.admin('DELETE /v1/jobs/awaited');
  await gateway.admin('POST /v1/jobs', { queue: 'shared-b', payload: 1 });
  t.deepEqual(await keptWaits, [200, 200, 200]);
});

test('users, roles and tokens can be managed over HTTP, and the audit log contains no secrets', async t => {
  const { name, id, token } = await gateway.addUserWithGrants('keys:read:a/');
  await gateway.admin(`PATCH /v1/auth/roles/${name}`, {
    add: ['journal:read'],
    remove: ['keys:read:a/'],
  });
  t.deepEqual(await (await gateway.send(token, 'GET /v1/auth/whoami')).json(), {
    id,
    user: name,
    roles: [name],
    grants: ['journal:read'],
    expires_at: null,
  });
  t.like(await gateway.admin(`GET /v1/auth/tokens?user=${name}`), {
    tokens: [{ id, revoked_at: null }],
  });
  const shortLivedToken = await gateway.admin<TestUser>('POST /v1/auth/tokens', {
    user: name,
    ttlMs: 1,
  });
  await until('the expiry', async () =>
    /401.*expired/.test(
      await (await gateway.send(shortLivedToken.token, 'GET /v1/entries')).text(),
    ),
  );
  const invalidRequests: readonly (readonly [string, string, object?])[] = [
    ['userExists', 'POST /v1/auth/users', { name }],
    ['roleNotFound', `PATCH /v1/auth/users/${name}`, { add: ['missing'] }],
    ['notGranted', `PATCH /v1/auth/users/${name}`, { remove: ['reader'] }],
    ['wrongShape', `PATCH /v1/auth/users/${name}`, {}],
    ['roleInUse', `DELETE /v1/auth/roles/${name}`],
    ['builtInRole', 'DELETE /v1/auth/roles/reader'],
    ['wrongShape', 'PUT /v1/auth/roles/r', { grants: ['keys:read:'] }],
    ['userNotFound', 'POST /v1/auth/tokens', { user: 'missing' }],
    ['badParameter', `DELETE /v1/auth/tokens/${token}`],
    ['badParameter', `GET /v1/kv?token=${token}`],
  ];
  for (const [code, request, body] of invalidRequests) {
    const text = await (
      await gateway.send(gateway.cluster.security.adminToken, request, body)
    ).text();
    t.like(JSON.parse(text), { code });
    t.false(text.includes(token));
  }
  await gateway.admin(`DELETE /v1/auth/users/${name}`);
  t.is(await gateway.status(token, 'GET /v1/entries'), 401);
  const audit = JSON.stringify(await gateway.admin('GET /v1/auth/audit'));
  t.regex(audit, new RegExp(`"author":"user admin[^}]*CREATE_TOKEN[^}]*${id}`));
  t.notRegex(`${audit}${gateway.cluster.output('client')}`, /grt_/);
});

test('a running gateway follows the cluster from plaintext through optional TLS to mandatory TLS without a restart', async t => {
  const cluster = await TestCluster.start(t, { count: 1 });
  const { url } = cluster;
  const secured = new SecuredGateway(cluster);
  const put = (key: string, headers = {}) =>
    fetch(`${url}/v1/kv/${key}`, { method: 'PUT', body: 'x', headers });
  t.is((await put('off', { authorization: 'Bearer for-a-proxy' })).status, 201);
  t.is((await cluster.send('GET', '/v1/auth/users')).status, 401);
  t.is((await cluster.send('POST', '/v1/auth/users', '{"name":"early"}')).status, 401);
  const watch = collect(await fetch(`${url}/v1/watch`));
  for (const mode of ['accept', 'connect'] as const) {
    await cluster.setSecurityMode(mode);
    await until(`mode ${mode}`, () => cluster.output('n0').includes(`"${mode}"`));
    await secured.waitUntilReady();
    t.is((await put(mode)).status, 201);
    await until('the event', () => watch.text.includes(`"${mode}"`));
  }
  await cluster.setSecurityMode('require');
  const rejection = await until('the rejection of plaintext', async () => {
    const response = await fetch(`${url}/livez`).catch(() => undefined);
    return response?.status === 400 && response;
  });
  t.is(await rejection.text(), 'This port requires TLS: use https:// instead of http://.\n');
  await until('the plaintext watch to end', () => watch.isEnded);
  t.is(await secured.status('', 'GET /v1/kv/off'), 401);
  t.like(await cluster.send('PUT', '/v1/kv/require', 'x'), { status: 201 });
});
