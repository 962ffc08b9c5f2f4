import { existsSync, readdirSync, rmdirSync, statSync } from 'node:fs';
import { StartupError } from '../../common/errors/startup-error.ts';
import type { LogIndex, Position } from '../../common/types.ts';
import { countMax } from '../../common/types.ts';
import type { Config, DirectoryId } from '../../consensus/state/types.ts';
import type { ArchivedBatch } from '../../formats/journal-batch.ts';
import type { ReplicatedState } from '../../machines/runtime/replicated-state.ts';
import { floorBeyond, raisedState } from '../../machines/runtime/restored-state.ts';
import { captureState } from '../../machines/runtime/snapshot-records.ts';
import { JournalArchive } from '../../storage/archive/journal-archive.ts';
import { lockDirectory } from '../../storage/fs/directory-lock.ts';
import { nodeFileSystem } from '../../storage/fs/file-system.ts';
import { installState, isPendingInstall } from '../../storage/fs/install-state.ts';
import { isDatabaseFile, isStateFile } from '../../storage/fs/owned-files.ts';
import { createDataDirectory, openDataDirectory } from '../../storage/metadata/data-directory.ts';
import { keepFetched, writeSnapshot } from '../../storage/snapshot/snapshot-file.ts';

/** What an old cluster held, for the data directory of a new one. */
export type DirectoryContent = {
  /** Of the old cluster: the new one begins far beyond it. */
  readonly position: Position;
  readonly state: ReplicatedState;
  /** Read anew for each directory: they need not fit into memory. */
  batches(): AsyncIterable<ArchivedBatch>;
  /** Tells it from any other content: servers found a cluster only with those of the same one. */
  readonly origin: string;
  /**
   * A cluster that is founded already, in which the directory has its place; without it, the
   * listed servers found one at their start.
   */
  readonly configOf?: (directoryId: DirectoryId) => Config;
};

type Owner = { readonly clusterName: string; readonly nodeId: string };

/**
 * Makes the data directory of a server in a new cluster. Its log begins where the old cluster's
 * cannot come, so that no revision, fencing token or session id is given out twice. It is whole, or
 * it is not there.
 */
export async function makeDirectory(
  path: string,
  owner: Owner,
  content: DirectoryContent,
): Promise<void> {
  const isNew = !existsSync(path);
  createDataDirectory(path, nodeFileSystem);
  const lock = lockDirectory(path);
  try {
    assertNoServerState(path);
    await replaceState(path, owner, content);
  } finally {
    lock.release();
    if (isNew && readdirSync(path).length === 0) rmdirSync(path);
  }
}

/** Throws a StartupError if the directory holds a server's state. Other files do not count. */
export function assertNoServerState(path: string): void {
  if (!existsSync(path)) return;
  if (!statSync(path).isDirectory()) {
    throw new StartupError(`${path} is not a directory; move it away, or pass another --data-dir`);
  }
  const found = readdirSync(path).find(
    name => isStateFile(name) || isDatabaseFile(name) || isPendingInstall(name),
  );
  if (found === undefined) return;
  throw new StartupError(
    `${path} holds something already (a server may run in it): ${found}; restore into a new ` +
      "place with --data-dir, or remove the server's files first",
  );
}

/**
 * Replaces the state in a directory that the caller has locked. Returns the directory that holds
 * the previous state, if there was any.
 */
export async function replaceState(
  path: string,
  owner: Owner,
  content: DirectoryContent,
): Promise<string | undefined> {
  const position = { ...content.position, index: floorBeyond(content.position.index) as LogIndex };
  // Beyond that its servers would refuse each other's messages.
  if (floorBeyond(position.index) > countMax) {
    throw new StartupError('the log has been restored too often: its numbers would not suffice');
  }
  try {
    return await installState(nodeFileSystem, path, staging =>
      fill(staging, owner, content, position),
    );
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

async function fill(
  path: string,
  owner: Owner,
  { state, batches, origin, configOf }: DirectoryContent,
  position: Position,
): Promise<void> {
  const opened = await openDataDirectory(path, owner, nodeFileSystem);
  try {
    const archive = await JournalArchive.open(nodeFileSystem, path, opened.metadata);
    await archive.add(batches(), position.index);
    const { clusterName } = owner;
    const config = configOf?.(opened.metadata.directoryId);
    const raised = raisedState(state, position.index);
    const commandLevel = raised.level;
    const header = { clusterName, clusterId: config?.clusterId, position, origin, commandLevel };
    const records = captureState(raised);
    const saved = await writeSnapshot(nodeFileSystem, path, header, records);
    // The log begins behind it.
    if (saved !== undefined) await keepFetched(nodeFileSystem, path, saved.path, position);
    opened.metadata.persistVote(position.term, undefined);
    if (config !== undefined) opened.metadata.persistConfig(config);
  } finally {
    opened.lock.release();
  }
}
