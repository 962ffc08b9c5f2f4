import { StartupError } from '../../common/errors/startup-error.ts';
import type { EventLog } from '../../logging/event-log.ts';
import type { ArchiveListener } from '../../storage/archive/journal-archive.ts';
import type { ServerStorage } from '../../storage/server-storage.ts';
import type { Scrubber } from '../snapshot/scrubber.ts';
import type { SnapshotFetcher } from '../snapshot/snapshot-fetcher.ts';
import { formatDiskError } from './disk-error-message.ts';

/** Logs the result of storage recovery at startup: the snapshot used and any corruption found. */
export function logRecovery(
  { loaded, recovered, repaired, shortfall, metadata }: ServerStorage,
  eventLog: EventLog,
): void {
  if (loaded.position.index > 0) {
    eventLog.log('info', `starting from the snapshot at index ${loaded.position.index}`);
  }
  if (repaired !== undefined) {
    const { path, why } = repaired;
    eventLog.log(
      'warn',
      `the log file ${path}: ${why}; the snapshot covers all its entries, so nothing is lost`,
    );
  }
  if (shortfall !== undefined) {
    const { file, why, formerLastIndex, folder } = shortfall;
    const text =
      `the log file ${file} is corrupt: ${why}. Recovered the first ${recovered.lastIndex} ` +
      `of at least ${formerLastIndex} entries; the rest will be fetched from peers`;
    const quarantineNote =
      folder === undefined ? '' : `; the unusable data is quarantined in ${folder}`;
    eventLog.log('error', `${text}${quarantineNote}`);
  }
  if (metadata.isRecovering) {
    eventLog.log('warn', 'this server will not vote until it has caught up with a leader');
  }
}

export const createArchiveListener = (eventLog: EventLog): ArchiveListener => ({
  indexDamaged: path =>
    eventLog.log(
      'warn',
      `the journal index ${path} is damaged and will be rebuilt; no entries are lost, but check the disk unless the machine has just crashed`,
    ),
  compressionFailed: ({ message }) =>
    eventLog.log(
      'warn',
      `journal entries were archived without compression, which has failed (${message}); no entries are lost, but they take more disk space`,
    ),
});

/** Returns the storage health accessors of the server context. */
export const createDiskStatus = (
  { metadata, space }: ServerStorage,
  scrubber: Scrubber,
  fetcher: SnapshotFetcher,
) => ({
  isRecovering: () => metadata.isRecovering,
  damagedFiles: () => scrubber.damagedFiles,
  describeDownload: () => fetcher.describeProgress(),
  diskStatus: () => space.status,
});

/** Creates the reserve files and starts measuring disk space. */
export async function monitorDiskSpace({
  space,
  close,
}: Pick<ServerStorage, 'space' | 'close'>): Promise<void> {
  await space.start().catch(async (error: Error) => {
    await close();
    throw new StartupError(formatDiskError(error, 'the data directory'), { cause: error });
  });
}
