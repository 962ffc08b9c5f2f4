/*
 * A thread that compresses many blocks in one trip. A block costs a third of what it does in the
 * thread pool, where it would also delay the log's writes.
 */
import { constants, zstdCompressSync } from 'node:zlib';
import { serveRequests } from '../../common/platform/thread.ts';
import { type Bundle, pack, unpack } from './compress-thread-protocol.ts';

const params = { [constants.ZSTD_c_compressionLevel]: 1 };

const compress = (content: Buffer): Buffer =>
  zstdCompressSync(content, { params, pledgedSrcSize: content.length });

serveRequests(
  (request: Bundle) => pack(unpack(request).map(compress)),
  reply => [reply.bytes],
);
