import type { ServerResponse } from 'node:http';
import test from 'ava';
import { formatEvent } from '../../../src/api/watch-events.ts';
import { until } from '../../fixtures/until.ts';
import {
  failWith,
  type MockGateway,
  respond,
  respondWithResult,
  withMockGateways,
} from './mock-gateways.ts';
import { clientSafetyCases } from './safety-cases.ts';
import { range, take } from './streams.ts';

for (const { title, run } of clientSafetyCases) {
  test.serial(title, t => t.notThrowsAsync(async () => run()));
}

test('at the deadline, a hung write is unknown, while a read and an unsent write are rejected', async t => {
  const options = { timeoutMs: 300 };
  const hangOnWrites: MockGateway = ({ body }, response) => body || respond(response, { keys: [] });
  await withMockGateways([hangOnWrites], async ({ client }) => {
    // With an open connection, the write is sent before any timer can fire.
    await client.kv.get('a');
    t.like(await t.throwsAsync(client.kv.put('a', '', options)), { outcome: 'unknown' });
  });
  await withMockGateways([failWith(502)], async ({ client }) => {
    t.like(await t.throwsAsync(client.kv.get('a', options)), { outcome: 'rejected' });
  });
  await withMockGateways(['dead'], async ({ client }) => {
    const unreachable = { code: 'serverUnreachable', message: /127\.0\.0\.1/ };
    await t.throwsAsync(client.kv.put('a', '', options), unreachable);
    await t.throwsAsync(client.log.tail(options).next(), unreachable);
    await t.throwsAsync(client.election('a').observe(options).next(), unreachable);
  });
});

test('a response from a program that is not a gateway is reported as such', async t => {
  await withMockGateways([failWith(404)], async ({ client }) => {
    await t.throwsAsync(client.kv.get('a'), { code: 'notUnderstood', message: /HTTP 404/ });
  });
  await withMockGateways([(_, response) => respond(response, {})], async ({ client }) => {
    await t.throwsAsync(client.kv.get('a', { timeoutMs: 100 }), { code: 'serverUnreachable' });
  });
});

test('at most 128 requests are in flight, and the others wait within their deadline', async t => {
  const held: ServerResponse[] = [];
  let isOpen = false;
  const answer = (response: ServerResponse): void => respondWithResult(response, { value: '1' });
  await withMockGateways(
    [(_, response) => (isOpen ? answer(response) : held.push(response))],
    async ({ client, requests }) => {
      const { signal } = new AbortController();
      const writes = range(140).map(() => client.kv.increment('a', 1, { signal }));
      await until('128 requests', () => held.length >= 128);
      await t.throwsAsync(client.kv.put('a', '', { timeoutMs: 50 }), { code: 'overloaded' });
      t.is(requests.length, 128);
      isOpen = true;
      for (const response of held) answer(response);
      t.deepEqual(await Promise.all(writes), new Array(140).fill(1));
    },
  );
});

test('a waiter that the stream limit keeps from watching its lock gives up its lease', async t => {
  let streams = 0;
  const gateway: MockGateway = ({ url }, response) => {
    if (!url.endsWith('/watch')) return respondWithResult(response, { lease: 7 });
    streams += 1;
    if (streams > 1) return respond(response, { code: 'tooManyConnections' }, 503);
    respond(response, formatEvent('held', 1, { holder: 'other', token: 1, revision: 1 }));
  };
  await withMockGateways([gateway], async ({ client, requests }) => {
    const options = { ttlMs: 600_000, waitMs: 600_000, timeoutMs: 1500 };
    await t.throwsAsync(client.locks.acquire('a', options), { code: 'overloaded' });
    await until('the revocation', () => requests.some(({ body }) => body.includes('"leases":[7]')));
  });
});

test('a stream outlasts an outage that a few refusals interrupt', async t => {
  const statuses = [200, 429, ...new Array(6).fill(503), 429, 503, 200];
  let attempt = 0;
  const gateway: MockGateway = ({ url }, response) => {
    if (!url.includes('/watch')) return respond(response, { held: false });
    const status = statuses[attempt++] ?? 503;
    const held = formatEvent('held', attempt, { holder: 'a', token: attempt, revision: attempt });
    const code = status === 429 ? 'overloaded' : 'noLeader';
    respond(response, status === 200 ? held : { code }, status);
  };
  await withMockGateways([gateway], async ({ client }) => {
    const holders = client.election('a').observe({ timeoutMs: 600 });
    t.like(await take(holders, 2), [{ token: 1 }, { token: statuses.length }]);
  });
});

test('the observer of a lock continues with the current holder after its changes are compacted', async t => {
  let token = 0;
  const gateway: MockGateway = ({ url }, response) => {
    if (!url.includes('/watch')) return respond(response, { held: false });
    token += 1;
    const held = formatEvent('held', token, { holder: 'other', token, revision: token });
    respond(response, held + formatEvent('end', token, { code: 'forgotten' }));
  };
  await withMockGateways([gateway], async ({ client }) => {
    t.like(await take(client.election('a').observe(), 2), [{ token: 1 }, { token: 2 }]);
  });
});

for (const [what, secondPage] of [
  ['fails', undefined],
  ['comes from another history', { history: 'new' }],
] as const) {
  test(`a tail continues with its event stream if a page of its backlog ${what}`, async t => {
    const time = new Date(0).toISOString();
    const gateway: MockGateway = ({ url }, response) => {
      const seq = Number(/from=(\d+)/.exec(url)?.[1]);
      const page = {
        entries: [{ seq, time, data: 'page' }],
        next: seq + 1,
        last: 9000,
        first_kept: 1,
        history: 'old',
      };
      if (url.includes('/tail?'))
        respond(response, formatEvent('entry', seq, { seq, time, data: 'event' }));
      else if (seq === 2) respond(response, { ...page, ...secondPage }, secondPage ? 200 : 400);
      else respond(response, page);
    };
    await withMockGateways([gateway], async ({ client }) => {
      t.deepEqual(await take(client.log.tail({ from: 1 }), 2), [
        { seq: 1, time, data: 'page' },
        { seq: 2, time, data: 'event' },
      ]);
    });
  });
}
