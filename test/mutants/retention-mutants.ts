import { inFile, type Mutant, withFocus } from './mutant.ts';

const retentionMutant = (name: string, file: string, from: string, to: string): Mutant =>
  withFocus('retention')(`retention: ${name}`, inFile(file, from, to));

const smallDiskMutants: readonly Mutant[] = [
  retentionMutant(
    'a full member ignores the trims of groups',
    'host/retention/journal-purger.ts',
    'this.hasGroupWork ? [wholeJournal] : trims',
    'trims',
  ),
  retentionMutant(
    'a full member never asks for a new snapshot',
    'host/space-reclaimer.ts',
    'host.now() < this.#nextSnapshotAtMs',
    'true',
  ),
  retentionMutant(
    'a follower pulls beyond its room',
    'consensus/replication/pull-room.ts',
    'if (ownFact.diskRoom === undefined) return true;',
    'return true;',
  ),
  retentionMutant(
    'a full follower uses its reserve although the others can commit',
    'consensus/replication/pull-room.ts',
    'if (canOthersCommit(replica, neededBytes, now)) return false;',
    '',
  ),
  retentionMutant(
    'a full follower takes a long backlog',
    'consensus/replication/pull-room.ts',
    'if (disk.overdraftBytes + bytes > disk.reserveBytes / 2) return false;',
    '',
  ),
  retentionMutant(
    'a full follower refuses a short backlog',
    'consensus/replication/pull-room.ts',
    'return tryOverdraft(replica, bytes);',
    'return false;',
  ),
  retentionMutant(
    'a peer names an uncommitted position to a full member',
    'consensus/view.ts',
    'index >= commit.index ? commit : positionAt(log, Math.max(index, log.base.index))',
    'positionAt(log, Math.min(index, log.lastIndex))',
  ),
  retentionMutant(
    'a full member does not learn that its log is committed',
    'host/space-reclaimer.ts',
    "host.dispatch({ type: 'commitLearned', position: trims.committed });",
    '',
  ),
  retentionMutant(
    'a full member without limits drops expired entries',
    'host/space-reclaimer.ts',
    'hasLimit ? getCommittedFloor',
    'true ? getCommittedFloor',
  ),
  retentionMutant(
    'a full member drops retained entries',
    'host/space-reclaimer.ts',
    'limitFloor(floor, lastSeq + 1)',
    '{ ...floor, before: lastSeq + 1 }',
  ),
  retentionMutant(
    'out of room: only a full disk counts',
    'host/retention/room-watch.ts',
    ' || durable.index < dueIndex',
    '',
  ),
  retentionMutant(
    'out of room: the size limit counts only the log',
    'host/retention/journal-limits.ts',
    "usage.findSizeLimit('', maxBytes)",
    'findLogSizeLimit(sources, maxBytes)',
  ),
  retentionMutant(
    'out of room: a peer sends the expired entries of its newest file',
    'host/retention/journal-retention.ts',
    '!isDiskFull() && !isAnyMemberOutOfRoom()',
    '!isDiskFull()',
  ),
  retentionMutant(
    'a download without room frees none',
    'host/core/snapshot-installer.ts',
    '!isRepair && store.wasOutOfSpace()',
    'false',
  ),
];

/** Mutants of trims of streams, and of the majority's clocks and limits. */
export const retentionMutants: readonly Mutant[] = [
  ...smallDiskMutants,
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
    'return getCommittedFloor(this.#options.sources)',
    'return { before: Infinity, isCommitted: false }',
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
    'the last entries of a leader keep the time of a clock that is behind',
    'host/retention/entry-dates.ts',
    'if (canAppend)',
    'if (false)',
  ),
  retentionMutant(
    'an advance date takes the index that a custom machine has read',
    'host/retention/entry-dates.ts',
    'if (canAppend)',
    'if (true)',
  ),
  retentionMutant(
    'a leader that has just started does not know the clocks of its voters',
    'host/time/skew-monitor.ts',
    "host.dispatch({ type: 'wallClock', wallMs: host.wallNow() });",
    '',
  ),
  retentionMutant(
    'an advance date begins after entries that await their date',
    'host/retention/entry-dates.ts',
    '[this.#firstUndatedSeq,',
    '[this.#lastSeq + 1,',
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
    'machines/journal/losses.ts',
    'findFloor(floors, { stream }), findGroupFloor(groupFloors, stream)',
    '1',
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
    'listVisibleParts(journal, batch)',
    '[batch]',
  ),
  retentionMutant(
    'a purge does not wait for a backup',
    'host/retention/journal-purger.ts',
    'this.#sources.timers, haveReadersEnded,',
    'this.#sources.timers, () => true,',
  ),
  retentionMutant(
    'a compaction does not wait for a backup',
    'host/journal/compactor.ts',
    'isUnread() ?',
    'true ?',
  ),
  retentionMutant(
    'a purge leaves entries in the log',
    'host/retention/journal-purger.ts',
    'await purgeLog();',
    ';',
  ),
  retentionMutant(
    'a purge skips the trims that it missed',
    'host/retention/trimmed-ranges.ts',
    'trims.length < countTrims(journal) - count',
    'false',
  ),
  retentionMutant(
    'a purge ignores corrupt files',
    'host/retention/journal-purger.ts',
    'overlapsAny(trims, range)',
    'false',
  ),
  retentionMutant(
    'the trim of a group hides the rules within it',
    'machines/journal/groups.ts',
    'findGroup(rules, prefix) === group',
    'prefix.startsWith(group)',
  ),
  retentionMutant(
    'the trim of a group forgets the streams of the rules within it',
    'machines/journal/group-trims.ts',
    '{ prefix: group }, range)',
    '{ prefix: group })',
  ),
  retentionMutant(
    'a decision outlives the rules by which it was made',
    'machines/journal/group-trims.ts',
    'ruleVersion !== state.ruleVersion || ',
    '',
  ),
  retentionMutant(
    'a size counts entries that are already hidden',
    'host/retention/journal-usage.ts',
    'if (ranges.length === 0) return;',
    'if (ranges.length >= 0) return;',
  ),
  retentionMutant(
    'the total limit takes from every group',
    'host/retention/group-limits.ts',
    'freeBytes -= sizeBytes;',
    'freeBytes /= 2;',
  ),
  retentionMutant(
    'the limits ignore the rules',
    'host/retention/expiry-proposer.ts',
    'usesGroups(state) ?',
    'false ?',
  ),
  retentionMutant(
    'a consumer loses entries without a record',
    'machines/journal/retention-state.ts',
    'first > last) return',
    'first >= last) return',
  ),
  retentionMutant(
    'a consumer moves back to hidden entries without a record',
    'machines/journal/consumers.ts',
    'if (next < consumer.next)',
    'if (false)',
  ),
  retentionMutant(
    'a read ahead survives the trim of a group',
    'host/journal/journal-epoch.ts',
    'murmur3(floors)[0]',
    '0',
  ),
];
