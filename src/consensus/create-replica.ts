import { defaultPriority } from '../common/types.ts';
import { initDelayState } from './gossip/delay.ts';
import { createLog, hasPosition, type Log } from './state/log.ts';
import { comparePositions, noPosition } from './state/position.ts';
import { isMember } from './state/quorum.ts';
import { nextRandomBetween } from './state/random.ts';
import { distantPast, type Replica, syncPeers } from './state/replica.ts';
import type {
  ContactState,
  DiskState,
  LeaseState,
  PullState,
  RecoveryState,
} from './state/replica-state.ts';
import { addMs } from './state/time.ts';
import type {
  ConfigId,
  Identity,
  Limits,
  MonotonicMs,
  PersistentState,
  Position,
  ReplicaMetadata,
  Term,
  Timings,
} from './state/types.ts';

export type ReplicaOptions = {
  readonly identity: Identity;
  readonly persistent: PersistentState;
  readonly timings: Timings;
  readonly limits: Limits;
  /** This server's priority at startup. A `fitness` event changes it. */
  readonly priority?: number | undefined;
  /** This server's zone at startup. A `zone` event changes it. */
  readonly zone?: string | undefined;
  /** Seeds the randomized election timeouts. Must differ between servers to avoid split votes. */
  readonly seed: number;
  readonly now: MonotonicMs;
};

/** The metadata of a new data directory. */
export const emptyMetadata: ReplicaMetadata = {
  leaseOwedMs: 0,
  isDeparted: false,
  isRecovering: false,
  isOutdated: false,
  knownBoots: [],
  committed: undefined,
  removedFrom: undefined,
};

/** A configuration ID that sorts before every real one. */
const noConfigId: ConfigId = { term: 0 as Term, version: 0 };

/** Creates a replica at startup from the state on disk. */
export function createReplica(options: ReplicaOptions): Replica {
  const { identity, persistent, timings, now } = options;
  const random = { value: options.seed | 0 };
  const { electionTimeoutMs } = timings;
  const log = createLog(persistent.log);
  const replica: Replica = {
    identity,
    configuredTimings: timings,
    timings,
    limits: options.limits,
    random,
    bootedAt: now,
    term: persistent.term,
    vote: persistent.vote,
    ...restoreMembership(persistent, identity),
    log,
    isRolledBack: persistent.metadata.isOutdated,
    knownBoots: new Map(persistent.metadata.knownBoots.map(boot => [boot.id, boot])),
    leader: undefined,
    leadership: undefined,
    heartbeatDeadline: now,
    commit: restoreCommit(persistent, log),
    pendingCommit: noPosition,
    durableIndex: log.lastIndex,
    appliedIndex: persistent.applied.index,
    commandLevel: 0,
    stateBytes: 0,
    applyIndex: persistent.applied.index,
    nextApplyAt: distantPast,
    facts: new Map(),
    peers: new Map(),
    pullers: new Map(),
    earlyPullers: new Map(),
    isReportDue: false,
    reportHeldUntil: undefined,
    readRounds: 0,
    lastEmittedAt: new Map(),
    ownFact: { sequence: 0, mustRepublish: false, note: undefined, zone: options.zone },
    contacts: initContactState(persistent.term, now),
    election: {
      deadline: addMs(now, nextRandomBetween(random, electionTimeoutMs, 2 * electionTimeoutMs)),
      lostCount: 0,
      stalledAt: distantPast,
      tally: new Set(),
      campaignedAt: now,
      preVote: undefined,
      preVotedAt: now,
      preVoteFailedAt: new Map(),
    },
    // Start at heartbeat round 0, so that any leader heartbeat after a restart counts as new.
    evidence: { seen: { term: persistent.term, round: 0 }, seenAt: now, suspectedAt: distantPast },
    leases: restoreLeases(persistent, timings, now),
    freshness: { freshnessBound: undefined, clockTrustedSince: distantPast },
    pulling: initPullState(now),
    disk: initDiskState(),
    health: { overloadMs: 0, majorityTimeoutMs: electionTimeoutMs },
    ...initRanking(options),
    replay: { isReplaying: true, target: undefined },
    recovery: restoreRecovery(persistent, log, now),
  };
  syncPeers(replica);
  return replica;
}

const initContactState = (term: Term, now: MonotonicMs): ContactState => ({
  rotatedAt: distantPast,
  rotationCount: 0,
  searchingSince: undefined,
  leaderKeepaliveAt: distantPast,
  probedAt: distantPast,
  leaderChange: { term, leader: undefined, since: now },
});

const initRanking = ({
  now,
  priority = defaultPriority,
}: ReplicaOptions): Pick<Replica, 'delay' | 'fitness' | 'succession'> => ({
  delay: initDelayState(now),
  fitness: { priority, isDrained: false, usesLittleCpu: false },
  succession: {},
});

const initDiskState = (): DiskState => ({
  unpersisted: [],
  isStalled: false,
  isIdle: false,
  syncMs: 0,
  lastSyncMs: 0,
  syncedAt: distantPast,
  persistedGeneration: 0,
  isOutOfRoom: false,
  reserveBytes: 0,
  overdraftBytes: 0,
});

const initPullState = (now: MonotonicMs): PullState => ({
  stream: undefined,
  fetchingFrom: undefined,
  sourceChangedAt: now,
  isDetour: false,
  awaitsNearSourceSince: undefined,
  streamCount: 0,
  deniedSources: new Map(),
  lastAtHeartbeats: [noPosition, noPosition],
  awaitsCommitsUntil: distantPast,
});

/**
 * Returns the membership state at startup. A server with a configuration starts as a follower. A
 * removed server starts in the `fresh` role and waits until a later configuration adds it again; it
 * then rejoins with its existing vote and log.
 */
function restoreMembership(
  { config, metadata }: PersistentState,
  identity: Identity,
): Pick<Replica, 'config' | 'role' | 'departure' | 'newcomer'> {
  const wasRemoved = metadata.isDeparted && !isMember(config, identity);
  const activeConfig = wasRemoved ? undefined : config;
  const removalConfig = wasRemoved ? config : undefined;
  return {
    config: activeConfig,
    role: activeConfig === undefined ? 'fresh' : 'follower',
    departure: { state: wasRemoved ? 'done' : 'none', leftConfig: removalConfig },
    newcomer: {
      sponsor: undefined,
      pendingConfigId: removalConfig?.id ?? noConfigId,
      pendingClusterId: removalConfig?.clusterId,
      isMismatchReported: false,
      isWaitingReported: false,
      reportedMissing: '',
    },
  };
}

/** Whether the log or the snapshot still covers the last saved commit position. */
function isLogIntactAtBoot({ applied, metadata }: PersistentState, log: Log): boolean {
  const { committed = noPosition } = metadata;
  return committed.index <= Math.max(applied.index, log.base.index) || hasPosition(log, committed);
}

function restoreCommit(persistent: PersistentState, log: Log): Position {
  const { applied, metadata } = persistent;
  const { committed = noPosition } = metadata;
  const isSavedCommitAhead =
    committed.index > Math.max(applied.index, log.base.index) &&
    hasPosition(log, committed) &&
    comparePositions(committed, applied) > 0;
  return isSavedCommitAhead ? committed : applied;
}

function restoreRecovery(persistent: PersistentState, log: Log, now: MonotonicMs): RecoveryState {
  const { committed, removedFrom, isRecovering, divergence } = persistent.metadata;
  return {
    isRecovering: isRecovering || !isLogIntactAtBoot(persistent, log),
    target: undefined,
    removedFrom,
    savedCommit: committed ?? noPosition,
    commitSavedAt: now,
    isMajorityLossReported: false,
    divergence,
  };
}

/**
 * Returns the leader lease state at startup. This server may have acknowledged a heartbeat just
 * before it restarted, so it must assume that the leader's lease has only just begun.
 */
function restoreLeases(
  { metadata, term }: PersistentState,
  { leaseMs }: Timings,
  now: MonotonicMs,
): LeaseState {
  // Older releases did not store the lease duration. Assume the configured duration unless the term
  // is 0, in which case this server has never seen a leader.
  const leaseOwedMs = metadata.leaseOwedMs ?? (term > 0 ? leaseMs : 0);
  const mayHaveLease = leaseOwedMs > 0;
  return {
    seenAt: mayHaveLease ? now : distantPast,
    seenMs: leaseOwedMs,
    persistedMs: leaseOwedMs,
    olderEndsAt: mayHaveLease ? addMs(now, leaseOwedMs) : distantPast,
    isOlderReleased: false,
    deferCommitUntil: undefined,
  };
}
