import assert from 'node:assert/strict';
import type { Case } from '../../fixtures/cases.ts';
import { until } from '../../fixtures/until.ts';
import { collect, type SecuredGateway, withEmbeddedGateway } from './secured-gateway.ts';

async function checkOwnData(gateway: SecuredGateway): Promise<void> {
  const { token } = await gateway.addUser([]);
  for (const request of [
    'GET /metrics',
    'GET /v1/cluster',
    'GET /v1/gossip',
    'GET /v1/nodes',
    'DELETE /v1/members/n9',
  ]) {
    await gateway.status(gateway.cluster.security.adminToken, request);
    assert.equal(await gateway.status(token, request), 403, request);
    assert.equal(await gateway.status('', request), 401, request);
  }
  assert.equal(await gateway.status('', 'GET /unknown'), 401);
  assert.match(await (await gateway.send('', 'GET /metrics')).text(), /Bearer TOKEN.* in the SDK/);
  const wrongToken = `${token.slice(0, -8)}AAAAAAAA`;
  assert.equal(await gateway.status(wrongToken, 'GET /hello'), 401);
}

async function checkSharedWatch(gateway: SecuredGateway): Promise<void> {
  const watch = 'GET /v1/watch?prefix=app/';
  const [first, second] = [
    await gateway.addUserWithGrants('keys:read:app/'),
    await gateway.addUserWithGrants('keys:read:app/'),
  ];
  const validStream = collect(await gateway.send(first.token, watch));
  const revokedStream = collect(await gateway.send(second.token, watch));
  await gateway.admin('PUT /v1/kv/app/before', {});
  await until('both events', () =>
    [validStream, revokedStream].every(({ text }) => text.includes('app/before')),
  );
  const outsider = await gateway.addUserWithGrants('keys:read:app/x');
  assert.equal(await gateway.status(outsider.token, `${watch}&after=0`), 403);
  await gateway.revoke(second);
  await gateway.admin('PUT /v1/kv/app/later', {});
  await until(
    'the end or a leak',
    () => revokedStream.isEnded || revokedStream.text.includes('app/later'),
  );
  assert.doesNotMatch(revokedStream.text, /app\/later/);
  assert.match(revokedStream.text, /event:end\ndata:{"code":"unauthenticated".*revoked/);
  await until('the other watch to continue', () => validStream.text.includes('app/later'));
  await gateway.admin(`PUT /v1/auth/roles/${first.name}`, { grants: [] });
  await until('the other watch to end', () => validStream.isEnded);
  assert.match(validStream.text, /event:end\ndata:{"code":"permissionDenied"/);
}

export const gatewayAccessCases: readonly Case[] = [
  {
    title:
      "a gateway embedded in a server does not let callers use the server's identity, read gateway data without permission or share each other's watches",
    run: () =>
      withEmbeddedGateway('require', async gateway => {
        await checkOwnData(gateway);
        await checkSharedWatch(gateway);
        await gateway.cluster.kill('n0');
        const unverified = await gateway.cluster.send('GET', '/metrics', undefined, {
          'x-deadline-ms': '200',
        });
        assert.equal(unverified.status, 503);
      }),
  },
  {
    title:
      "when authentication is optional, a request with a token still requires TLS and gets only that token's permissions",
    run: () =>
      withEmbeddedGateway('connect', async gateway => {
        const { token } = await gateway.addUser(['reader']);
        assert.equal(await gateway.status('', 'PUT /v1/kv/a', {}), 201);
        assert.equal(await gateway.status(token, 'PUT /v1/kv/a', {}), 403);
        assert.equal(await gateway.status(token, 'POST /v1/jobs/claim', { worker: 'w' }), 403);
        assert.equal(await gateway.status('', 'GET /v1/auth/users'), 401);
        const url = `http://127.0.0.1:${gateway.cluster.gatewayPort}/v1/kv/a`;
        const response = await fetch(url, { headers: { authorization: `Bearer ${token}` } });
        assert.match(await response.text(), /"status":401.*without encryption/);
      }),
  },
];
