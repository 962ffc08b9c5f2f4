import { inFile, type Mutant, mutant } from './mutant.ts';

const archive = 'storage/archive/journal-archive.ts';
const reader = 'host/core/journal-reader.ts';

/** Mutants of journal reads, the journal archive and backup files. */
export const backupMutants: readonly Mutant[] = [
  mutant(
    'reading compacted journal entries returns the content of later entries',
    inFile(reader, 'if (location.index < log.firstIndex) {', 'if (!log) {'),
    inFile(
      reader,
      'readLogEntries(sources, location.index, throughIndex)',
      'readLogEntries(sources, Math.max(location.index, log.firstIndex), throughIndex)',
    ),
    inFile(
      reader,
      'if (location?.index !== entry.index) continue;',
      'if (location !== undefined) location = { ...location, index: entry.index };',
    ),
  ),
  mutant(
    'a journal read skips a missing archive file',
    inFile(reader, 'requireContiguous(batch, nextSeq, { from, throughSeq });', ''),
    inFile(archive, ' || file.firstSeq > seq', ''),
  ),
  mutant(
    'lost archive files are treated as deleted by retention',
    inFile(
      archive,
      'return this.#manifest.lastSeq === 0 ? undefined : this.#manifest.firstSeq;',
      'return this.#files[0]?.firstSeq;',
    ),
  ),
  mutant(
    'trailing data after the end of a backup is ignored',
    inFile('storage/snapshot/backup-file.ts', 'if (await reader.isAtEnd()) return;', 'return;'),
  ),
  mutant(
    'continuous backup: pruning deletes the base before the cutoff',
    inFile('cli/backup/continuous/catalog.ts', 'firstNewer - 1', 'firstNewer'),
  ),
  mutant(
    'continuous backup: pruning deletes a partly trimmed journal object',
    inFile(
      'cli/backup/continuous/catalog.ts',
      'object.last < firstKeptSeq',
      'object.first <= firstKeptSeq',
    ),
  ),
  mutant(
    'continuous backup: a restore skips a missing segment',
    inFile('cli/backup/continuous/catalog.ts', 'interval.first > next || ', ''),
  ),
  mutant(
    'continuous backup: a forked log is continued',
    inFile(
      'cli/backup/continuous/log-buffer.ts',
      'previousTerm !== this.end.term',
      'previousTerm === undefined',
    ),
  ),
  mutant(
    'continuous backup: the log before a new base is skipped',
    inFile(
      'cli/backup/continuous/target-writer.ts',
      '(await this.#continueBeforeBase(ranges)) ?? buffer',
      'buffer',
    ),
  ),
  mutant(
    'continuous backup: its own reports cause uploads',
    inFile(
      'cli/backup/continuous/log-buffer.ts',
      '!this.#entries.every(isBookkeeping)',
      'this.#entries.length > 0',
    ),
  ),
  mutant(
    'continuous backup: a wrong state hash is accepted',
    inFile('cli/backup/continuous/replay.ts', 'actual !== expected', 'actual === ""'),
  ),
  mutant(
    'continuous backup: overlapping segments are applied twice',
    inFile('cli/backup/continuous/replay.ts', 'if (entry.index < nextIndex) continue;', ''),
  ),
  mutant(
    'continuous backup: the age is reset while uploads fail',
    inFile(
      'cli/backup/continuous/follow.ts',
      'performance.now() - this.#storedAtMs > recordMs',
      'this.#storedAtMs < 0',
    ),
  ),
  mutant(
    'continuous backup: the log reveals invitations',
    inFile('machines/runtime/access/blank-invitations.ts', 'return copy;', 'return payload;'),
  ),
];
