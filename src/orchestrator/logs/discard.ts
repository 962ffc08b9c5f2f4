import { randomUUID } from 'node:crypto';
import { renameSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';

export const discardedPrefix = '.discarded-';

/**
 * Renames a path out of the way and deletes it in the background, because deleting a large tree
 * would block the agent. Throws if the rename fails.
 */
export function discardPath(path: string, folder: string): void {
  const trashPath = join(folder, `${discardedPrefix}${randomUUID()}`);
  renameSync(path, trashPath);
  removeInBackground(trashPath);
}

export function removeInBackground(path: string): void {
  rm(path, { recursive: true, force: true }).catch(() => undefined);
}
