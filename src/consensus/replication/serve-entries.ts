import {
  findMatchHint,
  hasPosition,
  lastPosition,
  readTail,
  totalEntryBytes,
} from '../state/log.ts';
import { getPeerNeedMs, getPeerTimeoutMs, type Replica, usesTree } from '../state/replica.ts';
import type { Puller } from '../state/replica-state.ts';
import { type StepContext, send } from '../state/step-context.ts';
import { addMs } from '../state/time.ts';
import type {
  Entry,
  Event,
  LogIndex,
  MonotonicMs,
  NodeId,
  Position,
  PullEntries,
  PullRefused,
  PullRefusedReason,
} from '../state/types.ts';
import { updatePacing } from './pacing.ts';

type EntriesReadEvent = Extract<Event, { type: 'entriesRead' }>;

/** A pull stream is closed after this many election timeouts without a request. Four are due. */
const maxIdleElectionTimeouts = 2;

/** Handles PullEntries on the sync source: opens a stream or updates its flow-control window. */
export function onPullEntries(
  replica: Replica,
  step: StepContext,
  from: NodeId,
  request: PullEntries,
): void {
  const puller = replica.pullers.get(from);
  if (puller !== undefined && request.pullId < puller.pullId) return;
  if (puller?.pullId === request.pullId) {
    puller.consumedBytes = Math.max(puller.consumedBytes, request.consumedBytes);
    puller.windowBytes = request.windowBytes;
    puller.awaitsCommits = request.awaitsCommits === true;
    puller.heardAt = step.now;
    return;
  }
  const deferredRequest = replica.earlyPullers.get(from)?.request;
  if (deferredRequest !== undefined && request.pullId <= deferredRequest.pullId) return;
  replica.earlyPullers.delete(from);
  if (isPullerAhead(replica, from, request.prev)) {
    const expiresAt = addMs(step.now, replica.timings.heartbeatIntervalMs);
    replica.earlyPullers.set(from, { request, expiresAt });
  } else {
    openStream(replica, step, from, request);
  }
}

/**
 * Whether the requesting follower is ahead of us only by entries that we are about to receive.
 * Under load, followers constantly overtake each other. If such requests were refused, followers
 * could never replicate from one another.
 */
function isPullerAhead({ log, leader, pulling }: Replica, from: NodeId, prev: Position): boolean {
  const { stream } = pulling;
  const isFollowing = leader !== undefined && stream !== undefined && stream.source !== from;
  return isFollowing && prev.index > log.lastIndex && prev.term === lastPosition(log).term;
}

/** Serves pull requests that were waiting for our log to catch up, and refuses expired ones. */
function serveDeferredPulls(replica: Replica, step: StepContext): void {
  for (const [id, { request, expiresAt }] of replica.earlyPullers) {
    if (request.prev.index > replica.log.lastIndex && step.now < expiresAt) continue;
    replica.earlyPullers.delete(id);
    openStream(replica, step, id, request);
  }
}

function openStream(replica: Replica, step: StepContext, from: NodeId, request: PullEntries): void {
  const refusal = checkPullPosition(replica, request.prev);
  if (refusal !== undefined) {
    replica.pullers.delete(from);
    refusePull(replica, step, from, request, refusal);
    return;
  }
  replica.pullers.set(from, {
    id: from,
    pullId: request.pullId,
    sent: request.prev,
    sentBytes: request.consumedBytes,
    consumedBytes: request.consumedBytes,
    windowBytes: request.windowBytes,
    sentCommitIndex: 0 as LogIndex,
    awaitsCommits: request.awaitsCommits === true,
    // Forces an immediate first batch. Even an empty one confirms that the logs match.
    sentAt: Number.NEGATIVE_INFINITY as Puller['sentAt'],
    heardAt: step.now,
    isReading: false,
    caughtUpAt: Number.NEGATIVE_INFINITY as Puller['caughtUpAt'],
    heldUntil: undefined,
    stalledHoldCount: 0,
    unpacedUntil: step.now,
  });
}

function checkPullPosition(replica: Replica, prev: Position): PullRefusedReason | undefined {
  if (replica.role === 'fresh') return 'notServing';
  if (isSuspectAfter(replica, prev)) return 'notServing';
  if (prev.index < replica.log.base.index) return 'tooOld';
  return hasPosition(replica.log, prev) ? undefined : 'diverged';
}

/**
 * Whether the entry after `prev` may be the cause of this server's divergence (safety rule 13).
 * Later entries are served, because a peer may need them to win this server's vote.
 */
const isSuspectAfter = ({ recovery }: Replica, prev: Position): boolean =>
  prev.index < (recovery.divergence?.index ?? 0);

export function refusePull(
  replica: Replica,
  step: StepContext,
  to: NodeId,
  request: Pick<PullEntries, 'pullId' | 'prev' | 'logGeneration'>,
  reason: PullRefusedReason,
): void {
  const refusal: PullRefused = {
    type: 'pullRefused',
    pullId: request.pullId,
    prev: request.prev,
    logGeneration: request.logGeneration,
    reason,
    sourceLast: lastPosition(replica.log),
    hint: findMatchHint(replica.log, request.prev),
  };
  send(step, to, refusal);
}

/**
 * Sends new entries to every follower that pulls from us, up to its flow-control window. Entries
 * are served before they are durable, so all disks on a path write in parallel. This is safe
 * because only durable entries are acknowledged (safety rule 8).
 */
export function servePullers(replica: Replica, step: StepContext): void {
  serveDeferredPulls(replica, step);
  for (const puller of replica.pullers.values()) {
    if (isSilent(replica, puller, step.now) || hasSwitchedSource(replica, puller))
      replica.pullers.delete(puller.id);
    else servePuller(replica, step, puller);
  }
}

function isSilent(replica: Replica, { id, heardAt }: Puller, now: MonotonicMs): boolean {
  // A follower with a longer configured timeout sends fewer requests.
  const configuredMs = replica.facts.get(id)?.fact.timing.electionTimeoutMs ?? 0;
  const timeoutMs = Math.max(configuredMs, getPeerTimeoutMs(replica, id));
  return now - heardAt > maxIdleElectionTimeouts * timeoutMs;
}

/**
 * Whether gossip shows that the follower has left. It would otherwise be sent a whole window of
 * entries that it discards. In a replication tree, it also frees its place while it has no source.
 */
function hasSwitchedSource(replica: Replica, { id }: Puller): boolean {
  const source = replica.facts.get(id)?.fact.source;
  return source === undefined ? usesTree(replica) : source !== replica.identity.id;
}

function servePuller(replica: Replica, step: StepContext, puller: Puller): void {
  if (isSuspectAfter(replica, puller.sent)) {
    closeStream(replica, step, puller, 'notServing');
    return;
  }
  if (puller.sent.index < replica.log.base.index) {
    closeStream(replica, step, puller, 'tooOld');
    return;
  }
  updatePacing(replica, puller, step.now);
  if (puller.heldUntil !== undefined) return;
  while (!puller.isReading && puller.sent.index < replica.log.lastIndex) {
    if (puller.sentBytes - puller.consumedBytes >= puller.windowBytes) break;
    const entries = readTail(replica.log, puller.sent.index + 1, replica.limits.batchMaxBytes);
    if (entries === undefined) {
      readFromDisk(replica, step, puller);
      break;
    }
    sendBatch(replica, step, puller, entries);
  }
  const isKeepaliveDue = step.now - puller.sentAt >= getKeepaliveIntervalMs(replica, puller);
  // Batches carry the commit position, so an empty one is needed only when no entries are flowing.
  const isCommitUpdateDue = step.now >= commitUpdateDeadline(replica, puller);
  if (isCommitUpdateDue || isKeepaliveDue) sendBatch(replica, step, puller, []);
}

/**
 * In a replication tree, a new heartbeat round brings the keepalive forward. The round then reaches
 * the deepest followers at once instead of aging by an interval at each hop.
 */
function getKeepaliveIntervalMs(replica: Replica, { id, sentAt }: Puller): number {
  const hasNewRound = usesTree(replica) && replica.evidence.seenAt > sentAt;
  const intervalMs = replica.timings.heartbeatIntervalMs / (hasNewRound ? 2 : 1);
  // A slow follower waits longer, and has no time for more.
  return Math.max(intervalMs, getPeerNeedMs(replica, id) / 10);
}

/** Returns when the follower must be sent the new commit position, even without new entries. */
function commitUpdateDeadline(replica: Replica, puller: Puller): number {
  const { sentCommitIndex, sentAt, awaitsCommits } = puller;
  const { commit, log, timings } = replica;
  if (commit.index <= sentCommitIndex) return Number.POSITIVE_INFINITY;
  // In a busy tree, the next batch is about to carry the position to every follower anyway.
  const isBusyTree = usesTree(replica) && log.lastIndex > commit.index;
  if (awaitsCommits && !isBusyTree) return sentAt;
  // A notice after every write would double the messages of a follower that cannot keep up.
  return sentAt + Math.max(timings.heartbeatIntervalMs / 4, getPeerNeedMs(replica, puller.id) / 10);
}

/** Returns when a held batch or a commit position must next be sent to a follower. */
export function nextBatchDeadline(replica: Replica): number {
  let earliestDeadline = Number.POSITIVE_INFINITY;
  for (const puller of replica.pullers.values()) {
    const deadline = puller.heldUntil ?? commitUpdateDeadline(replica, puller);
    earliestDeadline = Math.min(earliestDeadline, deadline);
  }
  return earliestDeadline;
}

/** Closes a stream whose next entries cannot be sent. */
function closeStream(
  replica: Replica,
  step: StepContext,
  { id, pullId, sent }: Puller,
  reason: PullRefusedReason,
): void {
  replica.pullers.delete(id);
  const request = { pullId, prev: sent, logGeneration: 0 };
  refusePull(replica, step, id, request, reason);
}

function readFromDisk(replica: Replica, step: StepContext, puller: Puller): void {
  puller.isReading = true;
  const firstCachedEntry = replica.log.tail[0];
  step.effects.push({
    type: 'readEntries',
    puller: puller.id,
    pullId: puller.pullId,
    fromIndex: (puller.sent.index + 1) as LogIndex,
    throughIndex: ((firstCachedEntry?.index ?? replica.log.lastIndex + 1) - 1) as LogIndex,
    maxBytes: replica.limits.batchMaxBytes,
  });
}

/** Sends entries that were read from disk, unless the log changed during the read. */
export function onEntriesRead(replica: Replica, step: StepContext, event: EntriesReadEvent): void {
  const puller = replica.pullers.get(event.puller);
  if (puller === undefined || puller.pullId !== event.pullId) return;
  puller.isReading = false;
  const firstEntry = event.entries[0];
  const lastEntry = event.entries.at(-1);
  if (firstEntry === undefined || lastEntry === undefined) return;
  // By log matching, if the last entry is still in our log, so are the others.
  if (firstEntry.index !== puller.sent.index + 1 || !hasPosition(replica.log, lastEntry)) return;
  sendBatch(replica, step, puller, event.entries);
}

function sendBatch(
  replica: Replica,
  step: StepContext,
  puller: Puller,
  entries: readonly Entry[],
): void {
  send(step, puller.id, {
    type: 'pullBatch',
    pullId: puller.pullId,
    prev: puller.sent,
    entries,
    sourceLast: lastPosition(replica.log),
    path: [replica.identity.id, ...(replica.pulling.stream?.path ?? [])],
  });
  const lastEntry = entries.at(-1);
  if (lastEntry !== undefined) puller.sent = { term: lastEntry.term, index: lastEntry.index };
  if (lastEntry?.index === replica.log.lastIndex) puller.caughtUpAt = step.now;
  puller.sentBytes += totalEntryBytes(entries);
  puller.sentCommitIndex = replica.commit.index;
  puller.sentAt = step.now;
}
