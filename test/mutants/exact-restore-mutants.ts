import { inFile, type Mutant, mutant, withFocus } from './mutant.ts';

/** The checks of ranges use sockets, like those of the gateway. */
const rangeMutant = withFocus('gateway');

/** Mutants of the rules by which a restore is exact or refuses, and a reported backup is readable. */
export const exactRestoreMutants: readonly Mutant[] = [
  mutant(
    'exact restore: a base names no state',
    inFile(
      'backup/write/store-base.ts',
      'this.#numbers.stateIndex ||= stateIndex;',
      'this.#numbers.stateIndex = 0;',
    ),
  ),
  mutant(
    'exact restore: a base names a state below its feature level',
    inFile(
      'backup/write/store-base.ts',
      'stateHeader.level >= featureLevels.journalObjectStates',
      'stateHeader.level > 0',
    ),
  ),
  mutant(
    'exact restore: a point uses the objects of later states',
    inFile('backup/target/catalog.ts', 'stateIndex <= index', 'stateIndex >= 0'),
  ),
  mutant(
    'exact restore: a base relies on the objects of later states',
    inFile(
      'backup/write/compare-journal.ts',
      'header.position.index < this.#lastStateIndex',
      'false',
    ),
  ),
  mutant(
    'exact restore: a restore does not check unnamed holes',
    inFile(
      'backup/restore/stored-journal.ts',
      'object?.stateIndex === 0',
      'object?.stateIndex === -1',
    ),
  ),
  mutant(
    'exact restore: a verification does not check unnamed holes',
    inFile('backup/restore/verify.ts', 'intact.withStateIndexes(stateIndexes)', 'intact'),
  ),
  mutant(
    'exact restore: entries that the point hides count as lost',
    inFile(
      'backup/restore/stored-journal.ts',
      'baseJournal, this.#point, this.span',
      'baseJournal, this.#input.baseJournal, this.span',
    ),
  ),
  mutant(
    'exact restore: the holes of a later state do not count as lost',
    inFile('backup/restore/stored-journal.ts', '!isHole(batch) && ', ''),
  ),
  mutant(
    'exact restore: a purge names no state',
    inFile('backup/maintenance/purge.ts', 'namesState ? this.#base.index : 0', '0'),
  ),
  mutant(
    'exact restore: a purge names a state below its feature level',
    inFile(
      'backup/maintenance/purge.ts',
      'hidden.level >= featureLevels.journalObjectStates',
      'hidden.level > 0',
    ),
  ),
  mutant(
    'exact restore: a purge names a state for unnamed holes',
    inFile('backup/maintenance/purge.ts', '!hasUnnamedHoles(content)', 'true'),
  ),
  mutant(
    'exact restore: a merge names a state for unnamed holes',
    inFile('backup/maintenance/journal-merger.ts', '[left, right].some(hasUnnamedHoles)', 'false'),
  ),
  mutant(
    'exact restore: a purge keeps the old key',
    inFile('backup/maintenance/purge.ts', 'content.stateIndex !== object.stateIndex', 'false'),
  ),
  mutant(
    'exact restore: a purge prefers the object of a later state',
    inFile('backup/maintenance/purge.ts', 'stateIndex <= this.#base.index', 'stateIndex >= 0'),
  ),
  mutant(
    'exact restore: a replacement is backdated past a trim',
    inFile(
      'backup/maintenance/backdate.ts',
      'await newest?.selectUnchanged(earlier, needed)',
      'needed',
    ),
  ),
  mutant(
    'exact restore: one listing proves a loss',
    inFile('backup/target/catalog.ts', 'listingCount === listingsMax', 'true'),
  ),
  mutant(
    "exact restore: a restore begins where its base's server did",
    inFile(
      'backup/restore/stored-journal.ts',
      'Math.min(base.firstSeq, expiredBefore)',
      'base.firstSeq',
    ),
  ),
  mutant(
    'exact restore: a restore returns expired entries',
    inFile('backup/restore/stored-journal.ts', 'Math.min(base.firstSeq, expiredBefore)', '1'),
  ),
  rangeMutant(
    'exact restore: a server fills a gap with the holes of a later trim',
    inFile('server/rpc/backup-journal.ts', 'if (trimMark && ', 'if (false && '),
  ),
  rangeMutant(
    'exact restore: a range request has no trim mark',
    inFile('client/cluster/backup-stream.ts', 'trimMark: reply.header.trimMark', "trimMark: ''"),
  ),
  mutant(
    'exact restore: two runs share a temporary file',
    inFile('storage/snapshot/backup-file.ts', 'createPartialPath(path)', "path + '.part'"),
  ),
  mutant(
    'exact restore: a listed archived object is reused',
    inFile('backup/write/target-writer.ts', 'this.#inspector.noteArchived(catalog);', ''),
  ),
  mutant(
    'exact restore: a base replaces only the archived objects of its share',
    inFile(
      'backup/target/inspector.ts',
      'await this.findsDamage(reused.slice(share.length));',
      'void 0;',
    ),
  ),
  mutant(
    'exact restore: an archived object counts as damaged',
    inFile('backup/target/inspector.ts', 'error instanceof ArchivedObjectError', 'false'),
  ),
  mutant(
    'exact restore: a base reuses the holes of a discarded trim',
    inFile('backup/write/compare-journal.ts', '!this.#task.isLogShared && ', 'false && '),
  ),
  mutant(
    'exact restore: a base reuses the holes of a discarded, interrupted base',
    inFile('backup/write/compare-journal.ts', 'return isFilled;', 'return false;'),
  ),
  mutant(
    'exact restore: an entry that cannot be compared counts as equal',
    inFile('backup/write/compare-journal.ts', 'fromSeq > this.#lastSeq', 'true'),
  ),
  mutant(
    'exact restore: a base uses the objects that a break has superseded',
    inFile('backup/target/catalog.ts', ' && baseIndex <= last', ''),
  ),
  mutant(
    'exact restore: the objects after a break name no state',
    inFile(
      'backup/write/store-base.ts',
      'Math.max(this.#numbers.stateIndex, breakIndex)',
      'this.#numbers.stateIndex',
    ),
  ),
  mutant(
    'exact restore: a verification passes a concealed rollback',
    inFile('backup/restore/concealed-rollback.ts', 'rows.length > 0', 'false'),
  ),
];
