import { inFile, type Mutant, mutant, withFocus } from './mutant.ts';

const storageMutant = withFocus('storage');
const retentionMutant = withFocus('retention');
const archive = 'storage/archive/journal-archive.ts';
const deletions = 'host/journal/deletions.ts';
const journalStart = 'host/journal/journal-start.ts';

/** Each lets an entry disappear although no committed state hides it, or keeps one that must go. */
export const deletionMutants: readonly Mutant[] = [
  storageMutant(
    'deletion: a full disk applies its own limits',
    inFile(
      'host/retention/journal-retention.ts',
      'return getCommittedFloor(',
      'if (this.#options.isDiskFull()) return { before: Infinity, isCommitted: false };\nreturn getCommittedFloor(',
    ),
  ),
  storageMutant(
    'deletion: a start deletes the files beyond an older manifest',
    inFile(
      'storage/archive/archive-manifest.ts',
      'const firstSeq = storedManifest?.firstSeq',
      'const firstSeq = newestFile?.firstSeq > storedManifest?.lastSeq + 1 ? newestFile.firstSeq : storedManifest?.firstSeq',
    ),
    inFile(
      archive,
      'Math.min(this.#manifest.firstSeq, this.#deletableBefore)',
      'this.#manifest.firstSeq',
    ),
  ),
  retentionMutant(
    'deletion: a transfer deletes the files before any gap',
    inFile(deletions, 'Math.max(firstSeq, expiredBefore, peerFloor)', 'Infinity'),
  ),
  retentionMutant(
    'deletion: a source passes its own start on as committed',
    inFile(
      'host/journal/journal-transfer.ts',
      'floor: findCommittedStart(sources)',
      'floor: fromSeq',
    ),
  ),
  retentionMutant(
    'deletion: the start of the local archive counts as retention',
    inFile(
      'host/journal/journal-reader.ts',
      'Math.min(firstSeq, findCommittedStart(sources))',
      'firstSeq',
    ),
  ),
  retentionMutant(
    'deletion: an empty state reports the start of a download',
    inFile('host/journal/journal-selection.ts', 'isInitialState(sources.state) ?', 'false ?'),
  ),
  retentionMutant(
    'deletion: a gap that no peer fills at once counts as expired',
    inFile(
      'host/journal/journal-repair.ts',
      'limitFloor(getCommittedFloor(sources), gap.lastSeq + 1)',
      '{ before: gap.lastSeq + 1, isCommitted: true }',
    ),
  ),
  retentionMutant(
    'deletion: the leader commits its own start',
    inFile(journalStart, 'Math.min(ownSeq, this.#findLowestPeer()?.seq ?? ownSeq)', 'ownSeq'),
    inFile(journalStart, '!this.#isUndecided || ', ''),
  ),
  retentionMutant(
    'deletion: the leader commits a start before all voters have reported theirs',
    inFile(journalStart, ' || !this.#mayDecide()', ''),
  ),
  retentionMutant(
    'deletion: the leader commits a start without waiting for the non-voters',
    inFile(
      journalStart,
      '({ id }) => reported.has(id)',
      '({ id, isVoter }) => !isVoter || reported.has(id)',
    ),
  ),
  retentionMutant(
    'deletion: the leader commits a start during a hold',
    inFile(journalStart, 'view.membersBelow(undecidedLevelMax + 1).length > 0', 'false'),
  ),
  retentionMutant(
    'deletion: the leader expires a damaged start after the upgrade',
    inFile(journalStart, 'if (hasCommittedStart(sources.state)) return false;', ''),
  ),
  retentionMutant(
    'deletion: a recovery of old data leaves its dropped start missing',
    inFile('host/journal/later-trims.ts', 'recordOldStart(state, firstRetainedSeq(sources));', ''),
  ),
  retentionMutant(
    'deletion: the leader never commits the start that all voters share',
    inFile(journalStart, 'if (isCurrentLeader(this.#context)) void', 'if (false) void'),
  ),
  storageMutant(
    'deletion: a recovered archive is ahead of its state',
    inFile(
      'host/journal/scan-journal.ts',
      '  yield* scanJournal(sources, snapshotLastSeq);',
      '  return yield* scanJournal(sources, Math.max(getJournal(sources.state).lastSeq, sources.archive.lastSeq));',
    ),
    inFile('host/journal/journal-transfer.ts', 'archive.lastSeq !== lastSeq', 'false'),
  ),
  retentionMutant(
    'deletion: a purge searches only below the floors of the present groups',
    inFile(
      'host/retention/journal-purger.ts',
      'hasGroups ? [wholeJournal]',
      'hasGroups ? [...trims, { firstSeq: 1, lastSeq: Math.max(...journal.groupFloors.map(({ before }) => before)) - 1 }]',
    ),
  ),
  storageMutant(
    'deletion: an erasure spares the expired entries of a server with looser limits',
    inFile('host/retention/journal-retention.ts', 'if (erases) sources', 'if (false) sources'),
  ),
  storageMutant(
    'deletion: the index takes the reserve of the disk',
    inFile('storage/archive/index/run-store.ts', 'requireFreeSpace(this', 'void (this'),
  ),
  retentionMutant(
    'deletion: a start keeps a corrupt file and deletes its restored copy',
    inFile(
      'storage/archive/archive-file-set.ts',
      'await this.verify(file);\n      if (this.#isReadable',
      ';\n      if (this.#isReadable',
    ),
  ),
  retentionMutant(
    'deletion: opening an archive deletes the files before the start in its manifest',
    inFile(
      archive,
      'store.archiveFloor?.committedBefore ?? 1',
      'store.archiveFloor?.firstSeq ?? 1',
    ),
  ),
  retentionMutant(
    'deletion: a repair puts later holes before a running backup',
    inFile('host/journal/journal-repair.ts', 'if (isHole(batch) &&', 'if (false &&'),
  ),
  retentionMutant(
    'deletion: a restart forgets the floor that allowed a deletion',
    inFile(archive, 'firstSeq, lastSeq, committedBefore }', 'firstSeq, lastSeq }'),
  ),
  retentionMutant(
    'deletion: a recovery takes the entries of its log from the archive',
    inFile(
      'host/journal/scan-journal.ts',
      '  yield* scanJournal(sources, snapshotLastSeq);',
      '  return yield* scanJournal(sources, getJournal(sources.state).lastSeq);',
    ),
  ),
  retentionMutant(
    'deletion: the daily purge leaves the entries of groups in the log',
    inFile(
      'host/retention/journal-purger.ts',
      'if (includesGroups && (await',
      'if (false && (await',
    ),
  ),
  mutant(
    'deletion: a follower without room for its backlog stands in for a full one',
    inFile('consensus/gossip/disk-room.ts', 'durable.index >= replica.commit.index', 'true'),
  ),
  retentionMutant(
    'deletion: the leader does not count the log of a full disk',
    inFile('host/retention/expiry-proposer.ts', 'isUrgent ? await', 'false ? await'),
  ),
];
