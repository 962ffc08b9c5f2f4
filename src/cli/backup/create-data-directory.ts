import { existsSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { StartupError } from '../../common/errors/startup-error.ts';
import { rmSync } from '../../common/platform/held-files.ts';
import { createPrivateFolder } from '../../common/platform/private-files.ts';
import type { LogIndex, Position } from '../../common/types.ts';
import { counterMax } from '../../common/types.ts';
import type { Config, DirectoryId } from '../../consensus/state/types.ts';
import type { ArchivedBatch } from '../../formats/journal-batch.ts';
import { beginJournal } from '../../host/journal/journal-transfer.ts';
import { findHighestNumber } from '../../machines/runtime/apply/restore-jump.ts';
import { captureState } from '../../machines/runtime/encoding/snapshot-records.ts';
import type { ReplicatedState } from '../../machines/runtime/replicated-state.ts';
import {
  chooseBaseIndex,
  createRestoredState,
  restoreBaseIndex,
} from '../../machines/runtime/restored-state.ts';
import { JournalArchive } from '../../storage/archive/journal-archive.ts';
import { createDataDirectory, openDataDirectory } from '../../storage/directory/data-directory.ts';
import { installState, isPendingInstall } from '../../storage/directory/install-state.ts';
import { isDatabaseFile, isStateFile } from '../../storage/directory/owned-files.ts';
import { nodeFileSystem } from '../../storage/fs/file-system.ts';
import { installFetchedSnapshot, writeSnapshot } from '../../storage/snapshot/snapshot-file.ts';
import { inheritingFileSystem, inheritOwner, lockForOwner } from './file-owner.ts';

/** State of an old cluster, to be written into a data directory of a new cluster. */
export type DirectoryContent = {
  /** Last log position of the old cluster. The new log starts at a much higher index. */
  readonly position: Position;
  readonly state: ReplicatedState;
  /** Streams the journal batches. Called once per directory, as they may not fit in memory. */
  batches(): AsyncIterable<ArchivedBatch>;
  /** Whether the batches omit entries, which are then missing in the new archive. */
  readonly mayHaveGaps?: boolean;
  /**
   * Identifies the backup or recovery that produced this state. Servers bootstrap a cluster
   * together only if their origins are equal.
   */
  readonly origin: string;
  /** The ID of the old cluster, which the new one replaces. Undefined if it is unknown. */
  readonly previousClusterId?: string | undefined;
  /**
   * Returns the new cluster's membership, given the ID of the new data directory. If omitted, the
   * configured servers bootstrap the cluster when they start.
   */
  readonly createConfig?: (directoryId: DirectoryId) => Config;
};

type DirectoryOwner = { readonly clusterName: string; readonly nodeId: string };

/**
 * Atomically creates the data directory of a server in a new cluster. The log starts at an index
 * that the old cluster cannot reach.
 */
export async function restoreDirectory(
  path: string,
  owner: DirectoryOwner,
  content: DirectoryContent,
): Promise<void> {
  const isNew = !existsSync(path);
  createDataDirectory(path, nodeFileSystem);
  if (isNew) inheritOwner(path);
  const lock = lockForOwner(path);
  try {
    assertNoServerState(path);
    await replaceState(path, owner, content);
  } finally {
    lock.release();
    if (isNew && readdirSync(path).every(name => name === '.gitignore'))
      rmSync(path, { recursive: true });
  }
}

/** Throws a StartupError if the directory holds a server's state. Other files do not count. */
export function assertNoServerState(path: string): void {
  if (!existsSync(path)) return;
  if (!statSync(path).isDirectory()) {
    throw new StartupError(`${path} is not a directory; move it away, or pass another --data-dir`);
  }
  const stateFile = readdirSync(path).find(
    name => isStateFile(name) || isDatabaseFile(name) || isPendingInstall(name),
  );
  if (stateFile === undefined) return;
  throw new StartupError(
    `${path} already contains server data (${stateFile}) and may be in use; stop the server ` +
      'and move its data aside, or pass another --data-dir',
  );
}

/**
 * Replaces the state in a directory that the caller has locked. Returns the directory that holds
 * the previous state, if there was any.
 */
export async function replaceState(
  path: string,
  owner: DirectoryOwner,
  content: DirectoryContent,
): Promise<string | undefined> {
  const position = {
    ...content.position,
    index: chooseBaseIndex(content.state, content.position.index) as LogIndex,
  };
  // Servers reject messages with an index above `counterMax`, so the new log needs headroom.
  if (restoreBaseIndex(Math.max(position.index, findHighestNumber(content.state))) > counterMax) {
    throw new StartupError(
      'this data has been restored too many times: log indexes would overflow',
    );
  }
  try {
    createPrivateFolder(path);
    return await installState(inheritingFileSystem, path, async staging => {
      await writeState(staging, owner, content, position);
      for (const name of readdirSync(staging)) inheritOwner(join(staging, name));
    });
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException;
    if (code !== 'ENOSPC' && code !== 'EDQUOT') throw cause;
    throw new StartupError(
      `${path} has too little free space for the new state (${code}); no data was lost. ` +
        'Free some space or enlarge the volume, then run the command again',
      { cause },
    );
  }
}

async function writeState(
  path: string,
  owner: DirectoryOwner,
  {
    state,
    batches,
    mayHaveGaps = false,
    origin,
    previousClusterId,
    createConfig,
  }: DirectoryContent,
  position: Position,
): Promise<void> {
  const dataDirectory = await openDataDirectory(path, owner, nodeFileSystem);
  try {
    const archive = new JournalArchive(nodeFileSystem, path, dataDirectory.metadata);
    await beginJournal(archive, state, batches(), position.index, { mayHaveGaps }).finally(() =>
      archive.close(),
    );
    const { clusterName } = owner;
    const config = createConfig?.(dataDirectory.metadata.directoryId);
    const restoredState = createRestoredState(state, position.index);
    const commandLevel = restoredState.level;
    const header = {
      clusterName,
      clusterId: config?.clusterId,
      position,
      origin,
      previousClusterId,
      commandLevel,
    };
    const records = captureState(restoredState);
    dataDirectory.metadata.prepareForSnapshot(commandLevel);
    const snapshot = await writeSnapshot(nodeFileSystem, path, header, records);
    // Install the restored snapshot as if a peer had sent it, so that the log starts after the
    // snapshot's position.
    if (snapshot !== undefined)
      await installFetchedSnapshot(nodeFileSystem, path, snapshot.path, header);
    dataDirectory.metadata.persistVote(position.term, undefined);
    if (config !== undefined) dataDirectory.metadata.persistConfig(config);
  } finally {
    dataDirectory.lock.release();
  }
}
