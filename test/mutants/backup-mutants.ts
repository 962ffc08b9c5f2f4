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
];
