import { StartupError } from '../../common/errors/startup-error.ts';
import type { EventLog } from '../../logging/event-log.ts';
import type { ServerStorage } from '../../storage/server-storage.ts';
import type { FileKeeper } from '../snapshot/scrubber.ts';
import { diskSentence } from './disk-error-message.ts';

/** Logs the result of storage recovery at startup: the snapshot used and any corruption found. */
export function tellWhatWasFound(
  { loaded, recovered, repaired, shortfall, metadata }: ServerStorage,
  eventLog: EventLog,
): void {
  if (loaded.position.index > 0) {
    eventLog.say('info', `starting from the snapshot at index ${loaded.position.index}`);
  }
  if (repaired !== undefined) {
    const { path, why } = repaired;
    eventLog.say(
      'warn',
      `the log file ${path}: ${why}; the snapshot covers all its entries, so nothing is lost`,
    );
  }
  if (shortfall !== undefined) {
    const { file, why, heldBefore, folder } = shortfall;
    const text =
      `the log file ${file} is corrupt: ${why}. Recovered the first ${recovered.lastIndex} ` +
      `of at least ${heldBefore} entries; the rest will be fetched from peers`;
    const place = folder === undefined ? '' : `; the unusable data is quarantined in ${folder}`;
    eventLog.say('error', `${text}${place}`);
  }
  if (metadata.isRecovering) {
    eventLog.say('warn', 'this server will not vote until it has caught up with a leader');
  }
}

/** Returns the storage health accessors of the server context. */
export const diskStanding = ({ metadata, space }: ServerStorage, keeper: FileKeeper) => ({
  isRecovering: () => metadata.isRecovering,
  damagedFiles: () => keeper.damagedFiles,
  isDiskFull: () => space.isFull,
});

/** Starts monitoring disk space, and logs when the disk is nearly full, full or usable again. */
export async function watchSpace(
  { space, close }: Pick<ServerStorage, 'space' | 'close'>,
  eventLog: Pick<EventLog, 'say'>,
): Promise<void> {
  const listener = {
    filling: (usedFraction: number) => {
      const percent = Math.floor(usedFraction * 100);
      eventLog.say(
        'warn',
        `the disk is ${percent} % full; free some space before writes are rejected`,
      );
    },
    full: (isFull: boolean) =>
      isFull
        ? eventLog.say(
            'error',
            'the disk is full: writes are rejected until space is freed; reads still work',
          )
        : eventLog.say('info', 'the disk has free space again: accepting writes'),
  };
  await space.start(listener).catch(async (error: Error) => {
    await close();
    throw new StartupError(diskSentence(error, 'the data directory'), { cause: error });
  });
}
