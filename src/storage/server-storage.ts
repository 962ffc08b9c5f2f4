/*
 * This module keeps a server's log, snapshots, journal archive and metadata on disk. The entry
 * point is `openServerStorage`. See docs/internals/storage.md.
 */

import { StartupError } from '../common/errors/startup-error.ts';
import { type ArchiveListener, JournalArchive } from './archive/journal-archive.ts';
import { estimateCompactionBytes } from './compaction-space.ts';
import { openDataDirectory } from './directory/data-directory.ts';
import { DiskSpace } from './fs/disk-space.ts';
import { type FileSystem, nodeFileSystem } from './fs/file-system.ts';
import { quarantineFiles } from './fs/quarantine.ts';
import type { SnapshotInfo } from './log/log-base.ts';
import { type OpenedLog, WriteAheadLog } from './log/write-ahead-log.ts';
import type { LogStoreListener, RecoveredLog } from './log-store.ts';
import type { Metadata } from './metadata/metadata.ts';

/** The newest valid snapshot, and the paths of any newer corrupt ones. */
type LoadedSnapshot = SnapshotInfo & { readonly damaged: readonly string[] };

export type ServerStorage<Loaded extends LoadedSnapshot = LoadedSnapshot> = OpenedLog & {
  readonly metadata: Metadata;
  readonly space: DiskSpace;
  readonly archive: JournalArchive;
  /** The contents of the newest snapshot. */
  readonly loaded: Loaded;
  /** Whether the directory had no server state before this start. */
  readonly isNew: boolean;
  close(): Promise<void>;
};

/** Opens a server's metadata, snapshot, archive and log. Throws a StartupError on any failure. */
export async function openServerStorage<Loaded extends LoadedSnapshot>(options: {
  readonly dataDirectory: string;
  readonly clusterName: string;
  readonly nodeId: string;
  readonly tailMaxBytes: number;
  readonly listener: LogStoreListener;
  readonly archiveListener?: ArchiveListener;
  /** Loads the newest snapshot. Called after locking the directory and before opening the log. */
  readonly load: (directory: string) => Promise<Loaded>;
  readonly segmentMaxBytes: number;
  /** Disk space set aside for in-flight writes when the disk is full. */
  readonly reserveBytes: number;
  readonly fileSystem?: FileSystem;
}): Promise<ServerStorage<Loaded>> {
  const path = options.dataDirectory;
  try {
    const baseFileSystem = options.fileSystem ?? nodeFileSystem;
    const diskSpace = new DiskSpace(baseFileSystem, path, options.reserveBytes);
    const fileSystem = diskSpace.withReserve();
    const directory = await openDataDirectory(
      path,
      { clusterName: options.clusterName, nodeId: options.nodeId },
      fileSystem,
      () => diskSpace.freeSpaceForStartup(),
    );
    const openStores = async () => {
      const loadedSnapshot = await options.load(path);
      const archive = new JournalArchive(diskSpace.withHalfReserve(), path, directory.metadata, {
        // A full disk takes writes again only with a margin, which the index must not use up.
        getKeptBytes: () => diskSpace.getKeptBytes() + diskSpace.reserveBytes,
      });
      const openedLog = await WriteAheadLog.open({
        directory: path,
        directoryId: directory.metadata.directoryId,
        watermarkStore: directory.metadata,
        canRebuild: hasQuorumWithoutSelf(directory.metadata),
        fileSystem,
        listener: options.listener,
        segmentMaxBytes: options.segmentMaxBytes,
        tailMaxBytes: options.tailMaxBytes,
        snapshot: loadedSnapshot,
      });
      try {
        assertMetadataCurrent(directory.metadata, openedLog.recovered, path);
        await quarantineSnapshots(fileSystem, path, loadedSnapshot.damaged);
        // Finish the removals that a crash has interrupted, now that the checks have passed.
        await archive.drop();
      } catch (error) {
        await openedLog.log.abort();
        throw error;
      }
      return { loaded: loadedSnapshot, archive, ...openedLog };
    };
    const { log, ...otherStorage } = await openStores().catch((error: unknown) => {
      directory.lock.release();
      throw error;
    });
    const sources = { fileSystem, directory: path, log, archive: otherStorage.archive };
    diskSpace.estimateCompactionBytes = () => estimateCompactionBytes(sources);
    otherStorage.archive.listener = options.archiveListener ?? {};
    void otherStorage.archive.indexAhead();
    const close = async (): Promise<void> => {
      diskSpace.stop();
      await otherStorage.archive.close();
      await log.close();
      directory.lock.release();
    };
    const { metadata, isNew } = directory;
    return { metadata, isNew, log, space: diskSpace, ...otherStorage, close };
  } catch (error) {
    throw asStartupError(error, path);
  }
}

/** Moves corrupt snapshots away, so that they are neither served nor preferred over a new one. */
async function quarantineSnapshots(
  fileSystem: FileSystem,
  directory: string,
  paths: readonly string[],
): Promise<void> {
  const files = paths.map(path => ({ path, isCopied: false }));
  if (files.length > 0) await quarantineFiles(fileSystem, directory, files);
}

/**
 * Throws if the metadata's term is below the last log entry's term. A term is persisted before its
 * entries, so such metadata is outdated and may be missing a vote.
 */
function assertMetadataCurrent({ term }: Metadata, { runs }: RecoveredLog, path: string): void {
  const lastLogTerm = runs.at(-1)?.term ?? 0;
  if (lastLogTerm <= term) return;
  throw new StartupError(
    `${path}/metadata.json is older than the log (term ${term}, but the log has entries of ` +
      `term ${lastLogTerm}), so this server could vote twice; restore the latest file, or replace ` +
      'this server with one that has an empty data directory (member replace)',
  );
}

/** Returns true if the other voters form a majority and can elect a leader without this server. */
function hasQuorumWithoutSelf({ config, directoryId }: Metadata): boolean {
  const voters = config?.members.filter(({ isVoter }) => isVoter) ?? [];
  const otherVoters = voters.filter(voter => voter.directoryId !== directoryId);
  return otherVoters.length > voters.length / 2;
}

function asStartupError(error: unknown, path: string): StartupError {
  if (error instanceof StartupError) return error;
  const reason = error instanceof Error ? error.message : String(error);
  return new StartupError(
    `the data directory ${path} cannot be opened: ${reason}; check the disk and its permissions`,
    { cause: error },
  );
}
