import { statSync } from 'node:fs';
import { renameSync } from './held-files.ts';

/** Returns the size of a file in bytes, or 0 if the file does not exist. */
export const fileSize = (path: string): number =>
  statSync(path, { throwIfNoEntry: false })?.size ?? 0;

/**
 * Renames a file that has grown beyond `maxBytes` to `rotatedPath`, replacing any file there.
 * Returns whether the file was rotated. The caller creates the next file.
 */
export function rotateIfFull(path: string, rotatedPath: string, maxBytes: number): boolean {
  const isFull = fileSize(path) > maxBytes;
  if (isFull) renameSync(path, rotatedPath);
  return isFull;
}
