import { randomUUID } from 'node:crypto';
import { renameSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';

export const discardedPrefix = '.discarded-';

/**
 * Gone at once; but to remove what may be large takes time, in which services need us. Throws when
 * nobody may move it.
 */
export function discard(path: string, folder: string): void {
  const discarded = join(folder, `${discardedPrefix}${randomUUID()}`);
  renameSync(path, discarded);
  removeLater(discarded);
}

export function removeLater(path: string): void {
  rm(path, { recursive: true, force: true }).catch(() => undefined);
}
