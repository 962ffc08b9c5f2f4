import { AbortScope } from '../../common/platform/abort.ts';
import { system } from '../../common/platform/system.ts';
import type { Environment } from '../cluster/environment.ts';
import { assertInvariant } from '../core/failure.ts';
import { getJournalData, isTrimmed } from '../models/journal-model.ts';
import { streamPrefix } from './appends.ts';
import { type Application, getOutcome } from './application.ts';

/** Returns the number from which no entry of the applications' streams was removed. */
export function findCutOff({ checker }: Environment): number {
  const { firstSeq, expiredBefore, trims } = getJournalData(checker.stateChecker.latest);
  const own = trims.filter(({ name }) => name === '' || name.startsWith(streamPrefix));
  return Math.max(firstSeq, expiredBefore, ...own.map(({ before }) => before));
}

/** Rebuilds a table of the applications' streams. Checks that the call fails unless each stream is whole. */
export async function rebuild({ name, client, env, stopping }: Application): Promise<void> {
  const { stateChecker } = env.checker;
  const { electionTimeoutMs } = env.options.timings;
  const table = { next: 0, history: null as string | null, seqs: [] as number[] };
  const stop = new AbortScope(stopping);
  system.setTimeout(() => stop.abort(), 6 * electionTimeoutMs);
  const { lastSeq, streams } = getJournalData(stateChecker.latest);
  const error: unknown = await client.log
    .consume(
      name.replace(' ', '-'),
      (entries, { end, history = null }) => {
        table.seqs.push(...entries.map(({ seq }) => seq));
        Object.assign(table, { next: end, history });
      },
      {
        prefix: streamPrefix,
        loadPosition: () => table,
        untilCaughtUp: true,
        limit: 20,
        ttlMs: 3 * electionTimeoutMs,
        onError: () => undefined,
        signal: stop.signal,
      },
    )
    .then(
      () => undefined,
      (error: unknown) => error,
    );
  stop.detach();
  if (error !== undefined) {
    getOutcome(error);
    if (Object(error).code !== 'forgotten') return;
    assertInvariant(findCutOff(env) > 1, 'a rebuild has failed, although nothing was removed');
    return env.coverage.increment('rebuild overtaken');
  }
  const { firstSeq, expiredBefore, trims } = getJournalData(stateChecker.latest);
  for (const { name: stream, first, last } of streams) {
    if (!stream.startsWith(streamPrefix)) continue;
    const seqs = stateChecker.journal
      .filter(entry => entry.stream === stream && entry.seq >= first && entry.seq <= lastSeq)
      .map(({ seq }) => seq);
    const lacking = seqs.filter(seq => !table.seqs.includes(seq));
    const isGone =
      last < Math.max(firstSeq, expiredBefore) || isTrimmed(trims, { stream, seq: last });
    assertInvariant(
      lacking.length === 0 || (isGone && lacking.length === seqs.length),
      `a rebuild has resolved without the entries ${lacking} of ${stream}`,
    );
  }
  env.coverage.increment('rebuild completed');
}
