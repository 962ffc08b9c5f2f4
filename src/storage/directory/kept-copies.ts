import { join } from 'node:path';
import type { FileSystem } from '../fs/file-system.ts';
import { isQuarantineName } from '../fs/quarantine.ts';
import { isEvidenceName } from './evidence.ts';
import { isBeforeRecoveryName } from './install-state.ts';

/**
 * Deletes the old files that a repair, a quarantine or a recovery has set aside in a data directory.
 * Returns the names of the deleted directories.
 */
export async function deleteKeptCopies(
  fileSystem: FileSystem,
  directory: string,
): Promise<string[]> {
  const names = fileSystem
    .list(directory)
    .filter(name => isEvidenceName(name) || isQuarantineName(name) || isBeforeRecoveryName(name));
  for (const name of names) await fileSystem.inBackground.removeDirectory(join(directory, name));
  await fileSystem.inBackground.syncDirectory(directory);
  return names.sort();
}
