import { StartupError } from '../../common/errors/startup-error.ts';
import type { LogIndex, Position } from '../../common/types.ts';
import type { LogFile } from '../fs/file-system.ts';
import { quarantineFiles } from '../fs/quarantine.ts';
import type { RecoveredLog } from '../log-store.ts';
import { markAsFetched } from '../snapshot/snapshot-file.ts';
import { findLogBase } from './log-base.ts';
import type { LogTail } from './log-tail.ts';
import { type WatermarkStore, WatermarkTracker } from './log-watermark.ts';
import {
  type LogFiles,
  type ReadOptions,
  readLogFiles,
  type SegmentProblem,
} from './read-log-files.ts';
import { type Segment, truncateSegment } from './segment.ts';

/*
 * Log recovery at startup. A log that has lost entries must never pass for a merely shorter one:
 * the server may have acknowledged them, and its vote could elect a leader that lacks committed
 * entries. Such a server rebuilds from its peers and does not vote until it has caught up to a
 * position that a leader has confirmed since the loss.
 */

export type RecoverOptions = ReadOptions & {
  readonly watermarkStore: WatermarkStore;
  /** Whether the peers can elect a leader without this server and so restore any lost entries. */
  readonly canRebuild: boolean;
};

/** Describes the loss of log entries that were once durable. */
export type LogLoss = {
  /** A lower bound on the last index that was durable before the loss. */
  readonly formerLastIndex: number;
  readonly file: string;
  readonly why: string;
  /** The quarantine directory, or undefined if no files were quarantined. */
  readonly folder: string | undefined;
};

export type OpenedFiles = {
  readonly segments: Segment[];
  readonly tail: LogTail;
  readonly recovered: RecoveredLog;
  readonly shortfall: LogLoss | undefined;
  /** A problem that is harmless because the snapshot covers the affected entries. */
  readonly repaired: SegmentProblem | undefined;
};

/**
 * Opens and repairs a directory's log. On failure, the caller must close the files in `openFiles`.
 */
export async function recoverLog(
  options: RecoverOptions,
  openFiles: Set<LogFile>,
): Promise<OpenedFiles> {
  const watermark = new WatermarkTracker(options.watermarkStore);
  const logFiles = await readLogFiles(options, watermark.stored, openFiles);
  const { segments, tail, corruption } = logFiles;
  tail.release(tail.lastIndex);
  const formerLastIndex = Math.max(watermark.stored?.durableIndex ?? 0, tail.lastIndex);
  const firstIndex = segments[0]?.firstIndex as LogIndex | undefined;
  const lastIndex = tail.lastIndex as LogIndex;
  const { base, needsReset } = findLogBase(
    { runs: logFiles.runs, firstIndex, lastIndex },
    options.snapshot,
  );
  // Record the loss before any repair, so that a crash cannot erase the evidence of it.
  if (corruption !== undefined) beginRecovery(options, corruption);
  if (needsReset) watermark.beforeClear(base.index);
  else if (logFiles.obsolete.length > 0)
    await watermark.advance(() => 0, firstIndex ?? base.index + 1);
  const quarantineDirectory = await quarantineSegments(options, logFiles, needsReset);
  if (needsReset) await resetToSnapshot(base, logFiles, options, openFiles);
  // The corrupt segment has been copied to quarantine, so continue with its valid prefix.
  const [newestSegment] = corruption === undefined ? [] : segments.slice(-1);
  if (newestSegment !== undefined) await truncateSegment(newestSegment, newestSegment.endOffset);
  watermark.set({
    firstIndex: segments[0]?.firstIndex ?? base.index + 1,
    newestFirstIndex: segments.at(-1)?.firstIndex ?? 0,
    durableIndex: tail.lastIndex,
  });
  return {
    segments,
    tail,
    recovered: {
      base,
      runs: needsReset ? [] : logFiles.runs,
      lastIndex: tail.lastIndex as LogIndex,
      tail: tail.entries(),
    },
    repaired: logFiles.repaired,
    shortfall: corruption && {
      formerLastIndex,
      file: corruption.path,
      why: corruption.why,
      folder: quarantineDirectory,
    },
  };
}

/** Persists that the server must not vote until rebuilt. Throws if the peers cannot rebuild it. */
function beginRecovery(
  { canRebuild, watermarkStore }: RecoverOptions,
  { path, why }: SegmentProblem,
): void {
  if (!canRebuild) {
    throw new StartupError(
      `the log file ${path} is corrupt: ${why}. No majority of other servers can rebuild ` +
        'it: restore the original file, or create a new cluster from the most complete ' +
        'remaining data directory (gossip-raft recover)',
    );
  }
  watermarkStore.update({ isRecovering: true });
}

/** Quarantines unusable segments and returns the quarantine directory, if one was needed. */
async function quarantineSegments(
  { fileSystem, directory }: RecoverOptions,
  { segments, obsolete, unusable, corruption }: LogFiles,
  needsReset: boolean,
): Promise<string | undefined> {
  const filesToMove = [...obsolete, ...unusable].map(path => ({ path, isCopied: false }));
  const replacedSegments = needsReset ? segments : segments.slice(-1);
  const filesToCopy =
    corruption === undefined ? [] : replacedSegments.map(({ path }) => ({ path, isCopied: true }));
  const files = [...filesToMove, ...filesToCopy];
  return files.length === 0 ? undefined : quarantineFiles(fileSystem, directory, files);
}

/** Discards the log and restarts it after the snapshot. */
async function resetToSnapshot(
  base: Position,
  { segments, tail }: LogFiles,
  { fileSystem, directory, snapshot }: RecoverOptions,
  openFiles: Set<LogFile>,
): Promise<void> {
  // Mark the snapshot as fetched from a peer. A log that ends before a locally taken snapshot would
  // be treated as data loss at the next start.
  if (snapshot?.isFetched === false) await markAsFetched(fileSystem, directory, base);
  for (const { file, path } of segments.splice(0).reverse()) {
    openFiles.delete(file);
    await file.close();
    await fileSystem.inBackground.remove(path);
    await fileSystem.inBackground.syncDirectory(directory);
  }
  tail.reset(base.index);
}
