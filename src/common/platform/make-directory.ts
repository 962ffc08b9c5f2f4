import { mkdirSync, statSync } from 'node:fs';
import { dirname } from 'node:path';

/**
 * Creates a directory and its parents with mode 0700. Returns false if it already existed. The
 * recursive mkdir of Node.js loops forever if an existing parent reports ENOENT, as /proc does.
 */
export function makeDirectories(path: string): boolean {
  try {
    return makeDirectory(path);
  } catch (error) {
    const isParentMissing = (error as NodeJS.ErrnoException).code === 'ENOENT';
    if (!isParentMissing || dirname(path) === path) throw error;
  }
  makeDirectories(dirname(path));
  return makeDirectory(path);
}

function makeDirectory(path: string): boolean {
  try {
    mkdirSync(path, { mode: 0o700 });
    return true;
  } catch (error) {
    const alreadyExists = (error as NodeJS.ErrnoException).code === 'EEXIST';
    if (alreadyExists && statSync(path).isDirectory()) return false;
    throw error;
  }
}
