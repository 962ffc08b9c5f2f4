import { inFile, type Mutant, withFocus } from './mutant.ts';

const lossMutant = (name: string, ...edit: Parameters<typeof inFile>): Mutant =>
  withFocus('losses')(`losses: ${name}`, inFile(...edit));

export const lossMutants: readonly Mutant[] = [
  lossMutant(
    'a deleted stream leaves no mark',
    'machines/journal/streams.ts',
    'removalCount > 0 ? removed : []',
    'removed.slice(0, 0)',
  ),
  lossMutant(
    'a merged mark forgets the latest entry',
    'machines/journal/deletion-marks.ts',
    'last: Math.max(',
    'last: Math.min(',
  ),
  lossMutant(
    'a mark keeps an erased name',
    'machines/journal/deletion-marks.ts',
    '{ ...mark, key }',
    'mark',
  ),
  lossMutant(
    'an erased mark stops its neighbours',
    'machines/journal/erased-marks.ts',
    'digest !== (mark.digests[at] ?? digest)',
    'digest < at - 8',
  ),
  lossMutant(
    'a second erasure misplaces the digests',
    'machines/journal/erased-marks.ts',
    '[...listDigests(mark.key, key), ...mark.digests]',
    '[...mark.digests, ...listDigests(mark.key, key)]',
  ),
  lossMutant(
    'a stream that began after an erasure hides it',
    'machines/journal/erased-marks.ts',
    'mark.erasedAt + 1',
    'Infinity',
  ),
  lossMutant(
    'the oldest erased marks vanish',
    'machines/journal/erased-marks.ts',
    '.slice(0, -marksMax)',
    '.slice(0, 0)',
  ),
  lossMutant(
    'an erasure empties the names of listed trims that stand in for marks',
    'machines/journal/trims.ts',
    'advanceRemovals(journal, 0)',
    'journal',
  ),
  lossMutant(
    'asOf covers later removals',
    'machines/journal/losses.ts',
    'removal > (asOf ?? 0)',
    'asOf === undefined',
  ),
  lossMutant(
    'a prefix passes a deleted stream within it',
    'machines/journal/losses.ts',
    '?? []).filter(isNew)',
    '?? []).slice(0, 0)',
  ),
  lossMutant(
    'a prefix passes the floor of a stream within it',
    'machines/journal/losses.ts',
    'yield { key, last: before - 1 };\n}\n\n/** Like',
    'continue;\n}\n\n/** Like',
  ),
  lossMutant(
    'a page is truncated only by the streams that it shows',
    'machines/journal/losses.ts',
    'listShortened(journal, { prefix, from }, firstKept)',
    '[] as RemovedScope[]',
  ),
  lossMutant(
    'a page passes the start that a rule has taken from a stream',
    'machines/journal/losses.ts',
    'listExpired(journal, { prefix, from })',
    '[] as RemovedScope[]',
  ),
  lossMutant(
    'since passes the removed entries before its first match',
    'host/journal/lost-starts.ts',
    'isDescending: true })) ?? 0) + 1',
    'isDescending: true })) ?? first) + 1',
  ),
  lossMutant(
    'until passes the removed entries after its last match',
    'host/journal/lost-starts.ts',
    '((await find({ sinceMs: untilMs, firstSeq: last + 1 })) ?? endSeq + 1) - 1',
    'last',
  ),
  lossMutant(
    'since passes the removed entries before a clock step',
    'host/journal/lost-starts.ts',
    'step?.first ?? Infinity',
    'Infinity',
  ),
  lossMutant(
    'until passes the removed entries after a clock step',
    'host/journal/lost-starts.ts',
    'step?.last ?? 0',
    '0',
  ),
  lossMutant(
    'a merged clock step forgets its latest time',
    'machines/journal/clock-steps.ts',
    'fromMs: Math.max(',
    'fromMs: Math.min(',
  ),
  lossMutant(
    'a merged clock step forgets its earliest time',
    'machines/journal/clock-steps.ts',
    'toMs: Math.min(',
    'toMs: Math.max(',
  ),
  lossMutant(
    'a tail with after outlives its stream',
    'machines/journal/losses.ts',
    'if (deletion !== undefined)',
    'if (false)',
  ),
  lossMutant(
    'a shared stream reports no removal',
    'host/journal/journal-watch.ts',
    'isReported ? listNewRemovals(journal, reader) : []',
    'listNewRemovals(journal, reader).slice(0, 0)',
  ),
  lossMutant(
    'a shared tail with after ignores a deletion',
    'client/watch/watch-feed.ts',
    'reader?.beganAfter !== undefined || ',
    '',
  ),
  lossMutant(
    'a scan without a filter passes a lost start',
    'host/journal/lost-starts.ts',
    'if (firstKept === 1 &&',
    'if ((request.stream ?? request.prefix) === undefined || firstKept === 1 &&',
  ),
];
