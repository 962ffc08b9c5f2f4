import { StartupError } from '../../common/errors/startup-error.ts';
import type { TrimRequest } from '../../requests/journal-trim.ts';
import type { ClientOptions } from '../support/access.ts';
import { printResult } from '../support/print.ts';
import { withJournal } from './journal.ts';

type TrimOptions = ClientOptions & { readonly before?: number; readonly olderThan?: number };

/** `gossip-raft trim`: deletes the oldest journal entries on every server. */
export function trimJournal(options: TrimOptions): Promise<void> {
  const request = toTrimRequest(options);
  return withJournal(options, async api => {
    const { leader: _, ...result } = await api.call('POST /v1/entries/trim', {
      body: request,
      expects: 'trimmed',
    });
    const { trimmed, first_kept: firstKept, last } = result;
    const remainder =
      firstKept > last
        ? `the journal is empty, and the next entry will be ${firstKept}`
        : `the journal now starts at entry ${firstKept} and ends at ${last}`;
    printResult(
      options,
      result,
      `trimmed ${trimmed} ${trimmed === 1 ? 'entry' : 'entries'}; ${remainder}`,
    );
  });
}

function toTrimRequest({ before, olderThan }: TrimOptions): TrimRequest {
  if (before !== undefined) return { before };
  if (olderThan !== undefined) return { olderThanMs: olderThan };
  throw new StartupError(
    'pass --before SEQ or --older-than DURATION to choose the entries to trim',
  );
}
