import { isHeld } from '../../common/platform/held-files.ts';
import { CorruptFileError } from '../../storage/fs/frames.ts';

const messagesByErrorCode: Readonly<Record<string, string>> = {
  ENOSPC: 'the disk is full; free some space and restart the server',
  EIO: 'the disk reported an I/O error; check it before restarting the server',
  EROFS: 'the file system is read-only; remount it read-write and restart the server',
  EDQUOT: 'the disk quota is exceeded; free some space and restart the server',
};

/** Formats a storage error as a message that names the cause and the remedy. */
export function formatDiskError(error: Error, location: string): string {
  if (error instanceof CorruptFileError) {
    return (
      `${error.message}: check the disk and restart the server; it recovers lost data from ` +
      'its peers'
    );
  }
  const { code } = error as NodeJS.ErrnoException;
  const advice = isHeld(error) ? 'close any program that has the file open' : 'check the disk';
  const reason = messagesByErrorCode[code ?? ''] ?? `${error.message}; ${advice}`;
  return `cannot write to ${location}: ${reason}. No acknowledged write was lost`;
}
