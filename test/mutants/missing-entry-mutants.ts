import { inFile, type Mutant, mutant, withFocus } from './mutant.ts';

const rangeMutant = withFocus('gateway');
const fill = 'backup/fill/fill-journal.ts';
const proof = 'backup/fill/prove-backup.ts';
const hidden = 'backup/maintenance/hidden-entries.ts';
const join = 'backup/restore/join-batches.ts';
const base = 'backup/write/store-base.ts';

/** Mutants of backups beside entries that no server has, and of the repair from a backup. */
export const missingEntryMutants: readonly Mutant[] = [
  rangeMutant(
    'missing entries: a backup file has a gap that its user has not allowed',
    inFile(
      'client/cluster/backup-stream.ts',
      'keepsGaps ? journal : refuseGaps(link, journal)',
      'journal',
    ),
  ),
  rangeMutant(
    'missing entries: a backup takes the failure of all servers for a gap',
    inFile(
      'client/cluster/backup-journal.ts',
      'let isLacking = lacking.size > 0;',
      'let isLacking = true;',
    ),
  ),
  rangeMutant(
    'missing entries: a backup takes a later trim for a gap',
    inFile('client/cluster/backup-journal.ts', 'failure?.code === status.ABORTED', 'false'),
  ),
  mutant(
    'missing entries: a journal object spans a gap',
    inFile(base, 'await this.#packer.flush();\n    for (const span', 'for (const span'),
  ),
  mutant(
    'missing entries: pruning deletes their last copy',
    inFile('backup/maintenance/prune.ts', 'if (mayLoseEntries(catalog, base)) continue;', ''),
  ),
  mutant(
    'missing entries: a damaged object is deleted without a replacement',
    inFile(
      'backup/write/target-writer.ts',
      'if (missing.some(span => overlaps(span, object))) continue;',
      '',
    ),
  ),
  mutant(
    'missing entries: the hole of a lost range serves a state that has not declared it',
    inFile(hidden, 'spans.push({ first: firstSeq, last: lastSeq });', 'void [firstSeq, lastSeq];'),
  ),
  mutant(
    'missing entries: a repair takes unproven entries',
    inFile(fill, 'if (last > provenSeq)', 'if (provenSeq < 0)'),
  ),
  mutant(
    'missing entries: a different entry proves a backup',
    inFile(proof, ' && digestEntry(batch, seq) === digest', ''),
  ),
  mutant(
    'missing entries: a batch with another ID proves a backup',
    inFile(hidden, 'isDeepStrictEqual(rows.get(row.batch.last), row)', 'rows.has(row.batch.last)'),
  ),
  mutant(
    'missing entries: a repair takes the hole of a trim that the cluster does not have',
    inFile(fill, 'isHole(batch) && hidesMore({ first, last })', 'false'),
  ),
  mutant(
    'missing entries: a repair takes placeholders for entries',
    inFile(fill, 'if (holdsPlaceholders(batch)) continue;', ''),
  ),
  mutant(
    'missing entries: a restore has holes in place of a lost object',
    inFile(join, 'yield holeSet.has(range)', 'yield holeSet.size >= 0'),
  ),
  mutant(
    'missing entries: a restore takes skipped numbers for a gap',
    inFile(join, 'journal.skipped.map(toSeqRange)', '[]'),
  ),
  mutant(
    'missing entries: a restore takes a declared loss for a gap',
    inFile(join, 'subtractRanges(used, journal.lostRanges)', 'used'),
  ),
  mutant(
    'missing entries: a restore from an old level lets the oldest ones expire',
    inFile('backup/restore/replay.ts', 'unread.gaps[0]?.firstSeq === firstSeq', 'false'),
  ),
  mutant(
    'missing entries: a target keeps those that were declared lost',
    inFile(
      hidden,
      'return withoutLost(this.#journal, { firstSeq, lastSeq });',
      'return firstSeq > lastSeq ? [] : [{ firstSeq, lastSeq }];',
    ),
  ),
  mutant(
    'missing entries: a purge compares only the number of entries that two bases hide',
    inFile(
      'backup/maintenance/purge.ts',
      'subtractRanges(newest.listShown(batch), hidden.listShown(batch)).length === 0',
      'newest.count(batch) >= hidden.count(batch)',
    ),
  ),
  mutant(
    'missing entries: a trim past a lost range counts as a rollback',
    inFile(hidden, 'lastSeq: earlier.firstSeq - 1', 'lastSeq: 0'),
  ),
  mutant(
    'missing entries: the hole of a declared loss makes an old object unusable',
    inFile('host/journal/stream-ends.ts', ' && !isLost(seq)', ''),
  ),
];
