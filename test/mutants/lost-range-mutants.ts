import { inFile, type Mutant, withFocus } from './mutant.ts';

const lostMutant = (name: string, ...edit: Parameters<typeof inFile>): Mutant =>
  withFocus('losses')(`lost ranges: ${name}`, inFile(...edit));

export const lostRangeMutants: readonly Mutant[] = [
  lostMutant(
    'a reader passes a lost range',
    'machines/journal/losses.ts',
    'return lost && toLoss(reader, lost);',
    'return undefined;',
  ),
  lostMutant(
    'a descending read passes a lost range',
    'host/journal/journal-queries.ts',
    '!request.isDescending || request.allowTruncated ||',
    'true ||',
  ),
  lostMutant(
    'a page is checked only at its position',
    'host/journal/journal-queries.ts',
    'page.next - 1 : undefined',
    'from : undefined',
  ),
  lostMutant(
    'a read without entries is checked only at its position',
    'host/journal/journal-queries.ts',
    'request.limit > 0 && page.next',
    'page.next',
  ),
  lostMutant(
    'a page with a lost range is not truncated',
    'host/journal/lost-starts.ts',
    'plan.journal.lostRanges.length === 0',
    'true',
  ),
  lostMutant(
    'a shared tail passes a lost range',
    'host/journal/journal-watch.ts',
    'reader.from >= keptFrom',
    'reader.from >= firstKept',
  ),
  lostMutant(
    'entries without a stream are not missed',
    'machines/journal/lost-ranges.ts',
    ' || (stream ?? prefix) === undefined',
    '',
  ),
  lostMutant(
    'lost entries stay visible',
    'host/journal/trimmed-entries.ts',
    'journal.lostRanges.length === 0',
    'true',
  ),
  lostMutant(
    'a purge keeps lost entries',
    'host/retention/tally.ts',
    'start - low + lostCount',
    'start - low',
  ),
  lostMutant(
    'a lost range is not listed as a trim',
    'machines/journal/declare-lost.ts',
    ', trims: listTrim(state, listed)',
    '',
  ),
  lostMutant(
    'a second loss replaces the first of a stream',
    'machines/journal/declare-lost.ts',
    'known?.first ?? last',
    'last',
  ),
  lostMutant(
    'entries are declared lost although a member has them',
    'requests/journal-lost.ts',
    'readable.length > 0',
    'false',
  ),
  lostMutant(
    'entries are declared lost although a member does not answer',
    'requests/journal-lost.ts',
    "if ('failure' in copy) return [",
    "if ('failure' in copy) return true ? [] : [",
  ),
  lostMutant(
    'missing entries count as readable',
    'host/journal/journal-inventory.ts',
    'subtractRanges(needed, listMissingEntries(sources))',
    'needed',
  ),
  lostMutant(
    'the last other copy leaves before a verification',
    'host/journal/last-copies.ts',
    'if (hasTwoCopies) return',
    'if (true) return',
  ),
  lostMutant(
    'all members leave although a download may lack entries',
    'host/journal/last-copies.ts',
    'ids.length < 2',
    'true',
  ),
  lostMutant(
    'a member that is down counts as having nothing',
    'host/journal/last-copies.ts',
    'readable ?? lacking',
    'readable ?? []',
  ),
  lostMutant(
    'concurrent removals count on each other',
    'server/journal/removal-guard.ts',
    'rivals.flatMap(rival => rival.leaving)',
    '[]',
  ),
  lostMutant(
    'a verdict outlives its configuration',
    'server/journal/removal-guard.ts',
    ' || check?.configId !== formatId(host.view().config)',
    '',
  ),
];
