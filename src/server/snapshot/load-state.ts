import { MalformedBytes } from '../../common/codec/byte-reader.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { supportedFeatureLevel } from '../../common/feature-levels.ts';
import type { LogIndex, Position, Term } from '../../consensus/state/types.ts';
import { StateBuilder } from '../../machines/runtime/encoding/snapshot-records.ts';
import {
  createReplicatedState,
  type ReplicatedState,
} from '../../machines/runtime/replicated-state.ts';
import { nodeFileSystem } from '../../storage/fs/file-system.ts';
import { CorruptFileError } from '../../storage/fs/frames.ts';
import {
  isFetchedSnapshot,
  listSnapshotPaths,
  readSnapshot,
  readSnapshotHeader,
  type SnapshotHeader,
} from '../../storage/snapshot/snapshot-file.ts';

/** The state at startup: that of the newest valid snapshot, or empty if there is none. */
export type LoadedState = {
  readonly state: ReplicatedState;
  readonly position: Position;
  /** Size of the snapshot file, or 0 if there is none. */
  readonly sizeBytes: number;
  /** For a restored snapshot, identifies the content of the backup that it came from. */
  readonly origin?: string | undefined;
  readonly clusterId?: string | undefined;
  /** For a restored snapshot, the ID of the cluster that had the data before. */
  readonly previousClusterId?: string | undefined;
  /** The snapshot came from another server. */
  readonly isFetched: boolean;
  /** Paths of newer snapshots that were skipped because they are corrupt. */
  readonly damaged: readonly string[];
};

const zeroPosition = { term: 0 as Term, index: 0 as LogIndex };

/**
 * Loads the newest readable snapshot. Falling back to an older one only means a longer replay if
 * the log reaches back far enough. If it does not, storage recovery detects the gap.
 */
export async function loadState(
  directory: string,
  warn: (text: string) => void,
): Promise<LoadedState> {
  const corruptPaths: string[] = [];
  for (const path of listSnapshotPaths(nodeFileSystem, directory)) {
    try {
      return {
        ...(await readState(path)),
        isFetched: isFetchedSnapshot(path),
        damaged: corruptPaths,
      };
    } catch (error) {
      if (!(error instanceof CorruptFileError)) throw error;
      warn(`${error.message}; skipping this snapshot and replaying the log from an earlier index`);
      corruptPaths.push(path);
    }
  }
  const state = createReplicatedState();
  return { state, position: zeroPosition, sizeBytes: 0, isFetched: false, damaged: corruptPaths };
}

/**
 * Reads a snapshot file. Throws a corruption error if it is invalid, or a StartupError if it
 * requires a newer version.
 */
export async function readState(
  path: string,
): Promise<Pick<LoadedState, 'state' | 'sizeBytes'> & SnapshotHeader> {
  const builder = new StateBuilder();
  try {
    const header = await readSnapshot(nodeFileSystem, path, record => builder.add(record));
    requireSupportedLevel(path, header.commandLevel);
    return { ...header, state: builder.finish() };
  } catch (error) {
    if (!(error instanceof MalformedBytes)) throw error;
    requireSupportedLevel(path, (await readSnapshotHeader(nodeFileSystem, path)).commandLevel);
    throw new CorruptFileError(`${path} has invalid contents: ${error.message}`);
  }
}

/** Throws a StartupError if a file was written at a feature level that this version lacks. */
export function requireSupportedLevel(path: string, commandLevel: number): void {
  if (commandLevel <= supportedFeatureLevel) return;
  throw new StartupError(
    `${path} was written at feature level ${commandLevel}, but this version supports only ` +
      `up to level ${supportedFeatureLevel}: use a version at least as new as the one that wrote it`,
  );
}
