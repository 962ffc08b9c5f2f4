import { formatBytes } from '../../common/format-bytes.ts';
import { nodeFileSystem } from '../../storage/fs/file-system.ts';

/** The disk is measured after this many bytes of a download. */
const measureIntervalBytes = 256 * 1024;

/**
 * Returns a function that throws ENOSPC unless `bytes` more leave `reserveBytes` free. A download that
 * took the last byte would leave no room to rewrite the files that a later trim shrinks.
 */
export function createSpaceGuard(directory: string, reserveBytes: number): (bytes: number) => void {
  let unmeasuredBytes = 0;
  return bytes => {
    unmeasuredBytes += bytes;
    if (unmeasuredBytes < measureIntervalBytes) return;
    unmeasuredBytes = 0;
    if (nodeFileSystem.getSpace(directory).freeBytes - bytes >= reserveBytes) return;
    const message = `the download would leave less than ${formatBytes(reserveBytes)} of the disk free`;
    throw Object.assign(new Error(message), { code: 'ENOSPC' });
  };
}
