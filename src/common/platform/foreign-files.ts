import { closeSync, openSync, readSync, statSync } from 'node:fs';
import { StartupError } from '../errors/startup-error.ts';

/* A server replaces only the files that it has written. It recognizes them by their first bytes. */

const headBytes = 4096;

/**
 * Whether `path` has content that does not match `ownPattern`, or is not a regular file. A power
 * failure can leave only zeros in a file, so such a file counts as empty.
 */
export function isForeignFile(path: string, ownPattern: RegExp): boolean {
  const stats = statSync(path, { throwIfNoEntry: false });
  if (stats === undefined) return false;
  if (!stats.isFile()) return true;
  const buffer = Buffer.alloc(headBytes);
  const file = openSync(path, 'r');
  try {
    const head = buffer.subarray(0, readSync(file, buffer));
    return head.some(byte => byte !== 0) && !ownPattern.test(head.toString('latin1'));
  } finally {
    closeSync(file);
  }
}

/** Throws a StartupError for a foreign file. `kind` names what the server would write there. */
export function assertOwnFile(path: string, ownPattern: RegExp, kind: string): void {
  if (!isForeignFile(path, ownPattern)) return;
  throw new StartupError(`${path} is not ${kind}, so the server does not replace it; move it away`);
}
