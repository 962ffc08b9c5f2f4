import type { Http2Stream } from 'node:http2';
import type { ServerDuplexStream } from '@grpc/grpc-js';
import test, { type ExecutionContext } from 'ava';
import { getBufferBudget } from '../../../src/common/memory/process-budget.ts';
import { mebibyte } from '../../../src/common/types.ts';
import { findBaseCall } from '../../../src/transport/grpc/internals.ts';
import { initialWindowBytes } from '../../../src/transport/grpc/receive-window.ts';
import { until } from '../../fixtures/until.ts';
import { startProxiedServer } from './proxied-server.ts';

const budget = getBufferBudget();
const request = { data: Buffer.alloc(16 * 1024) };
const getWindowBytes = ({ session }: Http2Stream): number =>
  session?.localSettings.initialWindowSize ?? 0;

/** Starts a server, 80 ms away, that reads `readCount` requests of each call and then stalls. */
async function startStallingServer(t: ExecutionContext, readCount: number) {
  t.teardown(() =>
    until('the budget to be free', () => budget.usedBytes === 0).then(() => undefined),
  );
  const streams: Http2Stream[] = [];
  const Relay = (call: ServerDuplexStream<object, object>): void => {
    let count = 0;
    call.on('data', () => {
      count += 1;
      if (count !== readCount) return;
      call.pause();
      streams.push(findBaseCall(call)?.stream as Http2Stream);
    });
  };
  const { connectClient } = await startProxiedServer(t, { Relay }, { delayMs: 40 });
  const upload = (client: ReturnType<typeof connectClient>, count: number) => {
    const call = client.relay().on('error', () => undefined);
    for (let sent = 0; sent < count; sent += 1) call.write(request);
    return call;
  };
  return { streams, connectClient, upload };
}

test.serial(
  'the receive window grows for a distant upload, and shrinks once the budget is tight',
  async t => {
    const { streams, connectClient, upload } = await startStallingServer(t, 64);
    upload(connectClient(), 64);
    const stream = await until('the upload', () => streams[0]);
    await until('a large window', () => getWindowBytes(stream) === 4 * mebibyte);
    t.is(budget.usedBytes, 8 * mebibyte);
    const other = budget.open(
      { connection: {}, describe: () => ({ caller: '', request: '' }), evict: () => undefined },
      'response',
    );
    other.add(budget.maxBytes / 2);
    await until('a small window', () => getWindowBytes(stream) === initialWindowBytes, 5000);
    other.close();
    await until('the window to be released', () => budget.usedBytes === 0);
  },
);

test.serial('the receive window of a client that sends little stays small', async t => {
  const { streams, connectClient, upload } = await startStallingServer(t, 1);
  upload(connectClient(), 1);
  t.is(getWindowBytes(await until('the request', () => streams[0])), initialWindowBytes);
  t.is(budget.usedBytes, 0);
});

for (const [connectionCount, callCount] of [
  [40, 1],
  [1, 40],
] as const)
  test.serial(
    `the budget covers what ${connectionCount} connections with ${callCount} stalled uploads each have buffered`,
    async t => {
      const { streams, connectClient, upload } = await startStallingServer(t, 32);
      for (let connection = 0; connection < connectionCount; connection += 1) {
        const client = connectClient();
        for (let call = 0; call < callCount; call += 1) upload(client, 400);
      }
      const countBuffered = (): number =>
        streams.reduce((sum, { readableLength }) => sum + readableLength, 0);
      const isFull = (stream: Http2Stream): boolean =>
        stream.readableLength >= getWindowBytes(stream) / 4;
      await until('every window to fill', () => streams.length === 40 && streams.every(isFull));
      t.true(countBuffered() > 4 * mebibyte);
      t.true(countBuffered() <= budget.usedBytes + 40 * 2 * initialWindowBytes);
      t.true(budget.usedBytes <= budget.maxBytes / 4 + 40 * 2 * request.data.length);
    },
  );
