import { inFile, type Mutant, mutant } from './mutant.ts';

const election = 'consensus/election/election.ts';
const preVote = 'consensus/election/pre-vote.ts';
const pullEntries = 'consensus/replication/pull-entries.ts';
const apply = 'consensus/replication/apply.ts';
const stalledLeader = 'consensus/election/stalled-leader.ts';

/** Mutants of leader failure detection, pre-vote and sync source selection. */
export const livenessMutants: readonly Mutant[] = [
  mutant(
    'a leader is considered dead immediately after a refused connection',
    inFile(
      'consensus/election/rounds.ts',
      '? suspectTimeoutHeartbeats * replica.timings.heartbeatIntervalMs',
      '? 0',
    ),
  ),
  mutant(
    'a connection refused by any peer is treated as a leader failure',
    inFile('consensus/election/connection-refused.ts', 'replica.leader !== id || ', ''),
  ),
  mutant(
    'a pre-candidate does not grant itself a pre-vote',
    inFile(
      election,
      "  if (replica.role === 'preCandidate') preVoteForSelf(replica, step);\n",
      '  void preVoteForSelf;\n',
    ),
  ),
  mutant(
    'each pre-vote request takes the pre-vote from the previous candidate',
    inFile(
      preVote,
      'preVoteHolder !== undefined && ranksBefore',
      'preVoteHolder === null && ranksBefore',
    ),
  ),
  mutant(
    'a candidate that timed out keeps its pre-vote priority',
    inFile(preVote, '  election.preVoteFailedAt.set(election.preVote, now);\n', ''),
  ),
  mutant(
    'split pre-vote: no server campaigns',
    inFile(election, 'isPreVoteSplit(replica, step.now) && ', 'false && '),
  ),
  mutant(
    'split pre-vote: a server campaigns beside followers',
    inFile(preVote, "fact.role === 'preCandidate' && fact.term === term", 'fact.term === term'),
  ),
  mutant(
    'split pre-vote: a server that nobody hears keeps raising its term',
    inFile(preVote, ' && fact.term === term', ''),
  ),
  mutant(
    'slow path: a leader steps down before an acknowledgement can arrive',
    inFile('consensus/election/rounds.ts', '2 * leadership.quorumDelayMs', '0'),
  ),
  mutant(
    'a server campaigns without waiting for the candidate it pre-voted for',
    inFile(
      election,
      "  if (replica.role === 'preCandidate' && isYieldingToCandidate(replica, step.now)) return;\n",
      '  void isYieldingToCandidate;\n',
    ),
  ),
  mutant(
    'a follower keeps an indirect sync source after the leader is reachable again',
    inFile(
      'consensus/replication/sync-source.ts',
      "replica.pulling.isDetour && sourceChoice.reason === 'leader'",
      'false',
    ),
  ),
  mutant(
    'a sync source rejects a pull for entries it has yet to receive',
    inFile(
      'consensus/replication/serve-entries.ts',
      'if (isPullerAhead(',
      'if (!isPullerAhead && isPullerAhead(',
    ),
  ),
  mutant(
    'two followers far from the leader choose each other as sync source',
    inFile(
      'consensus/replication/sync-source.ts',
      '(shouldDelaySwitch(replica, betterSource) ? 2 : 1)',
      '1',
    ),
    inFile(
      'consensus/replication/sync-source.ts',
      'function shouldDelaySwitch',
      'export function shouldDelaySwitch',
    ),
  ),
  mutant(
    'a sync source that sends heartbeats but no entries is kept',
    inFile(
      'consensus/step.ts',
      '  dropIdleSource(replica, context);\n',
      '  void dropIdleSource;\n',
    ),
  ),
  mutant(
    'an isolated server rejoins with a diverged pre-vote rotation',
    inFile(
      preVote,
      'if (isQuorum(config, new Set([identity.id, ...liveIds]))) {',
      'if (liveIds.length >= 0) {',
    ),
  ),
  mutant(
    'stale pre-votes count towards a quorum',
    inFile(election, ' &&\n    !isGossipStale(replica, step.now, peerGossip);', ';'),
  ),
  mutant(
    'the pull timeout does not grow on a slow link',
    inFile(
      'consensus/replication/pull-timeout.ts',
      'Math.max(latencyMs, ',
      'Math.max(0 * latencyMs, ',
    ),
  ),
  mutant(
    'the pull timeout ignores the round-trip time',
    inFile('consensus/replication/pull-timeout.ts', 'peer.roundTripMs', '0'),
  ),
  mutant(
    'a leader steps down while its followers wait for a snapshot',
    inFile(
      'consensus/state/live-voters.ts',
      ' && last.index >= log.base.index',
      ' && last.index >= 0 * log.base.index',
    ),
  ),
  mutant(
    'a leader does not step down when heartbeats arrive but replication stalls',
    inFile(stalledLeader, 'slowestBytesPerMs = 100', 'slowestBytesPerMs = 0'),
  ),
  mutant(
    'a stalled leader restarts the timeouts of its followers until it steps down',
    inFile(stalledLeader, 'leadership.confirmedRound === leadership.round', 'false'),
  ),
  mutant(
    'a stalled leader resumes its rounds when it stops hearing the followers',
    inFile(stalledLeader, 'lastIndexSum > leadership.lastIndexSum', 'true'),
  ),
  mutant(
    'deferred applying: a waiting read or watch waits for the next batch',
    inFile(apply, ' && now >= pulling.awaitsCommitsUntil', ''),
  ),
  mutant('deferred applying: the leader defers too', inFile(apply, "role === 'follower' && ", '')),
  mutant(
    'deferred applying: a voter defers during an election',
    inFile(apply, ' && leader !== undefined', ''),
  ),
  mutant(
    'deferred applying: the entries wait for the next message',
    inFile('consensus/tick.ts', '    nextApplyDeadline(replica),\n', ''),
  ),
  mutant(
    'an idle leader stays although no write can reach it',
    inFile(stalledLeader, '!isFeedingQuorum(replica, otherVoters)', 'false'),
  ),
  mutant(
    'an idle leader stays although no large write can reach it',
    inFile(pullEntries, 'isPadded: isPaddingDue', 'isPadded: false && isPaddingDue'),
  ),
  mutant(
    'an idle leader writes because a follower pulls through another server',
    inFile(stalledLeader, 'id = source;', 'id = undefined;'),
  ),
  mutant(
    'two servers that followers cannot dial take turns as the leader',
    inFile('consensus/election/rounds.ts', ' + delayMs);', ');'),
  ),
  mutant(
    'a follower pads its requests although no other leader can be elected',
    inFile(pullEntries, 'if (usesTree(replica)) return true;', 'if (replica) return true;'),
  ),
  mutant(
    'a follower that was slow a moment ago delays a failover',
    inFile('consensus/gossip/local-health.ts', 'recoveryFraction = 0.15', 'recoveryFraction = 0'),
  ),
  mutant(
    'an idle follower whose disk was slow delays a failover',
    inFile('consensus/gossip/local-health.ts', 'replica.disk.isIdle ? 0 : ', ''),
  ),
  mutant(
    'a pause of the process counts as a stalled disk',
    inFile('consensus/gossip/disk-health.ts', 'write.appendedAt + pauseMs', 'write.appendedAt'),
  ),
  mutant(
    'a new configuration hides a pause of the process',
    inFile('consensus/state/time.ts', 'if (now < replica.heartbeatDeadline) ', ''),
  ),
  mutant(
    'every pause of the process restarts the detection of a stalled disk',
    inFile('consensus/gossip/disk-health.ts', 'write.appendedAt + pauseMs', 'now'),
  ),
  mutant(
    'the replication stall timeout ignores the round-trip time',
    inFile(stalledLeader, 'roundTripsToResume = 4', 'roundTripsToResume = 0'),
  ),
  mutant(
    'a leader steps down while a voter is catching up',
    inFile(
      stalledLeader,
      '!isAwaitingProgress || lastIndexSum !== leadership.lastIndexSum',
      '!isAwaitingProgress',
    ),
  ),
  mutant(
    'a stalled leader steps down although no other server can be elected',
    inFile(stalledLeader, 'if (!isQuorum(', 'if (false && !isQuorum('),
  ),
  mutant(
    'followers keep waiting for a leader that has stepped down',
    inFile(
      'consensus/gossip/envelope.ts',
      '  detectLeaderStepDown(replica, step, fact);\n',
      '  void detectLeaderStepDown;\n',
    ),
  ),
];
