import type { ServerResponse } from 'node:http';
import test from 'ava';
import type { Client } from '../../../src/sdk/client/client.ts';
import { until } from '../../fixtures/until.ts';
import { type MockGateway, respond, respondWithResult, withMockGateways } from './mock-gateways.ts';

/** `hung` never responds, `old` sends no role, and a URL redirects there. */
function respondAs(role: string, url: string, response: ServerResponse) {
  if (role === 'hung') return;
  if (role === 'failing') return respond(response, { code: 'noLeader', detail: '' }, 503);
  if (role.startsWith('http'))
    return void response.writeHead(307, { location: `${role}${url}` }).end();
  if (role !== 'old')
    response.setHeader('X-Raft-Gateway', role.includes(';') ? role : `${role}; cluster=a`);
  if (url.startsWith('/v1/kv')) respond(response, { keys: [], revision: 1 });
  else respondWithResult(response, { op: 'put', version: 1 });
}

/** Gateways whose roles the test sets. */
function createGateways(...roles: string[]) {
  const log: { index: number; url: string; key: unknown }[] = [];
  const gateways = roles.map(
    (_, index): MockGateway =>
      ({ url, headers }, response) => {
        log.push({ index, url: url.replace(/\?.*/, ''), key: headers['idempotency-key'] });
        respondAs(roles[index] ?? '', url, response);
      },
  );
  const listTargets = (url: string) =>
    log.filter(entry => entry.url === url).map(({ index }) => index);
  const write = async (client: Client): Promise<number | undefined> => {
    await client.kv.put('key', 1);
    return listTargets('/v1/txn').at(-1);
  };
  const writeUntil = (client: Client, index: number) =>
    until(`a write to endpoint ${index}`, async () => (await write(client)) === index);
  return { roles, log, gateways, listTargets, write, writeUntil };
}

test("writes move to the leader's gateway and follow a change of leader, while reads stay", async t => {
  const { roles, gateways, listTargets, write, writeUntil } = createGateways(
    'forwarding',
    'hung',
    'leader',
    'forwarding',
  );
  await withMockGateways(gateways, async ({ client }) => {
    await writeUntil(client, 2);
    t.is(await write(client), 2);
    await client.kv.get('key');
    t.deepEqual(listTargets('/v1/kv'), [0]);
    roles.splice(2, 2, 'forwarding', 'leader');
    await writeUntil(client, 3);
    t.false(listTargets('/v1/txn').includes(1));
  });
});

test('a program that writes twice contacts no other endpoint', async t => {
  const { gateways, log, write } = createGateways('forwarding', 'leader');
  await withMockGateways(gateways, async ({ client }) => {
    await write(client);
    await write(client);
    await client.kv.get('key');
    t.deepEqual(
      log.map(({ index }) => index),
      [0, 0, 0],
    );
  });
});

test('gateways that report no role are never searched', async t => {
  const { gateways, listTargets, write } = createGateways('old', 'leader');
  await withMockGateways(gateways, async ({ client }) => {
    for (let count = 0; count < 10; count += 1) t.is(await write(client), 0);
    t.deepEqual(listTargets('/livez'), []);
  });
});

test('a search follows no redirect to another address, and ignores the leader of another cluster', async t => {
  const stranger = createGateways('leader');
  await withMockGateways(stranger.gateways, async ({ endpoints: [strangerUrl = ''] }) => {
    const { gateways, listTargets, write } = createGateways(
      'forwarding',
      strangerUrl,
      'leader; cluster=b',
    );
    await withMockGateways(gateways, async ({ client }) => {
      await until(
        'a second search',
        async () => (await write(client)) === 0 && listTargets('/livez').length >= 4,
      );
      t.deepEqual(new Set(listTargets('/v1/txn')), new Set([0]));
      t.deepEqual(stranger.log, []);
    });
  });
});

test('a write that fails at the leader is repeated at the previous endpoint, with its key', async t => {
  const { roles, log, gateways, write, writeUntil } = createGateways(
    'forwarding',
    'forwarding',
    'leader',
  );
  await withMockGateways(gateways, async ({ client }) => {
    await writeUntil(client, 2);
    roles[2] = 'failing';
    t.is(await write(client), 0);
    const [failed, repeated] = log.filter(({ url }) => url === '/v1/txn').slice(-2);
    t.like(failed, { index: 2, key: repeated?.key });
  });
});

test('a write to a hung leader goes to its successor next, without trying a follower', async t => {
  const { roles, gateways, listTargets, write, writeUntil } = createGateways(
    'forwarding',
    'forwarding',
    'leader',
  );
  await withMockGateways(gateways, async ({ client }) => {
    await writeUntil(client, 2);
    roles.splice(1, 2, 'leader', 'hung');
    await write(client);
    t.deepEqual(listTargets('/v1/txn').slice(-2), [2, 1]);
  });
});
