import { join } from 'node:path';
import { isIndexName } from '../archive/archive-file.ts';
import type { FileSystem } from '../fs/file-system.ts';
import { isQuarantineName } from '../fs/quarantine.ts';
import { isEvidenceName } from './evidence.ts';
import { isDatabaseFile, isStateFile, metadataName, replacedMarkerName } from './owned-files.ts';

/*
 * Replaces the state in a data directory without renaming the directory, which may be a mount
 * point. The new files wait in a subdirectory whose name records the phase:
 *
 *   staging       being written; discarded after a crash
 *   staged-TIME   complete (the commit point); the old files move to before-recovery-TIME
 *   installing    the old files are gone; the new files move in
 *
 * Callers hold the directory lock.
 */
const stagingName = '.gossip-raft-staging';
const stagedPrefix = '.gossip-raft-staged-';
const installingName = '.gossip-raft-installing';

/**
 * Installs the files that `write` creates, durably, in the directory passed to it. Returns the
 * directory that holds the previous state, or undefined if there was none.
 */
export async function installState(
  fileSystem: FileSystem,
  directory: string,
  write: (stagingPath: string) => Promise<void>,
): Promise<string | undefined> {
  const stagingPath = join(directory, stagingName);
  await finishInstall(fileSystem, directory);
  fileSystem.makeDirectory(stagingPath);
  try {
    await write(stagingPath);
    fileSystem.syncDirectory(stagingPath);
  } catch (error) {
    await fileSystem.inBackground.removeDirectory(stagingPath);
    throw error;
  }
  const timestamp = new Date().toISOString().replaceAll(':', '-');
  // Windows renames no folder with open files, and closing them may need the event loop.
  await fileSystem.inBackground.rename(stagingPath, join(directory, `${stagedPrefix}${timestamp}`));
  return finishInstall(fileSystem, directory);
}

/**
 * Whether this file name marks a replacement of the server's state that a crash interrupted and
 * that must be completed.
 */
export const isPendingInstall = (name: string): boolean =>
  name === installingName || name.startsWith(stagedPrefix);

/**
 * Completes a replacement of the server's state if the new files were fully written, and otherwise
 * discards them. Returns the directory to which it moved the old state, if any.
 */
export async function finishInstall(
  fileSystem: FileSystem,
  directory: string,
): Promise<string | undefined> {
  const { removeDirectory } = fileSystem.inBackground;
  const names = fileSystem.list(directory);
  if (names.includes(stagingName)) await removeDirectory(join(directory, stagingName));
  const pendingName = names.find(isPendingInstall);
  if (pendingName === undefined) return undefined;
  // The staging directory's name records our progress, so make it durable before moving any files.
  fileSystem.syncDirectory(directory);
  const installingPath = join(directory, installingName);
  let backupDirectory: string | undefined;
  if (pendingName !== installingName) {
    backupDirectory = moveOldState(fileSystem, directory, pendingName.slice(stagedPrefix.length));
    fileSystem.rename(join(directory, pendingName), installingPath);
    fileSystem.syncDirectory(directory);
  }
  const incomingFiles = sortMetadataFirst(fileSystem.list(installingPath)).toReversed();
  moveFiles(fileSystem, incomingFiles, installingPath, directory);
  await removeDirectory(installingPath);
  fileSystem.syncDirectory(directory);
  return backupDirectory;
}

/** Whether the directory holds the files that a recovery has replaced. */
export const isBeforeRecoveryName = (name: string): boolean =>
  /^before-recovery-\d{4}-[\dT.-]+Z$/.test(name);

function moveOldState(
  fileSystem: FileSystem,
  directory: string,
  timestamp: string,
): string | undefined {
  const names = fileSystem
    .list(directory)
    .filter(
      name =>
        isStateFile(name) ||
        name === replacedMarkerName ||
        isIndexName(name) ||
        isDatabaseFile(name) ||
        isQuarantineName(name) ||
        isEvidenceName(name),
    );
  if (names.length === 0) return undefined;
  const backupDirectory = join(directory, `before-recovery-${timestamp}`);
  fileSystem.makeDirectory(backupDirectory);
  fileSystem.syncDirectory(directory);
  moveFiles(fileSystem, sortMetadataFirst(names), directory, backupDirectory);
  return backupDirectory;
}

/**
 * Sorts metadata.json first. It is moved out first and moved in last, so that older releases, which
 * require it, refuse to start from a half-replaced directory.
 */
const sortMetadataFirst = (names: readonly string[]): string[] =>
  names.toSorted((a, b) => Number(b === metadataName) - Number(a === metadataName));

function moveFiles(fileSystem: FileSystem, names: string[], from: string, to: string): void {
  for (const name of names) fileSystem.rename(join(from, name), join(to, name));
  fileSystem.syncDirectory(to);
  fileSystem.syncDirectory(from);
}
