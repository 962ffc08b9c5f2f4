import { inFile, type Mutant, mutant, withFocus } from './mutant.ts';

const archive = 'storage/archive/journal-archive.ts';
const reader = 'host/journal/journal-reader.ts';

/** Mutants of journal reads, the journal archive and backup files. */
export const backupMutants: readonly Mutant[] = [
  withFocus('gateway')(
    'a restore from text evaluates the logged comparisons again',
    inFile(
      'cli/backup/parse-text-log.ts',
      'isBranchRecorded ? branch : transaction',
      'transaction',
    ),
  ),
  mutant(
    'reading compacted journal entries returns the content of later entries',
    inFile(reader, 'if (location.index < log.firstIndex) {', 'if (!log) {'),
    inFile(
      reader,
      'readLogEntries(sources, location.index, throughIndex, buffer)',
      'readLogEntries(sources, Math.max(location.index, log.firstIndex), throughIndex, buffer)',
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
    inFile('storage/archive/archive-file.ts', ' || file.firstSeq > seq', ''),
  ),
  mutant(
    'lost archive files are treated as deleted by retention',
    inFile(
      archive,
      'return this.#manifest.lastSeq === 0 ? undefined : this.#manifest.firstSeq;',
      'return this.files[0]?.firstSeq;',
    ),
  ),
  mutant(
    'trailing data after the end of a backup is ignored',
    inFile('storage/snapshot/backup-file.ts', 'if (await reader.isAtEnd()) return;', 'return;'),
  ),
  mutant(
    'continuous backup: pruning deletes the base before the cutoff',
    inFile('backup/maintenance/prune.ts', ' || logMs > cutoffMs', ''),
  ),
  mutant(
    'continuous backup: pruning deletes a partly trimmed journal object',
    inFile(
      'backup/target/catalog.ts',
      'object.last < firstKeptSeq',
      'object.first <= firstKeptSeq',
    ),
  ),
  mutant(
    'continuous backup: a restore skips a missing segment',
    inFile('backup/target/catalog.ts', 'interval.first > next || ', ''),
  ),
  mutant(
    'continuous backup: a forked log is continued',
    inFile(
      'backup/write/log-buffer.ts',
      'previousTerm !== this.end.term',
      'previousTerm === undefined',
    ),
  ),
  mutant(
    'continuous backup: the log before a new base is skipped',
    inFile('backup/write/target-writer.ts', '(await continueRange(previous)) ?? buffer', 'buffer'),
  ),
  mutant(
    'continuous backup: the log before a repair is skipped',
    inFile('backup/write/target-writer.ts', '.allowJournalLoss()', ''),
  ),
  mutant(
    'continuous backup: its own reports cause uploads',
    inFile(
      'backup/write/log-buffer.ts',
      '!this.#entries.every(isBookkeeping)',
      'this.#entries.length > 0',
    ),
  ),
  mutant(
    'continuous backup: a wrong state hash is accepted',
    inFile('backup/restore/replay.ts', 'actual !== expected', 'actual === ""'),
  ),
  mutant(
    'continuous backup: overlapping segments are applied twice',
    inFile(
      'backup/restore/read-entries.ts',
      'entry.index === nextIndex &&',
      'entry.index > base.index &&',
    ),
  ),
  mutant(
    'continuous backup: the age is reset while uploads fail',
    inFile(
      'backup/write/follow.ts',
      'performance.now() - this.#storedAtMs > recordMs',
      'this.#storedAtMs < 0',
    ),
  ),
  mutant(
    'continuous backup: it keeps running although it stores nothing',
    inFile('backup/write/retry-limit.ts', 'maxAgeMs > 0', 'maxAgeMs < 0'),
  ),
  mutant(
    'continuous backup: the log reveals invitations',
    inFile('machines/runtime/access/blank-invitations.ts', 'return copy;', 'return payload;'),
  ),
  mutant(
    'continuous backup: a time after a wrong clock selects the step',
    inFile('backup/restore/find-time.ts', "kind !== 'skipped'", "kind === 'skipped'"),
  ),
  mutant(
    'continuous backup: a repeated time selects its first point',
    inFile('backup/restore/find-time.ts', 'crossings.length === 1 ? crossings : []', 'crossings'),
  ),
  mutant(
    'continuous backup: a wrong clock stands in for a time that is not stored',
    inFile('backup/restore/find-time.ts', ' && !this.#isDisturbed', ''),
  ),
  mutant(
    'continuous backup: a step back is hidden within a segment',
    inFile('backup/write/log-buffer.ts', 'entry.wallMs < lastMs', 'entry.wallMs < 0'),
  ),
  mutant(
    'continuous backup: pruning measures ages on the wall clock',
    inFile('backup/maintenance/prune.ts', 'clock.nowMs;', 'clock.wallMs;'),
  ),
  mutant(
    'continuous backup: pruning relies on a damaged base',
    inFile(
      'backup/target/inspector.ts',
      'objects.some(({ key }) => this.damagedKeys.has(key))',
      'false',
    ),
  ),
  mutant(
    'continuous backup: every base checks the same journal objects',
    inFile('backup/target/inspector.ts', 'share.at(-1)?.first ?? 0', '0'),
  ),
  mutant(
    'continuous backup: a damaged journal object is reused',
    inFile('backup/write/store-base.ts', 'task.catalog.without(task.unusableKeys)', 'task.catalog'),
  ),
  mutant(
    'continuous backup: equal terms prove equal entries',
    inFile(
      'backup/write/history-guard.ts',
      'isSameEntry(stored, entry)',
      'stored.term === entry.term',
    ),
  ),
  mutant(
    'continuous backup: the journal of another history is reused',
    inFile('backup/write/compare-journal.ts', 'digest !== entry.digest', 'false'),
  ),
  mutant(
    'continuous backup: the journal of an interrupted base is trusted',
    inFile(
      'backup/write/compare-journal.ts',
      'subject = isCovered',
      'subject = isCovered || this.#task.isLogShared',
    ),
  ),
  mutant(
    'continuous backup: a compacted log is continued without a comparison',
    inFile('backup/write/compare-states.ts', 'hash === cluster.hash', 'true'),
  ),
  mutant(
    'continuous backup: a refusal is forgotten',
    inFile('backup/write/history-guard.ts', 'fork !== undefined && ', 'false && '),
  ),
  mutant(
    'continuous backup: the log is not compared after an outage',
    inFile('backup/write/follow.ts', '!wasSilent ||', 'true ||'),
  ),
  mutant(
    'continuous backup: overlapping segments may differ',
    inFile('backup/restore/read-entries.ts', '!agrees(entry)', 'false'),
  ),
  mutant(
    'continuous backup: journal entries are left out without the flag',
    inFile('backup/restore/read-point.ts', ' && allowsJournalLoss', ''),
  ),
  mutant(
    'continuous backup: a listing may end early',
    inFile('backup/stores/s3-response.ts', 'XMLValidator.validate(text) === true', 'true'),
  ),
  mutant(
    'continuous backup: a purge uses the newest base',
    inFile(
      'backup/maintenance/purge.ts',
      'const [base] = catalog.listedBases;',
      'const base = catalog.listedBases.at(-1);',
    ),
  ),
  mutant(
    'continuous backup: a purge uses a base within the kept period',
    inFile('backup/maintenance/prune.ts', ' && logMs <= presentMs - task.keepMs', ''),
  ),
  mutant(
    'continuous backup: a base from before a purge is restored',
    inFile('backup/target/catalog.ts', 'index >= purgedIndex', 'index >= 0'),
  ),
  mutant(
    'continuous backup: a restore outlasts the purge of its point',
    inFile('backup/restore/replay.ts', '    await readObject(store, base);', ''),
  ),
  mutant(
    'continuous backup: a purge trusts a base that a rollback has discarded',
    inFile('backup/maintenance/purge.ts', '!(await this.#isStillHidden(hidden, batches))', 'false'),
  ),
  mutant(
    'continuous backup: a purge trusts a state that lacks a part',
    inFile('backup/maintenance/hidden-entries.ts', 'parts.length !== state.parts', 'false'),
  ),
  mutant(
    'continuous backup: a purge trusts an object that has changed',
    inFile(
      'backup/maintenance/purge.ts',
      '[first, last, sizeBytes].join()',
      '[first, last].join()',
    ),
  ),
  mutant(
    'continuous backup: a purge misses newly hidden entries without a stream',
    inFile(
      'backup/maintenance/hidden-entries.ts',
      'compare(undefined, { first: 1, last: lastSeq });',
      '',
    ),
  ),
  mutant(
    'continuous backup: a purge misses newly hidden streams',
    inFile('backup/maintenance/hidden-entries.ts', 'compare(stream.name, stream);', ''),
  ),
  mutant(
    'continuous backup: merged objects are deleted by the purge that merges them',
    inFile(
      'backup/maintenance/purge.ts',
      'recorded.length === objects.length) return;',
      'recorded.length === objects.length) return void (await this.#removeCovered(objects, new Set(recorded)));',
    ),
  ),
  mutant(
    'continuous backup: merged objects are deleted although their replacement is damaged',
    inFile(
      'backup/maintenance/purge.ts',
      '(await readContent(this.#task.inspector, cover)) === undefined',
      'false',
    ),
  ),
  mutant(
    'continuous backup: objects are merged across a gap',
    inFile('backup/maintenance/journal-merger.ts', 'left.last + 1 !== right.first || ', ''),
  ),
  mutant(
    'continuous backup: a base replaces a merged object by the holes of the cluster',
    inFile('backup/write/target-writer.ts', 'this.#inspector.damagedKeys.size > 0', 'false'),
  ),
  mutant(
    'continuous backup: a purge leaves temporary files',
    inFile('backup/maintenance/purge.ts', 'await this.#removeTemporaryFiles();', ''),
  ),
];
