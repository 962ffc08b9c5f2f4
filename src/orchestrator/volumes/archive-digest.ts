import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { posix } from 'node:path';
import { finished } from 'node:stream/promises';
import type { Headers } from 'tar-stream';

const digestBits = 256;

/**
 * Passes a tar archive to `write`, and returns a digest of the tree in it: each path with its type,
 * owner, mode, link target and content. It ignores the tar dialect and the order of the entries, so
 * archives from different engines compare equal. Memory use is constant.
 */
export async function digestArchive(
  archive: AsyncIterable<Buffer>,
  write: (chunk: Buffer) => Promise<unknown> = async () => undefined,
): Promise<string> {
  const { default: tar } = await import('tar-stream');
  const parser = tar.extract();
  let sum = 0n;
  parser.on('entry', (header, content, next) => {
    const hash = createHash('sha256').update(describeEntry(header));
    // The parser reports the same error.
    content.on('error', () => undefined);
    content.on('data', chunk => hash.update(chunk));
    content.on('end', () => {
      sum = BigInt.asUintN(digestBits, sum + BigInt(`0x${hash.digest('hex')}`));
      next();
    });
  });
  const parsed = finished(parser, { readable: false });
  parsed.catch(() => undefined);
  for await (const chunk of archive) {
    if (!parser.write(chunk)) await Promise.race([once(parser, 'drain'), parsed]);
    await write(chunk);
  }
  parser.end();
  await parsed;
  return sum.toString(16);
}

function describeEntry({ name, type, uid, gid, mode = 0, linkname }: Headers): string {
  const permissions = type === 'symlink' ? 0 : mode & 0o7777;
  const path = posix.normalize(name).replace(/\/$/, '');
  return JSON.stringify([path, type, uid, gid, permissions, linkname ?? '']);
}
