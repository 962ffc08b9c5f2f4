import { createLog, holds, type Log } from './state/log.ts';
import { comparePositions, noPosition } from './state/position.ts';
import { isMember } from './state/quorum.ts';
import { nextBetween } from './state/random.ts';
import { followMembers, never, type Replica } from './state/replica.ts';
import type { LeaseDebts, Pulling, Recovery } from './state/replica-state.ts';
import { later } from './state/time.ts';
import type {
  ConfigId,
  Identity,
  Limits,
  MonotonicMs,
  PersistentState,
  Position,
  Remembered,
  Term,
  Timings,
} from './state/types.ts';

export type ReplicaOptions = {
  readonly identity: Identity;
  readonly persistent: PersistentState;
  readonly timings: Timings;
  readonly limits: Limits;
  /** Seeds the randomized election timeouts. Must differ between servers to avoid split votes. */
  readonly seed: number;
  readonly now: MonotonicMs;
};

/** The metadata of a new data directory. */
export const nothingRemembered: Remembered = {
  leaseOwedMs: 0,
  isDeparted: false,
  isRecovering: false,
  isOutdated: false,
  knownBoots: [],
  committed: undefined,
  removedFrom: undefined,
};

/** A configuration ID that sorts before every real one. */
const noConfig: ConfigId = { term: 0 as Term, version: 0 };

/** Creates a replica at startup from the state on disk. */
export function createReplica(options: ReplicaOptions): Replica {
  const { identity, persistent, timings, now } = options;
  const random = { value: options.seed | 0 };
  const { electionTimeoutMs } = timings;
  const log = createLog(persistent.log);
  const replica: Replica = {
    identity,
    timings,
    limits: options.limits,
    random,
    bootedAt: now,
    term: persistent.term,
    vote: persistent.vote,
    ...membershipAtBoot(persistent, identity),
    log,
    isOutdated: persistent.remembered.isOutdated,
    knownBoots: new Map(persistent.remembered.knownBoots.map(boot => [boot.id, boot])),
    leader: undefined,
    leadership: undefined,
    heartbeatDeadline: now,
    commit: commitAtBoot(persistent, log),
    pendingCommit: noPosition,
    durableIndex: log.lastIndex,
    appliedIndex: persistent.applied.index,
    commandLevel: 0,
    applyIndex: persistent.applied.index,
    facts: new Map(),
    peers: new Map(),
    pullers: new Map(),
    earlyPullers: new Map(),
    isReportDue: false,
    readRounds: 0,
    rarelyTold: new Map(),
    ownFact: { sequence: 0, mustRenew: false, note: undefined },
    election: {
      deadline: later(now, nextBetween(random, electionTimeoutMs, 2 * electionTimeoutMs)),
      lostCount: 0,
      tally: new Set(),
      support: undefined,
      supportedAt: now,
      hadTurnAt: new Map(),
    },
    // Start at round 0, so that the first round seen after a restart counts as new.
    evidence: { seen: { term: persistent.term, round: 0 }, seenAt: now, goneAt: never },
    leases: leasesAtBoot(persistent, timings, now),
    freshness: { horizon: undefined, clockTrustedSince: never },
    pulling: pullingAtBoot(now),
    disk: { unpersisted: [], isStalled: false },
    recovery: recoveryAtBoot(persistent, log, now),
  };
  followMembers(replica);
  return replica;
}

const pullingAtBoot = (now: MonotonicMs): Pulling => ({
  stream: undefined,
  fetchingFrom: undefined,
  sourceChangedAt: now,
  isDetour: false,
  streamCount: 0,
  deniedSources: new Map(),
  lastAtBeats: [noPosition, noPosition],
});

/**
 * Returns the membership state at startup. A server with a configuration starts as a follower. A
 * removed server starts in the `fresh` role and waits until a later configuration adds it again; it
 * then rejoins with its existing vote and log.
 */
function membershipAtBoot(
  { config, remembered }: PersistentState,
  identity: Identity,
): Pick<Replica, 'config' | 'role' | 'departure' | 'newcomer'> {
  const hasLeft = remembered.isDeparted && !isMember(config, identity);
  const known = hasLeft ? undefined : config;
  const leftConfig = hasLeft ? config : undefined;
  return {
    config: known,
    role: known === undefined ? 'fresh' : 'follower',
    departure: { state: hasLeft ? 'done' : 'none', leftConfig },
    newcomer: {
      sponsor: undefined,
      awaitedIn: leftConfig?.id ?? noConfig,
      awaitedBy: leftConfig?.clusterId,
      isForeignTold: false,
      isWaitingTold: false,
      missingTold: '',
    },
  };
}

/** Whether the log or the snapshot still covers the last saved commit position. */
function isWholeAtBoot({ applied, remembered }: PersistentState, log: Log): boolean {
  const { committed = noPosition } = remembered;
  return committed.index <= Math.max(applied.index, log.base.index) || holds(log, committed);
}

function commitAtBoot(persistent: PersistentState, log: Log): Position {
  const { applied, remembered } = persistent;
  const { committed = noPosition } = remembered;
  const isAhead =
    committed.index > Math.max(applied.index, log.base.index) &&
    holds(log, committed) &&
    comparePositions(committed, applied) > 0;
  return isAhead ? committed : applied;
}

function recoveryAtBoot(persistent: PersistentState, log: Log, now: MonotonicMs): Recovery {
  const { committed, removedFrom, isRecovering } = persistent.remembered;
  return {
    isRecovering: isRecovering || !isWholeAtBoot(persistent, log),
    target: undefined,
    removedFrom,
    notedCommit: committed ?? noPosition,
    commitNotedAt: now,
    isHopelessTold: false,
  };
}

/**
 * Returns the lease state at startup. A server that saw a round before it restarted must assume
 * that the leader's full lease is still to run.
 */
function leasesAtBoot(
  { remembered, term }: PersistentState,
  { leaseMs }: Timings,
  now: MonotonicMs,
): LeaseDebts {
  // Older data directories do not store the duration. Assume a lease if there was ever a term.
  const leaseOwedMs = remembered.leaseOwedMs ?? (term > 0 ? leaseMs : 0);
  const isOwing = leaseOwedMs > 0;
  return {
    seenAt: isOwing ? now : never,
    seenMs: leaseOwedMs,
    owedMs: leaseOwedMs,
    olderEndsAt: isOwing ? later(now, leaseOwedMs) : never,
    isOlderReleased: false,
    deferCommitUntil: undefined,
  };
}
