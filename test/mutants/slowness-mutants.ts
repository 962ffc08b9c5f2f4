import { inFile, type Mutant, mutant, withFocus } from './mutant.ts';

const slownessMutant = (name: string, file: string, from: string, to: string): Mutant =>
  withFocus('slowness')(`slowness: ${name}`, inFile(file, from, to));

/** Mutants of adaptive timeouts, readiness and the timing of snapshots. */
export const slownessMutants: readonly Mutant[] = [
  slownessMutant(
    'a busy leader counts as a distant sync source',
    'consensus/replication/sync-source.ts',
    'if (source === leader) return baseRoundTripMs ?? 0;',
    'if (source === leader) return roundTripMs;',
  ),
  mutant(
    'slowness: a busy sync source is left although no commit waits',
    inFile(
      'consensus/replication/sync-source.ts',
      'leaderFact.commit.index > log.lastIndex',
      'false',
    ),
  ),
  slownessMutant(
    'a sync source keeps sending to a follower that has left',
    'consensus/replication/serve-entries.ts',
    ': source !== replica.identity.id',
    ': usesTree(replica) && source !== replica.identity.id',
  ),
  slownessMutant(
    'a slow follower gets a commit notice after every write',
    'consensus/replication/serve-entries.ts',
    'getPeerNeedMs(replica, puller.id) / 10',
    '0',
  ),
  slownessMutant(
    'a longer route to a sync source counts as load',
    'consensus/gossip/round-trip.ts',
    'steadySamplesMin = 15',
    'steadySamplesMin = -1',
  ),
  slownessMutant(
    'slow syncs do not lengthen the timeout',
    'consensus/gossip/local-health.ts',
    'timeoutPerSync = 5',
    'timeoutPerSync = 0',
  ),
  slownessMutant(
    'one pause counts as steady slowness',
    'consensus/gossip/local-health.ts',
    '2 * currentMs,',
    '',
  ),
  slownessMutant(
    'a slow peer gets requests at the full rate',
    'consensus/gossip/local-health.ts',
    'getPeerNeedMs(replica, peer.id) / 4',
    '0',
  ),
  slownessMutant(
    'slow metadata writes are not measured',
    'host/core/effect-runner.ts',
    'durationMs > 0',
    'durationMs < 0',
  ),
  slownessMutant(
    'followers ignore that the leader is slow',
    'consensus/gossip/adaptive-timeout.ts',
    'leaderSlownessMax = 5',
    'leaderSlownessMax = 1',
  ),
  slownessMutant(
    'followers wait for a leader however slow',
    'consensus/gossip/adaptive-timeout.ts',
    'leaderSlownessMax = 5',
    'leaderSlownessMax = 100',
  ),
  slownessMutant(
    'a dead voter counts towards the fastest majority',
    'consensus/gossip/adaptive-timeout.ts',
    'Number(a.isSilent) - Number(b.isSilent) || ',
    '',
  ),
  slownessMutant(
    'a leader gives way although no other disk is faster',
    'consensus/gossip/disk-health.ts',
    ' && commit.index > durableIndex',
    '',
  ),
  slownessMutant(
    'a leader stays although the other disks are faster',
    'consensus/gossip/disk-health.ts',
    'commit.index > durableIndex',
    'false',
  ),
  slownessMutant(
    "a leader's own pause counts as stalled replication",
    'consensus/tick.ts',
    'excuseLeaderPause(replica, lateMs, step.now);',
    '',
  ),
  slownessMutant(
    'slow disks of followers count as stalled replication',
    'consensus/election/stalled-leader.ts',
    ', ...receivers]',
    ']',
  ),
  slownessMutant(
    'a vote takes two metadata writes',
    'consensus/election/election.ts',
    'step.effects.pop()',
    'void 0',
  ),
  slownessMutant(
    'a restarted server is ready at once',
    'consensus/create-replica.ts',
    'isReplaying: true',
    'isReplaying: false',
  ),
  slownessMutant(
    'a follower that is far behind stays ready',
    'consensus/recovery/replay.ts',
    'lagElectionTimeoutsMax = 2',
    'lagElectionTimeoutsMax = 1000',
  ),
  slownessMutant(
    'a replaying server keeps its rank in elections',
    'consensus/election/leader-ranking.ts',
    'compareFlags(a.isReplaying, b.isReplaying) ||',
    '',
  ),
  slownessMutant(
    'leadership is transferred to a replaying server',
    'consensus/election/leadership-transfer.ts',
    'fact.isReplaying !== true',
    'fact',
  ),
  slownessMutant(
    'a replaying learner is promoted',
    'consensus/membership/reconfigure.ts',
    'if (fact.isReplaying) return false;',
    '',
  ),
  slownessMutant(
    'the time of a replay is unbounded',
    'host/core/snapshot-scheduler.ts',
    'replayMaxMs = 2000',
    'replayMaxMs = 2e9',
  ),
  slownessMutant(
    'servers start their snapshots together',
    'host/core/snapshot-scheduler.ts',
    'turnCount = 5',
    'turnCount = 1',
  ),
  slownessMutant(
    'the snapshot of a purge does not wait for its turn',
    'host/retention/log-purger.ts',
    'if (!isUrgent()) await this.#waitForTurn(isUrgent);',
    '',
  ),
  slownessMutant(
    'an early snapshot shortens the retained log',
    'host/journal/compactor.ts',
    'if (keepsLog) return;',
    '',
  ),
];
