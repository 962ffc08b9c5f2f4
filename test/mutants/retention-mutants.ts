import { inFile, type Mutant, withFocus } from './mutant.ts';

const retentionMutant = (name: string, file: string, from: string, to: string): Mutant =>
  withFocus('retention')(`retention: ${name}`, inFile(file, from, to));

/** Mutants of trims of streams, and of the majority's clocks and limits. */
export const retentionMutants: readonly Mutant[] = [
  retentionMutant(
    'the fastest clock decides',
    'host/retention/majority.ts',
    'times.at(-quorum)',
    'times.at(-1)',
  ),
  retentionMutant(
    'the strictest limit decides',
    'host/retention/majority.ts',
    '[quorumSize(voters.length) - 1]',
    '[0]',
  ),
  retentionMutant(
    'a server drops by its own limit',
    'host/retention/journal-retention.ts',
    'keptSeq: getJournalState(state).expiredBefore',
    'keptSeq',
  ),
  retentionMutant(
    'a full disk drops by its own limit',
    'host/retention/journal-retention.ts',
    "loosen('maxAgeMs')",
    'limits.maxAgeMs',
  ),
  retentionMutant(
    'entries keep the time of a clock that is behind',
    'host/retention/entry-dates.ts',
    'offsetMs - minOffsetMs,',
    '',
  ),
  retentionMutant(
    'entries keep the time of a clock that is ahead',
    'host/retention/entry-dates.ts',
    ', maxOffsetMs - offsetMs',
    '',
  ),
  retentionMutant(
    'an entry from the future stops expiry',
    'host/retention/journal-limits.ts',
    'nowMs + timeToleranceMs',
    'Infinity',
  ),
  retentionMutant(
    'an entry from the past expires young ones',
    'host/retention/journal-limits.ts',
    'lastSeq: youngSeq - 1',
    'lastSeq',
  ),
  retentionMutant(
    'a stream is trimmed as a prefix',
    'machines/journal/floors.ts',
    'stream === undefined ? prefix :',
    'true ? (stream ?? prefix) :',
  ),
  retentionMutant(
    'a page hides that a stream was trimmed',
    'machines/journal/trims.ts',
    'Math.max(firstKept, findFloor(floors, { stream }))',
    'firstKept',
  ),
  retentionMutant(
    'a new stream revives the trimmed one of its name',
    'machines/journal/trims.ts',
    'Math.max(record.first, ',
    'Math.max(1, ',
  ),
  retentionMutant(
    'a quiet range excuses later entries',
    'machines/journal/retention-state.ts',
    'firstKept <= range.before',
    'true',
  ),
  retentionMutant(
    'a quiet range excuses earlier readers',
    'machines/journal/retention-state.ts',
    'range.from <= from',
    'true',
  ),
  retentionMutant(
    'a read serves trimmed entries',
    'host/journal/journal-reader.ts',
    'hideTrimmed(journal, batches)',
    'batches',
  ),
  retentionMutant(
    'a filtered read serves trimmed entries',
    'host/journal/journal-selection.ts',
    'withoutTrimmed(journal, batch)',
    'batch',
  ),
  retentionMutant(
    'a purge does not wait for a backup',
    'host/retention/stream-purger.ts',
    '!haveReadersEnded()',
    'false',
  ),
  retentionMutant(
    'a compaction does not wait for a backup',
    'host/journal/compactor.ts',
    'isUnread() ?',
    'true ?',
  ),
  retentionMutant(
    'a purge leaves entries in the log',
    'host/retention/stream-purger.ts',
    'await purgeLog();',
    ';',
  ),
  retentionMutant(
    'a purge skips the trims that it missed',
    'host/retention/stream-purger.ts',
    "return [{ prefix: '', firstSeq: 1, lastSeq: journal.lastSeq }];",
    'continue;',
  ),
  retentionMutant(
    'a purge ignores corrupt files',
    'host/retention/stream-purger.ts',
    'selectWithin(selections, range).length > 0',
    'false',
  ),
];
