/*
 * A thread that compresses many blocks in one trip. A block costs a third of what it does in the
 * thread pool, where it would also delay the log's writes.
 */
import { parentPort } from 'node:worker_threads';
import { constants, zstdCompressSync } from 'node:zlib';
import { type Bundle, pack, unpack } from './compress-thread-protocol.ts';

const params = { [constants.ZSTD_c_compressionLevel]: 1 };

parentPort?.on('message', (request: Bundle) => {
  const compress = (content: Buffer): Buffer =>
    zstdCompressSync(content, { params, pledgedSrcSize: content.length });
  const reply = pack(unpack(request).map(compress));
  parentPort?.postMessage(reply, [reply.bytes]);
});
