import { inFile, type Mutant, mutant } from './mutant.ts';

const commit = 'consensus/replication/commit.ts';
const election = 'consensus/election/election.ts';
const appending = 'consensus/replication/append.ts';
const pulling = 'consensus/replication/pull-entries.ts';

/** Mutants of the basic rules of elections, replication and persistence. */
export const coreMutants: readonly Mutant[] = [
  mutant(
    'a leader ignores higher terms and counts acks sent in them',
    inFile(commit, 'fact.term === replica.term && fact.durable.term', 'fact.durable.term'),
    inFile(
      'consensus/gossip/envelope.ts',
      "if (senderTrust === 'member') observeTerm",
      "if (senderTrust === 'member' && replica.role !== 'leader') observeTerm",
    ),
    inFile(
      'consensus/gossip/envelope.ts',
      '  observeTerm(replica, step, fact.term);\n',
      "  if (replica.role !== 'leader') observeTerm(replica, step, fact.term);\n",
    ),
  ),
  mutant(
    'a follower commits an entry that it and the leader hold durably',
    inFile(
      'consensus/step.ts',
      '    adoptCommit(replica, context, replica.pendingCommit);\n',
      `    adoptCommit(replica, context, replica.pendingCommit);
    const held = replica.facts.get(replica.leader)?.fact.durable;
    if (replica.peers.size === 2 && held?.term === replica.term && held.index <= replica.durableIndex)
      adoptCommit(replica, context, held);
`,
    ),
  ),
  mutant(
    'an ack counts by index regardless of the term of the entry',
    inFile(commit, ' && fact.durable.term === replica.term;', ';'),
  ),
  mutant(
    'entries of older terms are committed by counting (Raft figure 8)',
    inFile(
      commit,
      'return isOwnTerm ? replica.durableIndex : 0;',
      'return isOwnTerm ? replica.durableIndex : replica.durableIndex;',
    ),
    inFile(commit, ' && fact.durable.term === replica.term;', ';'),
    inFile(commit, 'termAt(replica.log, index) === replica.term,\n', 'true,\n'),
  ),
  mutant(
    'a commit position is adopted without checking its term',
    inFile(
      commit,
      'if (hasPosition(log, peerCommit)) setCommit(replica, step, peerCommit);',
      'if (peerCommit) setCommit(replica, step, positionAt(log, peerCommit.index));',
    ),
  ),
  mutant(
    'a commit position beyond the local log commits the entire log',
    inFile(commit, 'lastLogPosition.term === peerCommit.term && ', ''),
  ),
  mutant(
    'the leader counts its own entries before they are durable',
    inFile(
      commit,
      'return isOwnTerm ? replica.durableIndex : 0;',
      'return isOwnTerm ? replica.log.lastIndex : 0;',
    ),
  ),
  mutant(
    'entries are applied before they are durable',
    inFile(
      'consensus/replication/apply.ts',
      'Math.min(commit.index, durableIndex)',
      'commit.index',
    ),
  ),
  mutant(
    'a server gossips unsynced entries as durable',
    inFile(
      'consensus/gossip/gossip.ts',
      'noPosition : positionAt(log, replica.durableIndex)',
      'noPosition : lastPosition(log)',
    ),
  ),
  mutant(
    'an append counts as durable immediately',
    inFile(
      appending,
      "  step.effects.push({ type: 'append', entries, logGeneration: log.generation });",
      "  step.effects.push({ type: 'append', entries, logGeneration: log.generation });\n  replica.durableIndex = log.lastIndex;",
    ),
  ),
  mutant(
    'a write completion from before a truncation is accepted',
    inFile(
      appending,
      'if (event.logGeneration !== replica.log.generation) return;',
      'event.index = Math.min(event.index, replica.log.lastIndex) as LogIndex;',
    ),
    inFile(
      'consensus/state/events.ts',
      'readonly logGeneration: number; readonly index: LogIndex }',
      'readonly logGeneration: number; index: LogIndex }',
    ),
  ),
  mutant(
    'a truncation does not lower the durable index',
    inFile(
      appending,
      '  replica.durableIndex = Math.min(replica.durableIndex, lastKeptIndex) as LogIndex;\n',
      '',
    ),
  ),
  mutant(
    'a follower truncates its log to match a less up-to-date source',
    inFile(pulling, 'if (!isSourceLogNewer || firstNewEntry.index', 'if (firstNewEntry.index'),
    inFile(pulling, 'if (!isSourceLogNewer || refusal', 'if (refusal'),
    inFile(
      'consensus/replication/sync-source.ts',
      'comparePositions(fact.last, lastPosition(replica.log)) > 0;\n}',
      'comparePositions(fact.last, lastPosition(replica.log)) !== 0;\n}',
    ),
  ),
  mutant(
    'a batch is appended without checking the term of the previous entry',
    inFile(
      pulling,
      'if (!hasPosition(replica.log, batch.prev)) {',
      'if (batch.prev.index > replica.log.lastIndex) {',
    ),
  ),
  mutant(
    'a higher term is ignored',
    inFile(pulling, '  observeTerm(replica, step, lastEntry.term);\n', ''),
    inFile(
      'consensus/gossip/envelope.ts',
      "  if (senderTrust === 'member') observeTerm(replica, step, envelope.term);\n",
      '',
    ),
    inFile('consensus/gossip/envelope.ts', '  observeTerm(replica, step, fact.term);\n', ''),
  ),
  mutant(
    'a batch is appended after a gap in the replication stream',
    inFile(pulling, 'if (!hasPosition(replica.log, batch.prev)) {', 'if (batch.prev.index < 0) {'),
  ),
  mutant(
    'a vote is sent without being persisted',
    inFile(
      election,
      "  step.effects.push({ type: 'persistVote', term: replica.term, vote: replica.vote });\n  restartElectionTimer",
      '  restartElectionTimer',
    ),
  ),
  mutant(
    'a candidate does not persist its own vote',
    inFile(
      election,
      "  step.effects.push({ type: 'persistVote', term: replica.term, vote: replica.vote });\n  emit",
      '  emit',
    ),
  ),
  mutant(
    'a server votes twice in a term',
    inFile(
      election,
      'if (replica.vote !== undefined || !isEligibleCandidate',
      'if (!isEligibleCandidate',
    ),
  ),
  mutant(
    'a vote from an earlier term is counted',
    inFile(
      election,
      "replica.role === 'candidate' && voter.term === replica.term && voter.vote",
      "replica.role === 'candidate' && voter.vote",
    ),
  ),
  mutant(
    'a server votes for a candidate with a less up-to-date log',
    inFile(
      'consensus/election/pre-vote.ts',
      ' &&\n  comparePositions(candidate.last, voter.last) >= 0;',
      ';',
    ),
  ),
  mutant(
    'logs are compared by their length',
    inFile(
      'consensus/state/position.ts',
      'a.term === b.term ? a.index - b.index : a.term - b.term;\n\nexport const compareConfigIds',
      'a.index - b.index;\n\nexport const compareConfigIds',
    ),
  ),
  mutant(
    'half of the servers are a quorum',
    inFile(
      'consensus/state/quorum.ts',
      'Math.floor(voterCount / 2) + 1',
      'Math.max(1, Math.floor(voterCount / 2))',
    ),
  ),
  mutant(
    'a new term is sent without being persisted',
    inFile(
      'consensus/election/roles.ts',
      "  step.effects.push({ type: 'persistVote', term, vote: undefined });\n",
      '',
    ),
  ),
  mutant(
    'a new leader does not append a no-op entry',
    inFile(election, '  appendNoop(replica, step);\n', ''),
  ),
  mutant(
    'repeated gossip about a dead leader keeps resetting election timers',
    inFile(
      'consensus/election/rounds.ts',
      'if (compareRounds(fact.seen, replica.evidence.seen) <= 0) return;',
      'if (compareRounds(fact.seen, replica.evidence.seen) < 0) return;',
    ),
    inFile(
      'consensus/election/rounds.ts',
      "resetLeaderTimeout(replica);\n  if (replica.role === 'candidate'",
      "replica.evidence.seenAt = step.now;\n  resetLeaderTimeout(replica);\n  if (replica.role === 'candidate'",
    ),
  ),
  mutant(
    'a wiped server is accepted as the original member',
    inFile(
      'consensus/gossip/gossip.ts',
      'return isMember(config, { id: serverId, directoryId });',
      'return config.members.some(({ id }) => id === serverId) && directoryId.length > 0;',
    ),
    inFile(
      'consensus/membership/join.ts',
      'if (ownMember.directoryId !== directoryId) {',
      'if (ownMember.directoryId.length === 0) {',
    ),
    inFile(commit, 'fact.directoryId !== voter.directoryId', 'fact.owner !== voter.id'),
  ),
  mutant(
    'gossip from a restarted server is treated as stale',
    inFile(
      'consensus/gossip/gossip.ts',
      'if (fact.incarnation !== knownVersion.incarnation)\n    return fact.incarnation > knownVersion.incarnation;\n',
      '',
    ),
  ),
  mutant(
    'a ReadIndex read is served without confirming leadership',
    inFile(
      'consensus/reads/read-index.ts',
      'round <= leadership.confirmedRound;',
      'round >= 0 || leadership.confirmedRound > 0;',
    ),
  ),
  mutant(
    'a new leader serves ReadIndex reads before committing an entry in its term',
    inFile(
      'consensus/reads/read-index.ts',
      '  if (commit.term !== term) return;\n',
      '  if (commit.term > term) return;\n',
    ),
  ),
  mutant(
    'a retried command takes effect again',
    inFile(
      'machines/runtime/retries/sessions.ts',
      'return session.cachedResults.get(sequence)?.result;',
      'return undefined;',
    ),
  ),
  mutant(
    'a write is reported as durable without fsync',
    inFile('storage/log/segment.ts', 'await syncWithoutRetry(segment.file);', ''),
  ),
  mutant(
    'the directory is not synced after creating a log segment',
    inFile(
      'storage/log/segment.ts',
      '  await fileSystem.inBackground.syncDirectory(directory);\n  return {',
      '  return {',
    ),
  ),
  mutant(
    'a torn write is left in the file',
    inFile(
      'storage/log/read-log-files.ts',
      "    if (ending.type === 'torn') await truncateSegment(segment, segment.endOffset);\n",
      '',
    ),
    inFile(
      'storage/log/scan-segment.ts',
      'record === undefined || record.previousCrc !== segment.lastCrc',
      'record === undefined',
    ),
  ),
  mutant(
    'a log record is accepted without verifying its checksum',
    inFile(
      'storage/log/record.ts',
      '  if (crc32(source.subarray(offset + 12, payloadEnd)) !== crc) return undefined;\n',
      '',
    ),
  ),
  mutant(
    'truncated entries are reported as durable',
    inFile(
      'storage/log/write-ahead-log.ts',
      '    if (this.#hasOnlyWrites && index > 0)',
      '    if (index > 0)',
    ),
  ),
  mutant(
    'a truncation is not durable before later appends',
    inFile(
      'storage/log/segment.ts',
      '  await segment.file.truncate(offset);\n  await segment.file.datasync();\n',
      '',
    ),
  ),
  mutant(
    'the metadata is overwritten in place',
    inFile(
      'storage/metadata/metadata.ts',
      'writeAndSync(temporaryPath,',
      'writeAndSync(this.#path,',
    ),
    inFile(
      'storage/metadata/metadata.ts',
      '    this.#fileSystem.rename(temporaryPath, this.#path);\n',
      '',
    ),
  ),
  mutant(
    'a snapshot older than the commit index is installed',
    inFile(
      'consensus/replication/install-snapshot.ts',
      "  if (!isRepair && (position.index <= replica.commit.index || replica.role === 'leader')) return;\n",
      '',
    ),
  ),
  mutant(
    'a log that conflicts with an installed snapshot is kept',
    inFile(
      'consensus/replication/install-snapshot.ts',
      'hasPosition(log, position) && replica.durableIndex >= position.index',
      'log.lastIndex >= position.index && hasPosition(log, log.base)',
    ),
  ),
  mutant(
    'a compacted log exposes entries before its base after a restart',
    inFile('consensus/state/log.ts', '  compactLog(log, base);\n  return log;', '  return log;'),
  ),
];
