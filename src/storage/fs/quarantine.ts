import { basename, join } from 'node:path';
import type { FileSystem } from './file-system.ts';

/*
 * Files that the server can no longer use but an operator may want to recover, such as a corrupt
 * log or removed committed entries, go to a quarantine directory instead of being deleted.
 */
const quarantineNamePattern = /^damaged-\d{4}-\d\d-\d\dT\d\d-\d\d-\d\d\.\d{3}Z$/;
export const isQuarantineName = (name: string): boolean => quarantineNamePattern.test(name);
/** Older quarantine directories are deleted, so recurring corruption cannot fill the disk. */
const quarantinesMax = 4;

/** A file to quarantine. It is copied instead of moved if it remains in use. */
export type QuarantineItem = { readonly path: string; readonly isCopied: boolean };

/** Durably places the files in a new quarantine directory and returns its path. */
export async function quarantineFiles(
  fileSystem: FileSystem,
  directory: string,
  files: readonly QuarantineItem[],
): Promise<string> {
  const timestamp = new Date().toISOString().replaceAll(':', '-');
  const destination = join(directory, `damaged-${timestamp}`);
  await removeOldestQuarantines(fileSystem, directory);
  fileSystem.makeDirectory(destination);
  const { copy, rename, syncDirectory } = fileSystem.inBackground;
  for (const { path, isCopied } of files) {
    const target = join(destination, basename(path));
    await (isCopied ? copy(path, target) : rename(path, target));
  }
  await syncDirectory(destination);
  await syncDirectory(directory);
  return destination;
}

async function removeOldestQuarantines(fileSystem: FileSystem, directory: string): Promise<void> {
  const names = fileSystem.list(directory).filter(isQuarantineName);
  const namesToDelete = names.sort().slice(0, Math.max(0, names.length - quarantinesMax + 1));
  for (const name of namesToDelete)
    await fileSystem.inBackground.removeDirectory(join(directory, name));
}
