import type { StatsFs } from 'node:fs';
import { bindLibcFunction } from '../../common/platform/libc.ts';

/** Early releases of Node.js 26 may omit `frsize`. */
type BlockCounts = Pick<StatsFs, 'bavail' | 'blocks' | 'bsize'> & { readonly frsize?: number };

/** More than the size of `struct statvfs` in any C library. */
const statvfsMaxBytes = 512;

let readFragmentSize: ((path: string) => number | undefined) | undefined;

/**
 * Converts the result of `statfs` for a path to bytes. Linux counts blocks in units of `frsize`.
 * On Docker Desktop's shared folders, `bsize` is 256 times that.
 */
export function convertBlockCounts(
  path: string,
  { bavail, blocks, bsize, frsize }: BlockCounts,
): { readonly freeBytes: number; readonly totalBytes: number } {
  readFragmentSize ??= loadStatvfs();
  const unitBytes = frsize || readFragmentSize(path) || bsize;
  return { freeBytes: bavail * unitBytes, totalBytes: blocks * unitBytes };
}

function loadStatvfs(): (path: string) => number | undefined {
  if (process.platform !== 'linux') return () => undefined;
  try {
    const { call, koffi } = bindLibcFunction('int statvfs(const char *path, void *result)');
    const result = Buffer.alloc(statvfsMaxBytes);
    // The structure begins with `f_bsize` and `f_frsize`.
    const offset = koffi.sizeof('unsigned long');
    return path =>
      call(path, result) === 0 ? Number(koffi.decode(result, offset, 'unsigned long')) : undefined;
  } catch {
    // Without koffi no server starts, and the directory lock says why.
    return () => undefined;
  }
}
