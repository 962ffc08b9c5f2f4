import {
  getPeerNeedMs,
  linkTimeoutMs,
  type Replica,
  timeoutMultiplierMax,
  usesTree,
} from '../state/replica.ts';
import type { Peer } from '../state/replica-state.ts';
import type { MonotonicMs } from '../state/types.ts';

/*
 * Local health awareness (Lifeguard, Dadgar et al. 2018). A slow server cannot tell a failed peer
 * from its own backlog, and every false suspicion causes elections and connections that add to the
 * load. Each server therefore measures how late its timer fires and how long its disk takes, and
 * gossips the election timeout that it needs. `adaptive-timeout.ts` combines those needs.
 */

/** A heartbeat timer counts as late after this fraction of its interval. */
const lateFraction = 0.25;
/** A round trip takes several iterations of the event loop, and some take far longer than this one. */
const timeoutPerLateness = 20;
/** A false suspicion costs a large cluster many connections, so any lateness counts this much. */
const treeMultiplierMin = 5;
/** A punctual timer removes this share of the extra time, so the need falls about as it rises. */
const recoveryFraction = 0.15;
/** At most this many punctual timers lower the needed timeout by the configured one. */
const recoveryHeartbeats = 10;
/** Between a vote request and its reply, two servers each block for two syncs. */
const timeoutPerSync = 5;

/** Whether a heartbeat timer has recently fired late. */
export const isOverloaded = ({ health }: Replica): boolean => health.overloadMs > 0;

/** Returns how late the heartbeat timer is, or 0 within the ordinary inaccuracy of timers. */
export function measureLatenessMs(replica: Replica, now: MonotonicMs): number {
  const lateMs = now - replica.heartbeatDeadline;
  // The first tick waits for the rest of the server to start.
  if (replica.heartbeatDeadline === replica.bootedAt) return 0;
  return lateMs > lateFraction * replica.timings.heartbeatIntervalMs ? lateMs : 0;
}

/** Records the lateness of a heartbeat timer that is due. */
export function recordLateness(replica: Replica, lateMs: number): void {
  const { configuredTimings, health } = replica;
  const configuredMs = configuredTimings.electionTimeoutMs;
  const currentMs = configuredMs + health.overloadMs;
  const baseMs = (usesTree(replica) ? treeMultiplierMin : 1) * configuredMs;
  const raisedMs = Math.min(
    lateMs > 0 ? Math.max(baseMs, timeoutPerLateness * lateMs) : 0,
    // One pause, however long, only doubles the timeout: it is not steady slowness.
    2 * currentMs,
    timeoutMultiplierMax * configuredMs,
  );
  const recoveredMs = Math.max(
    recoveryFraction * (currentMs - baseMs),
    configuredMs / recoveryHeartbeats,
  );
  const loweredMs = Math.max(configuredMs, currentMs - recoveredMs);
  health.overloadMs = Math.round(Math.max(raisedMs, loweredMs) - configuredMs);
}

/** Returns the election timeout that this server needs, if the configured one is too short. */
export function getNeededTimeoutMs(replica: Replica): number | undefined {
  const { electionTimeoutMs: configuredMs } = replica.configuredTimings;
  const syncMs = replica.disk.isIdle ? 0 : replica.disk.syncMs;
  const neededMs = Math.max(
    configuredMs + replica.health.overloadMs,
    Math.min(timeoutMultiplierMax * configuredMs, timeoutPerSync * syncMs),
  );
  return neededMs > configuredMs ? Math.ceil(neededMs) : undefined;
}

/**
 * Whether to send heartbeats and vote requests in this interval, and records that they are sent. An
 * overloaded server skips some intervals, which its longer link timeout allows for.
 */
export function takeProbeTurn(replica: Replica, now: MonotonicMs): boolean {
  const { configuredTimings, timings, contacts, pullers, role } = replica;
  const multiplier = 1 + replica.health.overloadMs / configuredTimings.electionTimeoutMs;
  const intervalMs = (multiplier - 1.5) * timings.heartbeatIntervalMs;
  // The heartbeats of the leader and of sync sources carry rounds or news of a subtree.
  const isLeaf = role !== 'leader' && pullers.size === 0;
  if (isLeaf && now - contacts.probedAt < intervalMs) return false;
  contacts.probedAt = now;
  return true;
}

/**
 * Whether to wait for the peer's reply to an earlier heartbeat before sending it another periodic
 * request. Requests that arrive faster than a slow peer can process them would delay its real work
 * without bound. An overloaded follower waits for any peer, because all voters probe a new leader.
 */
export function shouldAwaitReply(replica: Replica, peer: Peer, now: MonotonicMs): boolean {
  if (peer.confirmedAt >= peer.probedAt || peer.probedAt === now) return false;
  const isSlowFollower = isOverloaded(replica) && replica.role !== 'leader';
  const ownWaitMs = isSlowFollower ? linkTimeoutMs(replica.timings) / 2 : 0;
  return now - peer.probedAt < Math.max(ownWaitMs, getPeerNeedMs(replica, peer.id) / 4);
}
