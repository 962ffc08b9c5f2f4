import { randomUUID } from 'node:crypto';
import { accessSync, constants } from 'node:fs';
import { dirname, join } from 'node:path';
import { StartupError } from '../../common/errors/startup-error.ts';
import { createPrivateFolder } from '../../common/platform/private-files.ts';
import {
  type DirectoryLock,
  lockDirectory,
  removeTemporaryPidFiles,
} from '../fs/directory-lock.ts';
import type { FileSystem } from '../fs/file-system.ts';
import { DurableJsonAdapter, Metadata } from '../metadata/metadata.ts';
import { newDocument } from '../metadata/metadata-document.ts';
import { finishInstall } from './install-state.ts';
import { isStateFile, isTemporaryFile } from './owned-files.ts';

export type DataDirectory = {
  readonly path: string;
  readonly metadata: Metadata;
  /** Whether the directory had no server state before this start. */
  readonly isNew: boolean;
  readonly lock: DirectoryLock;
};

type ServerIdentity = { readonly clusterName: string; readonly nodeId: string };

/** Opens or creates a server's data directory and locks it for this process. */
export async function openDataDirectory(
  path: string,
  server: ServerIdentity,
  fileSystem: FileSystem,
  beforeWrite?: () => void,
): Promise<DataDirectory> {
  createDataDirectory(path, fileSystem);
  const lock = lockDirectory(path, beforeWrite);
  try {
    await finishInstall(fileSystem, path);
    removeTemporaryFiles(path, fileSystem);
    return { path, lock, ...openMetadata(path, server, fileSystem) };
  } catch (error) {
    lock.release();
    throw error;
  }
}

/** Creates the directory if it is missing. Throws a StartupError unless it is writable. */
export function createDataDirectory(path: string, fileSystem: FileSystem): void {
  try {
    if (createPrivateFolder(path)) fileSystem.syncDirectory(dirname(path));
    accessSync(path, constants.R_OK | constants.W_OK | constants.X_OK);
  } catch (error) {
    if (error instanceof StartupError) throw error;
    throw new StartupError(
      `the data directory ${path} cannot be used: ${describeError(error)}; choose another one ` +
        'with --data-dir, or fix its permissions',
    );
  }
}

/** Deletes temporary files left by a crash. No durable state depends on them. */
function removeTemporaryFiles(path: string, fileSystem: FileSystem): void {
  const names = fileSystem.list(path);
  for (const name of names) if (isTemporaryFile(name)) fileSystem.remove(join(path, name));
  removeTemporaryPidFiles(path, names);
}

function openMetadata(
  path: string,
  server: ServerIdentity,
  fileSystem: FileSystem,
): { metadata: Metadata; isNew: boolean } {
  const metadataPath = join(path, 'metadata.json');
  const adapter = new DurableJsonAdapter(metadataPath, fileSystem);
  const isNew = adapter.read() === null;
  const stateFiles = fileSystem.list(path).filter(isStateFile);
  if (isNew && stateFiles.length > 0) {
    throw new StartupError(
      `the data directory ${path} holds ${stateFiles[0]} but no metadata.json; restore the ` +
        'file, or replace this server with one that has an empty data directory',
    );
  }
  const metadata = new Metadata(adapter, newDocument({ ...server, directoryId: randomUUID() }));
  assertSameServer(path, metadata, server);
  metadata.beginIncarnation(Math.random());
  return { metadata, isNew };
}

function assertSameServer(path: string, metadata: Metadata, server: ServerIdentity): void {
  const { clusterName, nodeId } = metadata;
  if (clusterName !== server.clusterName) {
    throw new StartupError(
      `the data directory ${path} belongs to the cluster "${clusterName}", ` +
        `not to "${server.clusterName}"; choose another directory, ` +
        'or correct clusterName in the configuration',
    );
  }
  if (nodeId !== server.nodeId) {
    throw new StartupError(
      `the data directory ${path} belongs to the server ${nodeId}, not to ${server.nodeId}; ` +
        'choose another directory with --data-dir',
    );
  }
}

const reasonsByErrorCode: Readonly<Record<string, string>> = {
  EEXIST: 'a file with that name exists',
  ENOTDIR: 'a part of its path is not a directory',
  EACCES: 'permission is denied',
  EPERM: 'permission is denied',
  EROFS: 'its file system is read-only',
  ENOSPC: 'the disk is full',
  ENOENT: 'its path contains a broken symlink',
};

const describeError = (error: unknown): string => {
  const { code, message } = error as NodeJS.ErrnoException;
  return (code === undefined ? undefined : reasonsByErrorCode[code]) ?? message;
};
