import assert from 'node:assert/strict';
import { formatEvent } from '../../../src/api/watch-events.ts';
import { createGatewayFetch } from '../../../src/sdk/http/gateway-fetch.ts';
import type { Case } from '../../fixtures/cases.ts';
import {
  failWith,
  type MockGateway,
  respond,
  respondWithResult,
  withMockGateways,
} from './mock-gateways.ts';
import { sharedCallCases } from './shared-call-cases.ts';
import { socketCases } from './socket-cases.ts';
import { aborted, take } from './streams.ts';

const counter: MockGateway = (_, response) => respondWithResult(response, { value: '1' });
const reset: MockGateway = (_, response) => response.destroy();

/** Serves the revision lookup of a watch, and then the events for the requested revision. */
const watchGateway =
  (eventsAfter: Readonly<Record<string, string>>): MockGateway =>
  ({ url }, response) => {
    const after = new URLSearchParams(url).get('after');
    if (after === null) respond(response, { keys: [], revision: 1, cursor: null });
    else respond(response, formatEvent('start', Number(after), {}) + (eventsAfter[after] ?? ''));
  };
const putEvent = (id: number, key: string, revision: number): string =>
  formatEvent('put', id, { key, value: '', type: 'text/plain', revision });
const endEvent = (body: object): string => `event:end\ndata:${JSON.stringify(body)}\n\n`;

const grantingGateway: MockGateway = (_, response) =>
  respondWithResult(response, { lease: 1, token: 2 });

export const clientSafetyCases: readonly Case[] = [
  ...sharedCallCases,
  ...socketCases,
  {
    title:
      'a write fails over past dead, unavailable and broken gateways under one idempotency key',
    run: () =>
      withMockGateways(
        ['dead', failWith(503, 'noLeader'), failWith(503), reset, failWith(404), counter],
        async ({ client, requests }) => {
          assert.equal(await client.kv.increment('a'), 1);
          await client.kv.increment('a');
          const keys = requests.map(({ headers }) => headers['idempotency-key']);
          assert.equal(keys.length, 6, 'the second write goes straight to the working gateway');
          assert.equal(new Set(keys.slice(0, 5)).size, 1);
          assert.notEqual(keys[5], keys[0]);
        },
      ),
  },
  {
    title: 'a write has an unknown outcome if any attempt may have arrived, and only then',
    async run() {
      const refusal = failWith(507, 'diskFull');
      const outcomes = [
        [reset, 'unknown'],
        [failWith(502), 'unknown'],
        [failWith(504, 'outcomeUnknown'), 'unknown'],
        ['dead', 'rejected'],
        [failWith(503, 'noLeader'), 'rejected'],
        [failWith(503, 'tooManyConnections'), 'rejected'],
      ] as const;
      for (const [first, outcome] of outcomes) {
        await withMockGateways([first, refusal], async ({ client }) => {
          await assert.rejects(client.kv.put('a', ''), { outcome, message: /diskFull/ });
        });
      }
    },
  },
  {
    title: 'an abort rejects with its reason, except for a write that was sent',
    async run() {
      let controller = new AbortController();
      const reason = new Error('cancelled');
      await withMockGateways([() => controller.abort(reason)], async ({ client, requests }) => {
        const write = () => client.kv.put('a', '', { signal: controller.signal });
        await assert.rejects(write(), { outcome: 'unknown', cause: reason });
        await assert.rejects(write(), reason);
        assert.equal(requests.length, 1);
        controller = new AbortController();
        await assert.rejects(client.kv.get('a', { signal: controller.signal }), reason);
      });
    },
  },
  {
    title: 'a watch resumes without a duplicate after losing its connection within a revision',
    async run() {
      const gateways = [
        watchGateway({ 1: putEvent(2, 'a', 2) + putEvent(2, 'b', 3) }),
        watchGateway({
          2: putEvent(2, 'b', 3) + putEvent(3, 'c', 3) + endEvent({ code: 'lagging' }),
          3: formatEvent('progress', 9, {}) + endEvent({ code: 'lagging' }),
          9: endEvent({ code: 'forgotten', oldest_revision: 20 }),
        }),
      ];
      await withMockGateways(gateways, async ({ client }) => {
        const watch = client.kv.watch({ prefix: '' });
        assert.deepEqual(
          (await take(watch, 3)).map(({ key }) => key),
          ['a', 'b', 'c'],
        );
        await assert.rejects(watch.next(), { code: 'forgotten', oldest: 20 });
      });
    },
  },
  {
    title: 'the signal of a lock aborts before its lease expires, also after a slow renewal',
    async run() {
      const ttlMs = 1500;
      const expiry = new AbortController();
      let timer: NodeJS.Timeout | undefined;
      let isRunning = false;
      let isUnreachable = false;
      // The timers of one process fire in order, however slow the machine is.
      const gateway: MockGateway = (request, response) => {
        if (isUnreachable) return;
        if (request.url === '/v1/txn') return grantingGateway(request, response);
        if (!isRunning) return respond(response, { lease: 1 });
        isUnreachable = true;
        timer = setTimeout(() => expiry.abort('expired'), ttlMs);
        setTimeout(() => respond(response, { lease: 1 }), 0.25 * ttlMs);
      };
      await withMockGateways([gateway], async ({ client }) => {
        const { signal } = await client.locks.acquire('a', { ttlMs });
        isRunning = true;
        const reason = await Promise.race([aborted(signal), aborted(expiry.signal)]);
        clearTimeout(timer);
        isUnreachable = false;
        assert.equal((reason as { code?: string }).code, 'leaseLost');
      });
    },
  },
  {
    title: 'client.lock rejects if its function blocked the event loop for the whole TTL',
    async run() {
      const ttlMs = 300;
      const gateway: MockGateway = (request, response) =>
        request.url === '/v1/txn'
          ? grantingGateway(request, response)
          : respond(response, { lease: 1 });
      await withMockGateways([gateway], async ({ client }) => {
        const block = () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ttlMs);
        await assert.rejects(client.lock('a', block, { ttlMs }), { code: 'leaseLost' });
      });
    },
  },
  {
    title: 'requests for a lock with the same holder name are distinct for the cluster',
    run: () =>
      withMockGateways([grantingGateway], async ({ client, requests }) => {
        await client.locks.acquire('a', { holder: 'me', ttlMs: 600_000 });
        await client.locks.acquire('a', { holder: 'me', ttlMs: 600_000 });
        assert.notEqual(requests[0]?.body, requests[1]?.body);
      }),
  },
  {
    title: 'an observer leaves a gateway without a leader, and skips repeated and older holders',
    async run() {
      const held = (token: number) =>
        formatEvent('held', 0, { holder: 'a', token, revision: token });
      const gateways: MockGateway[] = [
        (_, response) => {
          response.write(held(5));
          setImmediate(() => response.write(':no leader\n\n'));
        },
        (_, response) => response.write(held(5) + held(4) + held(6)),
      ];
      await withMockGateways(gateways, async ({ client }) => {
        const leaders = await take(client.election('a').observe(), 2);
        assert.deepEqual(
          leaders.map(leader => leader?.token),
          [5, 6],
        );
      });
    },
  },
  {
    title: 'a redirect to a page that is gone by now counts as an outage',
    async run() {
      for (const status of [400, 404]) {
        const gateway: MockGateway = ({ url }, response) =>
          response.writeHead(url === '/login' ? status : 302, { location: '/login' }).end();
        await withMockGateways([gateway], async ({ endpoints }) => {
          const request = { headers: {}, signal: new AbortController().signal };
          await assert.rejects(createGatewayFetch({})(`${endpoints[0]}/v1/kv?limit=1`, request), {
            code: 'serverUnreachable',
          });
        });
      }
    },
  },
  {
    title: 'a request follows a redirect, but takes its token only to the same origin',
    async run() {
      let target = '';
      const redirect: MockGateway = ({ url }, response) =>
        response.writeHead(308, { location: url === '/' ? '/moved' : target }).end();
      await withMockGateways([redirect, counter], async ({ endpoints, requests }) => {
        target = endpoints[1] ?? '';
        const { signal } = new AbortController();
        const request = { method: 'POST', headers: {}, body: 'data', signal };
        await (await createGatewayFetch({ token: 'secret' })(endpoints[0] ?? '', request)).text();
        assert.deepEqual(
          requests.map(({ headers, body }) => [headers.authorization, body]),
          [
            ['Bearer secret', 'data'],
            ['Bearer secret', 'data'],
            [undefined, 'data'],
          ],
        );
      });
    },
  },
];
