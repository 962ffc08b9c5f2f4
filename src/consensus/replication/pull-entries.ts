import { observeTerm } from '../election/roles.ts';
import { getLiveVoters } from '../state/live-voters.ts';
import {
  findMatchHint,
  hasPosition,
  isContinuation,
  lastPosition,
  positionAt,
  termAt,
  totalEntryBytes,
} from '../state/log.ts';
import { isSamePosition } from '../state/position.ts';
import { isQuorum } from '../state/quorum.ts';
import { distantPast, type Replica, usesTree } from '../state/replica.ts';
import type { PullStream } from '../state/replica-state.ts';
import { emit, type StepContext, send } from '../state/step-context.ts';
import type {
  Entry,
  LogIndex,
  MonotonicMs,
  NodeId,
  Position,
  PullBatch,
  PullEntries,
  PullRefused,
} from '../state/types.ts';
import { append, truncate } from './append.ts';
import { awaitsCommits } from './commit-waiters.ts';
import { startSnapshotFetch } from './install-snapshot.ts';
import { admitPulledEntries } from './pull-room.ts';
import { recordBatchLatency } from './pull-timeout.ts';
import { dropSource } from './sync-source.ts';

/**
 * Each boot uses its own range of replication stream IDs of this size, so that replies to requests
 * sent before a restart are ignored.
 */
const pullIdsPerIncarnation = 2 ** 22;

/** Opens a pull stream that starts after `prev`, replacing the current stream. */
export function openPullStream(
  replica: Replica,
  step: StepContext,
  source: NodeId,
  prev: Position,
): void {
  const isSameSource = replica.pulling.stream?.source === source;
  replica.pulling.streamCount += 1;
  replica.pulling.stream = {
    source,
    pullId: replica.identity.incarnation * pullIdsPerIncarnation + replica.pulling.streamCount,
    requestedPrev: prev,
    lastAtRequest: lastPosition(replica.log),
    generationAtRequest: replica.log.generation,
    isMatched: false,
    consumedBytes: 0,
    ackedBytes: 0,
    awaitsCommits: false,
    requestedAt: step.now,
    paddedAt: distantPast,
    heardAt: isSameSource ? (replica.pulling.stream?.heardAt ?? step.now) : step.now,
    openedAt: step.now,
    hasGap: false,
    path: isSameSource ? (replica.pulling.stream?.path ?? [source]) : [source],
    stalledAt: isSameSource ? replica.pulling.stream?.stalledAt : undefined,
  };
  sendPullRequest(replica, step, replica.pulling.stream);
}

function sendPullRequest(replica: Replica, step: StepContext, pullStream: PullStream): void {
  pullStream.awaitsCommits = awaitsCommits(replica, step.now);
  const body: PullEntries = {
    type: 'pullEntries',
    pullId: pullStream.pullId,
    prev: pullStream.isMatched ? lastPosition(replica.log) : pullStream.requestedPrev,
    logGeneration: replica.log.generation,
    consumedBytes: pullStream.consumedBytes,
    // The source sends one batch beyond the window, which is enough to test for room again.
    windowBytes: replica.disk.isOutOfRoom ? 1 : replica.limits.pullWindowBytes,
    awaitsCommits: pullStream.awaitsCommits,
    isPadded: isPaddingDue(replica, pullStream, step.now),
  };
  if (body.isPadded) pullStream.paddedAt = step.now;
  pullStream.ackedBytes = pullStream.consumedBytes;
  pullStream.requestedAt = step.now;
  send(step, pullStream.source, body);
}

/** Requests are more frequent under load, but the path is tested only as often as while idle. */
const isPaddingDue = (replica: Replica, pullStream: PullStream, now: MonotonicMs): boolean =>
  pullStream.source === replica.leader &&
  (!pullStream.isMatched || now - pullStream.paddedAt >= getRequestIntervalMs(replica)) &&
  isLeaderReplaceable(replica, now);

const getRequestIntervalMs = ({ timings }: Replica): number => timings.electionTimeoutMs / 2;

/**
 * Whether the voters could elect another leader. Only then is it worth losing the stream to a leader
 * that receives no large packets. A large cluster's gossip is too old to tell.
 */
function isLeaderReplaceable(replica: Replica, now: MonotonicMs): boolean {
  if (usesTree(replica)) return true;
  const ids = getLiveVoters(replica, now).map(({ owner }) => owner);
  const followerIds = [replica.identity.id, ...ids.filter(id => id !== replica.leader)];
  return isQuorum(replica.config, new Set(followerIds));
}

/**
 * Resends the pull request periodically, in case the source missed a window update or lost the
 * stream.
 */
export function keepPullAlive(replica: Replica, step: StepContext): void {
  const { timings } = replica;
  const pullStream = replica.pulling.stream;
  if (pullStream === undefined) return;
  if (pullStream.hasGap) {
    reopenAfterGap(replica, step, pullStream);
    return;
  }
  const isWindowUpdateDue = pullStream.ackedBytes < pullStream.consumedBytes;
  const isKeepaliveDue = step.now - pullStream.requestedAt >= getRequestIntervalMs(replica);
  const isUnanswered =
    !pullStream.isMatched && step.now - pullStream.requestedAt >= 2 * timings.heartbeatIntervalMs;
  if (isWindowUpdateDue || isKeepaliveDue || isUnanswered)
    sendPullRequest(replica, step, pullStream);
}

/**
 * Tells the source as soon as this server begins to await commits. The periodic request tells it
 * of the end, and repairs a lost request.
 */
export function requestCommitNotices(replica: Replica, step: StepContext): void {
  const { stream } = replica.pulling;
  if (stream === undefined || !stream.isMatched || stream.awaitsCommits) return;
  if (awaitsCommits(replica, step.now)) sendPullRequest(replica, step, stream);
}

/** Returns the current pull stream if the reply belongs to it. */
function findPullStream(replica: Replica, from: NodeId, pullId: number): PullStream | undefined {
  const pullStream = replica.pulling.stream;
  return pullStream !== undefined && pullStream.source === from && pullStream.pullId === pullId
    ? pullStream
    : undefined;
}

/** Handles a batch of entries from the sync source. */
export function onPullBatch(
  replica: Replica,
  step: StepContext,
  from: NodeId,
  batch: PullBatch,
): void {
  const peer = replica.peers.get(from);
  if (peer !== undefined) recordBatchLatency(peer, batch, step.now);
  // Even a batch from a stream that we have replaced shows that the sync source is alive. On a slow
  // link, the current stream's batches are queued behind such batches.
  const { stream } = replica.pulling;
  if (stream?.source === from) stream.heardAt = step.now;
  const pullStream = findPullStream(replica, from, batch.pullId);
  if (pullStream === undefined) return;
  if (batch.path.includes(replica.identity.id)) {
    dropSource(replica, step, 'cycle');
    return;
  }
  if (!isContinuation(batch.prev, batch.entries)) {
    dropSource(replica, step, 'sourceBehind');
    return;
  }
  // Safety rule 4: appending after a different entry than the source has would break log matching
  // (I2).
  if (!hasPosition(replica.log, batch.prev)) {
    pullStream.hasGap = true;
    reopenAfterGap(replica, step, pullStream);
    return;
  }
  pullStream.isMatched = true;
  pullStream.path = batch.path;
  acceptBatch(replica, step, pullStream, batch);
}

/**
 * Reopens the stream from our last entry after a lost batch. Does so at most once per heartbeat
 * interval, or batches of abandoned streams would congest the link. After a batch for which the disk
 * had no room, it waits for an election timeout.
 */
function reopenAfterGap(replica: Replica, step: StepContext, pullStream: PullStream): void {
  const { disk, timings } = replica;
  if (disk.isOutOfRoom && step.now < pullStream.openedAt + timings.electionTimeoutMs) return;
  if (step.now - pullStream.openedAt < replica.timings.heartbeatIntervalMs) return;
  openPullStream(replica, step, pullStream.source, lastPosition(replica.log));
}

function acceptBatch(
  replica: Replica,
  step: StepContext,
  pullStream: PullStream,
  batch: PullBatch,
): void {
  const offset = batch.entries.findIndex(({ index, term }) => termAt(replica.log, index) !== term);
  const firstNewEntry = batch.entries[offset];
  if (firstNewEntry !== undefined && !checkRoom(replica, step, pullStream, batch, offset)) return;
  pullStream.consumedBytes += totalEntryBytes(batch.entries);
  if (firstNewEntry !== undefined) {
    if (!truncateConflicts(replica, step, firstNewEntry, batch.sourceLast)) return;
    appendPulledEntries(replica, step, batch.entries.slice(offset));
  }
  const isWindowUpdateDue =
    pullStream.consumedBytes - pullStream.ackedBytes >= replica.limits.pullWindowBytes / 4;
  if (isWindowUpdateDue) sendPullRequest(replica, step, pullStream);
}

/** Treats a batch for which the disk has no room as lost, and asks the host to free space. */
function checkRoom(
  replica: Replica,
  step: StepContext,
  pullStream: PullStream,
  { entries }: PullBatch,
  offset: number,
): boolean {
  const isOutOfRoom = !admitPulledEntries(replica, entries.slice(offset), step.now);
  replica.disk.isOutOfRoom = isOutOfRoom;
  pullStream.hasGap ||= isOutOfRoom;
  if (isOutOfRoom) step.effects.push({ type: 'reclaimSpace', source: pullStream.source });
  return !isOutOfRoom;
}

/**
 * Truncates entries that conflict with the source's log, and returns whether the batch can be
 * appended.
 *
 * Safety rule 5: only a source with a later last term is sure to hold all of our committed entries,
 * and entries known to be committed are never truncated. Length is not enough: a stale server with
 * eight entries of term 1 would make us remove an entry 3 that was committed in term 2.
 */
function truncateConflicts(
  replica: Replica,
  step: StepContext,
  firstNewEntry: Entry,
  sourceLast: Position,
): boolean {
  const { log } = replica;
  const pullStream = replica.pulling.stream;
  if (pullStream === undefined) return false;
  if (firstNewEntry.index > log.lastIndex) return true;
  const isSourceLogNewer = sourceLast.term > lastPosition(log).term;
  if (!isSourceLogNewer || firstNewEntry.index <= replica.commit.index) {
    if (isSourceLogNewer) haltOnDataLoss(step, pullStream.source, firstNewEntry.index);
    emit(step, {
      type: 'truncationRefused',
      fromIndex: firstNewEntry.index,
      source: pullStream.source,
    });
    dropSource(replica, step, 'sourceBehind');
    return false;
  }
  truncate(replica, step, firstNewEntry.index, pullStream.source);
  return true;
}

/**
 * Halts because a log with a later last term conflicts with one of our committed entries. One of
 * the two servers has lost or corrupted data, and continuing could spread the damage.
 */
function haltOnDataLoss(step: StepContext, source: NodeId, index: number): void {
  step.effects.push({
    type: 'halt',
    reason:
      `the log of ${source} conflicts with committed entry ${index} on this server: one of ` +
      'the two disks has lost or altered data. Nothing was removed here. Keep this ' +
      'directory, compare it with the others (gossip-raft export), and create a new ' +
      'cluster from the best one (gossip-raft recover)',
  });
}

function appendPulledEntries(replica: Replica, step: StepContext, entries: readonly Entry[]): void {
  const lastEntry = entries.at(-1);
  const pullStream = replica.pulling.stream;
  if (lastEntry === undefined || pullStream === undefined) return;
  // Safety rule 3: a server that holds an entry of a term is in that term or in a later one.
  observeTerm(replica, step, lastEntry.term);
  append(replica, step, entries);
  pullStream.stalledAt = undefined;
  emit(step, {
    type: 'pulled',
    source: pullStream.source,
    count: entries.length,
    last: lastPosition(replica.log),
  });
}

/**
 * Handles a refused pull. A refusal applies only to the log state that sent the request (safety
 * rule 6). If our log has since been truncated and refilled, a late refusal refers to entries that
 * are gone and could halt this server by mistake.
 */
export function onPullRefused(
  replica: Replica,
  step: StepContext,
  from: NodeId,
  refusal: PullRefused,
): void {
  const pullStream = findPullStream(replica, from, refusal.pullId);
  if (pullStream === undefined) return;
  pullStream.heardAt = step.now;
  emit(step, { type: 'pullRefused', source: from });
  switch (refusal.reason) {
    case 'truncated':
      openPullStream(replica, step, from, lastPosition(replica.log));
      break;
    case 'tooOld':
      startSnapshotFetch(replica, step, from);
      break;
    case 'diverged':
      onDiverged(replica, step, pullStream, refusal);
      break;
    default:
      dropSource(replica, step, 'sourceBehind');
  }
}

/**
 * Searches backward for the last common entry, one term at a time (Raft §5.3). Truncates nothing.
 */
function onDiverged(
  replica: Replica,
  step: StepContext,
  pullStream: PullStream,
  refusal: PullRefused,
): void {
  const { log, commit } = replica;
  const lastLogPosition = lastPosition(log);
  const isReplyCurrent =
    isSamePosition(refusal.prev, pullStream.requestedPrev) &&
    isSamePosition(lastLogPosition, pullStream.lastAtRequest) &&
    refusal.logGeneration === log.generation;
  if (!isReplyCurrent) {
    openPullStream(replica, step, pullStream.source, lastLogPosition);
    return;
  }
  // Backtrack only if the source's log ends in a later term than ours. Otherwise the source is the
  // one that is behind or has obsolete entries.
  const isSourceLogNewer = refusal.sourceLast.term > lastLogPosition.term;
  if (!isSourceLogNewer || refusal.prev.index <= commit.index) {
    if (isSourceLogNewer) haltOnDataLoss(step, pullStream.source, refusal.prev.index);
    dropSource(replica, step, 'sourceBehind');
    return;
  }
  // Backtracking counts as progress, however many round trips it takes.
  pullStream.stalledAt = undefined;
  const matchHint = findMatchHint(log, refusal.hint);
  const nextIndex = Math.max(commit.index, Math.min(matchHint.index, refusal.prev.index - 1));
  openPullStream(replica, step, pullStream.source, positionAt(log, nextIndex as LogIndex));
}
