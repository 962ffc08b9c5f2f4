import { StartupError } from '../../common/errors/startup-error.ts';
import {
  beginsRecordedBranches,
  parseCommandLine,
  UnreadableLine,
} from '../../machines/runtime/encoding/parse-command-text.ts';
import type { Transaction } from '../../machines/runtime/transaction.ts';
import { snapshotMarker } from '../../server/mirrors/text-mirror.ts';
import { prepareReplay } from './prepare-replay.ts';

/** A transaction to replay, and the number of its line. */
type LoggedWrite = { readonly line: number; readonly transaction: Transaction };

/** Returns the writes in a logs.txt. Throws a StartupError at a line that cannot be replayed. */
export function parseTextLog(text: string, path: string): LoggedWrite[] {
  let isBranchRecorded = false;
  return text.split('\n').flatMap((content, index) => {
    const line = index + 1;
    if (content.trim() === '') return [];
    if (content.startsWith(`${snapshotMarker} `)) {
      throw new StartupError(
        `line ${line} of ${path} marks entries that arrived in a snapshot and are ` +
          'not in the file; use the logs.txt of another server, or a backup',
      );
    }
    isBranchRecorded ||= beginsRecordedBranches(content);
    try {
      const command = parseCommandLine(content);
      if (command === undefined) return [];
      const transaction = prepareReplay(command);
      // Revisions differ in the new cluster, and keys have not expired, so a comparison that held
      // could fail there. The parser has put the branch that ran in `success`.
      const branch = { compare: [], success: transaction.success, failure: [] };
      return { line, transaction: isBranchRecorded ? branch : transaction };
    } catch (error) {
      if (!(error instanceof UnreadableLine)) throw error;
      throw new StartupError(`line ${line} of ${path} cannot be read: ${error.message}`);
    }
  });
}
