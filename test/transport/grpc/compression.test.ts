import { randomBytes } from 'node:crypto';
import { type ServerWritableStream, status } from '@grpc/grpc-js';
import test, { type ExecutionContext } from 'ava';
import { messageMaxBytes } from '../../../src/transport/grpc/channel-options.ts';
import { sendHeaders } from '../../../src/transport/peer/encodings.ts';
import { startProxiedServer } from './proxied-server.ts';

const createText = (sizeBytes: number, seed: number): Buffer =>
  Buffer.alloc(sizeBytes, `{"type":"order.created","user":${seed}}`);

/** Downloads the chunks, checks them, and returns the bytes on the wire per byte of theirs. */
async function download(
  t: ExecutionContext,
  chunks: readonly Buffer[],
  { isDistant = true } = {},
): Promise<number> {
  const FetchSnapshot = (call: ServerWritableStream<object, object>): void => {
    sendHeaders(call, () => isDistant);
    for (const data of chunks) call.write({ data });
    call.end();
  };
  const { proxy, connectPeer } = await startProxiedServer(t, { FetchSnapshot });
  const received: Buffer[] = [];
  for await (const { data } of connectPeer().fetchSnapshot({})) received.push(data);
  t.true(Buffer.concat(received).equals(Buffer.concat(chunks)));
  return proxy.downloadedBytes / Buffer.concat(chunks).length;
}

const mixed = Array.from({ length: 60 }, (_, seed) => createText(seed % 3 ? 20 : 200_000, seed));

test('large replies to another zone are compressed, and stay in order with small ones', async t => {
  t.true((await download(t, mixed)) < 0.1);
});

test('replies are not compressed within a zone', async t => {
  t.true((await download(t, mixed, { isDistant: false })) > 1);
});

test('compression resumes after incompressible replies', async t => {
  const texts = Array.from({ length: 100 }, (_, seed) => createText(50_000, seed));
  const ratio = await download(t, [randomBytes(50_000), ...texts]);
  t.true(ratio > 0.1 && ratio < 0.25, String(ratio));
});

test('a reply that inflates beyond the size limit fails the call', async t => {
  const error = await t.throwsAsync(download(t, [Buffer.alloc(messageMaxBytes + 1)]));
  t.like(error, { code: status.RESOURCE_EXHAUSTED });
});
