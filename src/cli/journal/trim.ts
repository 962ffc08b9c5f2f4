import type { TrimBody, TrimRequest } from '../../api/journal/trim.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { isFiltered, type StreamFilter } from '../../common/journal-filter.ts';
import type { ClientOptions } from '../support/access.ts';
import type { Api } from '../support/api.ts';
import { printNotice, printResult } from '../support/print.ts';
import { readConsumers } from './consumers.ts';
import { withJournal } from './journal.ts';

type TrimOptions = ClientOptions &
  Omit<TrimRequest, 'olderThanMs'> & { readonly olderThan?: number };

/** `gossip-raft trim`: deletes streams or the oldest journal entries on every server. */
export function trimJournal(options: TrimOptions): Promise<void> {
  const { stream, prefix, before, olderThan: olderThanMs, dryRun } = options;
  if ((before ?? olderThanMs ?? stream ?? prefix) === undefined)
    throw new StartupError(
      'pass --before SEQ or --older-than DURATION to choose the entries to trim, or --stream or --prefix',
    );
  return withJournal(options, async api => {
    const { leader: _, ...result } = await api.call('POST /v1/entries/trim', {
      body: { stream, prefix, before, olderThanMs, dryRun },
      expects: 'trimmed',
    });
    printResult(options, result, describeTrim(options, result));
    if (result.trimmed === 0) warnOfPattern(options);
    if (dryRun || isFiltered(options)) {
      for (const name of result.consumers ?? [])
        printNotice(`warning: the consumer "${name}" has not processed all of these entries`);
    } else if (result.trimmed > 0) await warnOfOvertakenConsumers(api);
  });
}

export function describeTrim(
  { stream, prefix, dryRun }: TrimOptions,
  { trimmed, streams, more, first_kept: firstKept, last }: TrimBody,
): string {
  const amount = `${more ? 'more than ' : ''}${trimmed} ${trimmed === 1 ? 'entry' : 'entries'}`;
  const action = `${dryRun ? 'would trim' : 'trimmed'} ${amount}`;
  if (stream !== undefined) return `${action} of the stream "${stream}"`;
  if (prefix !== undefined)
    return `${action} of ${streams} ${streams === 1 ? 'stream' : 'streams'} with the prefix "${prefix}"`;
  if (dryRun) return `${action} of the whole journal, up to entry ${firstKept - 1}`;
  return firstKept > last
    ? `${action}; the journal is empty, and the next entry will be ${firstKept}`
    : `${action}; the journal now starts at entry ${firstKept} and ends at ${last}`;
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

/** Explains the usual reasons why a filter matches nothing. */
export function warnOfPattern({ stream, prefix }: StreamFilter): void {
  if ((stream ?? prefix)?.includes('*'))
    printNotice('warning: * is not a wildcard; a prefix such as logs/ needs none');
  else if (stream?.endsWith('/'))
    printNotice(`for all streams that start with "${stream}", pass --prefix`);
}
