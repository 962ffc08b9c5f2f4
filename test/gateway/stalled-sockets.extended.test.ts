import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import type { WebSocket } from 'ws';
import { encodeCalls } from '../../src/api/core/call-frames.ts';
import { getBufferBudget } from '../../src/common/memory/process-budget.ts';
import { connectSocket } from '../fixtures/connect-socket.ts';
import { testUnless } from '../fixtures/prerequisites.ts';
import { until } from '../fixtures/until.ts';
import { type Setup, withGateway } from '../sdk/client/call-gateway.ts';
import { range } from '../sdk/client/streams.ts';

const test = testUnless(process.platform === 'linux' ? undefined : 'it needs Linux');

const socketCount = 2000;
const budget = getBufferBudget();
/** A small and a large lane may each use a sixteenth beyond the budget, and small holders are free. */
const allowedBytes = 1.125 * budget.maxBytes + socketCount * 4096;

/** Uses Unix sockets, because the kernel would buffer gigabytes for so many TCP connections. */
async function openUnreadSockets(t: ExecutionContext, { server }: Setup): Promise<WebSocket[]> {
  const folder = mkdtempSync(join(tmpdir(), 'gossip-raft-'));
  const path = join(folder, 'socket');
  const listener = createServer(socket => server.emit('connection', socket)).listen(path);
  const sockets: WebSocket[] = [];
  t.teardown(() => {
    for (const socket of sockets) socket.terminate();
    listener.close();
    rmSync(folder, { recursive: true, force: true });
  });
  for (const _ of range(socketCount)) {
    const socket = connectSocket(`ws+unix:${path}:`, {
      generateMask: mask => void mask.fill(0),
    });
    sockets.push(socket.on('error', () => undefined));
    await once(socket, 'open');
    socket.pause();
  }
  return sockets;
}

test('2,000 sockets that read no results stay within the buffer budget', t =>
  withGateway(async setup => {
    const { client, upgrades, queries } = setup;
    const value = 'x'.repeat(250_000);
    await client.kv.put('large', value);
    const sockets = await openUnreadSockets(t, setup);
    const call = { id: 1, method: 'GET', path: '/v1/kv?prefix=large&limit=1', deadlineMs: 60_000 };
    const frame = encodeCalls([{ ...call, idempotencyKey: undefined, body: undefined }]);
    for (const socket of sockets) for (const _ of range(3)) socket.send(frame);
    let peakBytes = 0;
    await until(
      'the budget is used up, and all reads have run or wait',
      () => {
        const unsentBytes = upgrades.reduce((sum, socket) => sum + socket.writableLength, 0);
        peakBytes = Math.max(peakBytes, unsentBytes, budget.usedBytes);
        return peakBytes >= budget.maxBytes && queries.length >= socketCount;
      },
      120_000,
    );
    t.is((await client.kv.get('large', { timeoutMs: 120_000 }))?.value, value);
    t.true(Math.max(peakBytes, budget.usedBytes) <= allowedBytes, `${peakBytes} bytes`);
    for (const socket of sockets) socket.terminate();
    await until('the memory is free', () => budget.usedBytes === 0);
  }));

test('2,000 sockets that complete no frame stay within the buffer budget', t =>
  withGateway(async setup => {
    const sockets = await openUnreadSockets(t, setup);
    const part = Buffer.alloc(250_000);
    let peakBytes = 0;
    for (const socket of sockets) {
      await new Promise(resolve => socket.send(part, { fin: false }, resolve));
      peakBytes = Math.max(peakBytes, budget.usedBytes);
    }
    const heldCount = Math.floor(allowedBytes / part.length);
    await until(
      'the sockets beyond the budget are closed',
      () => setup.upgrades.filter(({ destroyed }) => !destroyed).length <= heldCount,
    );
    t.true(peakBytes <= allowedBytes, `${peakBytes} bytes`);
    t.is(await setup.client.kv.increment('count'), 1);
  }));
