import assert from 'node:assert/strict';
import { once } from 'node:events';
import { request } from 'node:http';
import { text } from 'node:stream/consumers';
import type { WebSocket } from 'ws';
import { decodeResults, encodeCalls, socketPath } from '../../../src/api/core/call-frames.ts';
import type { Case } from '../../fixtures/cases.ts';
import { connectSocket } from '../../fixtures/connect-socket.ts';
import { until } from '../../fixtures/until.ts';
import { incrementTwoKeys, waitForSocket, withGateway } from './call-gateway.ts';
import { range } from './streams.ts';

async function openSocket(url: string): Promise<WebSocket> {
  const socket = connectSocket(url);
  await once(socket, 'open');
  return socket;
}

const read = { id: 1, method: 'GET', deadlineMs: 60_000, idempotencyKey: undefined, body: '' };

export const socketCases: readonly Case[] = [
  {
    title: 'a lone call opens no socket, and the next one does',
    run: () =>
      withGateway(
        async ({ client, upgrades }) => {
          await client.kv.put('a', '1');
          assert.equal(upgrades.length, 0);
          await client.kv.get('a');
          await until('an upgrade', () => upgrades.length === 1);
        },
        { opensSocket: false },
      ),
  },
  {
    title: 'lone and concurrent calls use one socket, and keep their own outcomes',
    run: () =>
      withGateway(async ({ client: { kv }, paths, upgrades }) => {
        await kv.put('text', 'é\n"😀');
        const [text, missing] = await Promise.all([kv.get('text'), kv.get('missing')]);
        assert.deepEqual([text?.value, missing], ['é\n"😀', undefined]);
        const failure = assert.rejects(kv.increment('text'), { code: 'notANumber' });
        const sums = await Promise.all(range(200).map(by => kv.increment(`k${by}`, by)));
        assert.deepEqual(sums, range(200));
        await failure;
        await Promise.all(range(8).map(() => kv.put('a', '€'.repeat(65_000))));
        assert.deepEqual([paths, upgrades.length], [[], 1]);
      }),
  },
  {
    title: 'a slow call on a socket delays no other, and has its own signal and time limit',
    run: () =>
      withGateway(async ({ client, paths, upgrades }) => {
        const controller = new AbortController();
        const aborted = client.kv.put('slow', '', { signal: controller.signal });
        const timedOut = assert.rejects(client.kv.put('slow', '', { timeoutMs: 100 }), {
          code: 'outcomeUnknown',
        });
        assert.deepEqual(await incrementTwoKeys(client), [1, 2]);
        await timedOut;
        controller.abort();
        await assert.rejects(aborted, { code: 'outcomeUnknown', message: /aborted/ });
        await client.kv.get('a');
        assert.deepEqual(paths, ['/v1/kv']);
        await until('the socket that timed out is closed', () => upgrades[0]?.destroyed);
      }),
  },
  {
    title: 'a result that arrives while the event loop is blocked past its time limit is delivered',
    run: () =>
      withGateway(async ({ client, upgrades: [socket] }) => {
        assert.ok(socket);
        const { uncork } = socket;
        socket.uncork = () => {
          uncork.call(socket);
          Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2100);
        };
        assert.equal(await client.kv.increment('a', 1, { timeoutMs: 2000 }), 1);
      }),
  },
  {
    title: 'large writes and the large responses of reads use plain requests',
    run: () =>
      withGateway(async ({ client: { kv }, paths }) => {
        const [medium, large] = ['x'.repeat(400_000), 'x'.repeat(600_000)];
        await Promise.all([kv.put('a', medium), kv.put('b', large), kv.put('c', 'small')]);
        const items = await Promise.all(['a', 'b', 'c'].map(key => kv.get(key)));
        assert.deepEqual(
          items.map(item => item?.value),
          [medium, large, 'small'],
        );
        assert.deepEqual(paths, ['/v1/txn', '/v1/txn', '/v1/kv']);
      }),
  },
  {
    title: 'writes whose socket is lost are retried alone, take effect once, and get a new socket',
    run: () =>
      withGateway(async ({ client, paths, upgrades: [socket] }) => {
        Object.assign(socket ?? {}, { write: () => socket?.destroy() });
        assert.deepEqual(await incrementTwoKeys(client), [1, 2]);
        assert.deepEqual(paths, ['/v1/txn', '/v1/txn']);
        await waitForSocket(client, paths);
      }),
  },
  {
    title: 'a write on a lost socket has an unknown outcome if its retries are refused',
    run: () => {
      let isRefusing = false;
      return withGateway(
        async ({ client, upgrades: [socket] }) => {
          isRefusing = true;
          Object.assign(socket ?? {}, { write: () => socket?.destroy() });
          await assert.rejects(client.kv.put('a', '', { timeoutMs: 1000 }), { outcome: 'unknown' });
        },
        { proxy: (_, response) => isRefusing && response.writeHead(403).end() },
      );
    },
  },
  {
    title: 'calls use plain requests after a proxy has refused the socket, and seldom ask again',
    run: () =>
      withGateway(
        async ({ client, paths, upgrades }) => {
          for (const count of range(20))
            assert.deepEqual(await incrementTwoKeys(client), [count + 1, 2 * count + 2]);
          assert.equal(paths.filter(path => path === '/v1/txn').length, 40);
          assert.ok(upgrades.length >= 1 && upgrades.length < 8, `${upgrades.length} upgrades`);
        },
        {
          proxy: ({ url }, response) => url === socketPath && response.writeHead(404).end(),
          opensSocket: false,
        },
      ),
  },
  {
    title:
      'a gateway that shuts down finishes the running calls of a socket, and rejects later ones',
    run: () =>
      withGateway(async ({ client, server, upgrades: [socket], release }) => {
        const running = client.kv.increment('slow', 1, { timeoutMs: 10_000 }).catch(error => error);
        await client.kv.put('a', '');
        const closed = once(server.close(), 'close');
        server.closeIdleConnections();
        const bytesRead = socket?.bytesRead;
        const late = client.kv.put('b', '', { timeoutMs: 2000 }).catch(error => error);
        await until('the late call arrives', () => socket?.bytesRead !== bytesRead);
        release();
        assert.equal(await running, 1);
        assert.equal((await late).outcome, 'rejected');
        await closed;
      }),
  },
  {
    title:
      'an upgrade is refused for a foreign origin or host, and for another method or subprotocol',
    run: () =>
      withGateway(async ({ url }) => {
        for (const [options, code] of [
          [{ origin: 'https://example.com' }, 'foreignOrigin'],
          [{ headers: { host: 'example.com' } }, 'foreignHost'],
          [{ method: 'GET' }, 'methodNotAllowed'],
          [{ subprotocol: 'chat' }, 'badParameter'],
        ] as const) {
          const webSocket = connectSocket(url, options);
          const opened = once(webSocket, 'open').then(() => assert.fail(`no ${code}`));
          const [, response] = await Promise.race([once(webSocket, 'unexpected-response'), opened]);
          assert.equal(JSON.parse(await text(response)).code, code);
        }
      }),
  },
  {
    title: 'sockets count as connections, and close when idle',
    run: () =>
      withGateway(
        async ({ url }) => {
          const socket = await openSocket(url);
          await assert.rejects(openSocket(url), /503/);
          await once(socket, 'close');
          (await until('a free connection', () => openSocket(url).catch(() => undefined))).close();
        },
        { opensSocket: false, limits: { connectionsMax: 1, idleTimeoutMs: 2000 } },
      ),
  },
  {
    title: 'a request that offers an upgrade is served with its body, as HTTP/1.1',
    run: () =>
      withGateway(async ({ url }) => {
        const body = JSON.stringify({ calls: [{ method: 'GET', path: '/v1/kv' }] });
        for (const upgrade of ['h2c', 'websocket']) {
          const headers = { connection: 'Upgrade', upgrade };
          const sent = request(`${url}/v1/calls`, { method: 'POST', headers }).end(body);
          assert.match(await text((await once(sent, 'response'))[0]), /"status":200/);
        }
      }),
  },
  {
    title: 'a socket serves only the routes that can be shared',
    run: () =>
      withGateway(async ({ url }) => {
        const socket = await openSocket(url);
        socket.send(encodeCalls([{ ...read, path: '/v1/auth/users' }]));
        const [frame] = await once(socket, 'message');
        assert.deepEqual(decodeResults(frame).slice(1, 3), [1, 404]);
      }),
  },
  {
    title: 'a malformed or oversized frame closes only its socket',
    run: () =>
      withGateway(async ({ url, client, paths }) => {
        const valid = encodeCalls([{ ...read, path: '/v1/kv' }]);
        for (const [frame, code] of [
          [Buffer.alloc(0), 1002],
          [Buffer.concat([Buffer.of(9), valid.subarray(1)]), 1002],
          [valid.subarray(0, -1), 1002],
          [Buffer.concat([valid, Buffer.of(0)]), 1002],
          [encodeCalls([{ ...read, path: 1 as never }]), 1002],
          [encodeCalls(range(65).map(() => ({ ...read, path: '/v1/kv' }))), 1002],
          [Buffer.alloc(300_000), 1009],
        ] as const) {
          const socket = await openSocket(url);
          socket.send(frame);
          assert.equal((await once(socket, 'close'))[0], code);
        }
        await incrementTwoKeys(client);
        assert.deepEqual(new Set(paths), new Set([socketPath]));
      }),
  },
  {
    title: 'a socket that is not read starts no further calls, and continues once it is',
    run: () =>
      withGateway(async ({ url, client, queries, upgrades }) => {
        await client.kv.put('large', 'x'.repeat(400_000));
        const socket = await openSocket(url);
        socket.pause();
        queries.length = 0;
        // Calls that start before the first result exists see no backlog, so the rest follow later.
        const [firstCount, count] = [60, 300];
        const sendReads = async (ids: readonly number[]): Promise<void> => {
          for (const id of ids)
            socket.send(encodeCalls([{ ...read, id, path: '/v1/kv?prefix=large&limit=1' }]));
          await until('a backlog', () => upgrades[1]?.writableNeedDrain);
          for (const _ of range(50)) await client.kv.put('a', '');
        };
        await sendReads(range(firstCount));
        await sendReads(range(count).slice(firstCount));
        assert.ok(queries.length <= firstCount, `${queries.length} reads have run`);
        const ids = new Set<unknown>();
        socket.on('message', (frame: Buffer) => {
          for (const [at, item] of decodeResults(frame).entries()) if (at % 3 === 1) ids.add(item);
        });
        socket.resume();
        await until('all results', () => ids.size === count);
      }),
  },
];
