import { StartupError } from '../../common/errors/startup-error.ts';
import type { TrimRequest } from '../../requests/journal-trim.ts';
import type { ClientOptions } from '../support/access.ts';
import type { Api } from '../support/api.ts';
import { printNotice, printResult } from '../support/print.ts';
import { readConsumers } from './consumers.ts';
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
    if (trimmed > 0) await warnOfOvertakenConsumers(api);
  });
}

async function warnOfOvertakenConsumers(api: Api): Promise<void> {
  // The trim has succeeded, even if the token may not list consumers or the cluster predates them.
  const consumers = await readConsumers(api, undefined).catch(() => []);
  for (const { name, next } of consumers.filter(({ overtaken }) => overtaken)) {
    printNotice(
      `warning: the consumer "${name}" needs entry ${next}, which is deleted; to continue without it, run "gossip-raft consumer move ${name} oldest"`,
    );
  }
}

function toTrimRequest({ before, olderThan }: TrimOptions): TrimRequest {
  if (before !== undefined) return { before };
  if (olderThan !== undefined) return { olderThanMs: olderThan };
  throw new StartupError(
    'pass --before SEQ or --older-than DURATION to choose the entries to trim',
  );
}
