import { once } from 'node:events';
import type { ServerWritableStream } from '@grpc/grpc-js';
import { status } from '@grpc/grpc-js';
import test from 'ava';
import { mebibyte } from '../../../src/common/types.ts';
import { writeWithBackpressure } from '../../../src/transport/grpc/backpressure.ts';
import { startProxiedServer } from './proxied-server.ts';

type Download = ServerWritableStream<object, object>;

test('a download that delays the replies to pings for half a minute completes', async t => {
  t.timeout(180_000);
  const data = Buffer.alloc(mebibyte / 4);
  const FetchSnapshot = async (call: Download): Promise<void> => {
    for (let count = 0; count < 48; count += 1) await writeWithBackpressure(call, { data });
    call.end();
  };
  const { connectPeer } = await startProxiedServer(
    t,
    { FetchSnapshot },
    { bytesPerSecond: 400_000 },
  );
  let receivedBytes = 0;
  for await (const reply of connectPeer().fetchSnapshot({})) receivedBytes += reply.data.length;
  t.is(receivedBytes, 12 * mebibyte);
});

test('both sides end a call whose connection has gone silent', async t => {
  t.timeout(180_000);
  const calls: Download[] = [];
  const FetchSnapshot = (call: Download): void => {
    calls.push(call);
    call.write({});
  };
  const { proxy, connectPeer } = await startProxiedServer(t, { FetchSnapshot });
  const download = connectPeer().fetchSnapshot({});
  await once(download, 'data');
  proxy.partition();
  const [[error]] = await Promise.all([
    once(download, 'error'),
    once(calls[0] as Download, 'cancelled'),
  ]);
  t.is(error.code, status.UNAVAILABLE);
});
