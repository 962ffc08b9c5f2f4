import { observeTerm } from '../election/roles.ts';
import {
  findMatchHint,
  hasPosition,
  isContinuation,
  lastPosition,
  positionAt,
  sizeOfAll,
  termAt,
} from '../state/log.ts';
import { isSamePosition } from '../state/position.ts';
import type { Replica } from '../state/replica.ts';
import type { PullStream } from '../state/replica-state.ts';
import { emit, type StepContext, send } from '../state/step-context.ts';
import type {
  Entry,
  LogIndex,
  NodeId,
  Position,
  PullBatch,
  PullEntries,
  PullRefused,
} from '../state/types.ts';
import { append, truncate } from './append.ts';
import { startFetch } from './install-snapshot.ts';
import { recordBatchLatency } from './pull-timeout.ts';
import { dropSource } from './sync-source.ts';

/**
 * Each boot uses its own range of replication stream IDs of this size, so that replies to requests
 * sent before a restart are ignored.
 */
const pullIdsPerIncarnation = 2 ** 22;

/** Opens a pull stream that starts after `prev`, replacing the current stream. */
export function openPull(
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
    requestedAt: step.now,
    heardAt: isSameSource ? (replica.pulling.stream?.heardAt ?? step.now) : step.now,
    openedAt: step.now,
    hasGap: false,
    path: isSameSource ? (replica.pulling.stream?.path ?? [source]) : [source],
    stalledAt: isSameSource ? replica.pulling.stream?.stalledAt : undefined,
  };
  sendPullRequest(replica, step, replica.pulling.stream);
}

function sendPullRequest(replica: Replica, step: StepContext, pull: PullStream): void {
  const body: PullEntries = {
    type: 'pullEntries',
    pullId: pull.pullId,
    prev: pull.isMatched ? lastPosition(replica.log) : pull.requestedPrev,
    logGeneration: replica.log.generation,
    consumedBytes: pull.consumedBytes,
    windowBytes: replica.limits.pullWindowBytes,
  };
  pull.ackedBytes = pull.consumedBytes;
  pull.requestedAt = step.now;
  send(step, pull.source, body);
}

/**
 * Resends the pull request periodically, in case the source missed a window update or lost the
 * stream.
 */
export function keepPullAlive(replica: Replica, step: StepContext): void {
  const { timings } = replica;
  const pull = replica.pulling.stream;
  if (pull === undefined) return;
  if (pull.hasGap) {
    reopenAfterGap(replica, step, pull);
    return;
  }
  const isWindowUpdateDue = pull.ackedBytes < pull.consumedBytes;
  const isKeepaliveDue = step.now - pull.requestedAt >= timings.electionTimeoutMs / 2;
  const isUnanswered =
    !pull.isMatched && step.now - pull.requestedAt >= 2 * timings.heartbeatIntervalMs;
  if (isWindowUpdateDue || isKeepaliveDue || isUnanswered) sendPullRequest(replica, step, pull);
}

/** Returns the current pull stream if the reply belongs to it. */
function findPullStream(replica: Replica, from: NodeId, pullId: number): PullStream | undefined {
  const pull = replica.pulling.stream;
  return pull !== undefined && pull.source === from && pull.pullId === pullId ? pull : undefined;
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
  const pull = findPullStream(replica, from, batch.pullId);
  if (pull === undefined) return;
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
    pull.hasGap = true;
    reopenAfterGap(replica, step, pull);
    return;
  }
  pull.isMatched = true;
  pull.path = batch.path;
  acceptBatch(replica, step, pull, batch);
}

/**
 * Reopens the stream from our last entry after a lost batch. Does so at most once per heartbeat
 * interval, or batches of abandoned streams would congest the link.
 */
function reopenAfterGap(replica: Replica, step: StepContext, pull: PullStream): void {
  if (step.now - pull.openedAt < replica.timings.heartbeatIntervalMs) return;
  openPull(replica, step, pull.source, lastPosition(replica.log));
}

function acceptBatch(
  replica: Replica,
  step: StepContext,
  pull: PullStream,
  batch: PullBatch,
): void {
  pull.consumedBytes += sizeOfAll(batch.entries);
  const offset = batch.entries.findIndex(({ index, term }) => termAt(replica.log, index) !== term);
  const firstNewEntry = batch.entries[offset];
  if (firstNewEntry !== undefined) {
    if (!truncateConflicts(replica, step, firstNewEntry, batch.sourceLast)) return;
    appendPulled(replica, step, batch.entries.slice(offset));
  }
  const isWindowUsed = pull.consumedBytes - pull.ackedBytes >= replica.limits.pullWindowBytes / 4;
  if (isWindowUsed) sendPullRequest(replica, step, pull);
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
  const pull = replica.pulling.stream;
  if (pull === undefined) return false;
  if (firstNewEntry.index > log.lastIndex) return true;
  const isNewerLog = sourceLast.term > lastPosition(log).term;
  if (!isNewerLog || firstNewEntry.index <= replica.commit.index) {
    if (isNewerLog) haltOnDataLoss(step, pull.source, firstNewEntry.index);
    emit(step, { type: 'truncationRefused', fromIndex: firstNewEntry.index, source: pull.source });
    dropSource(replica, step, 'sourceBehind');
    return false;
  }
  truncate(replica, step, firstNewEntry.index, pull.source);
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

function appendPulled(replica: Replica, step: StepContext, entries: readonly Entry[]): void {
  const last = entries.at(-1);
  const pull = replica.pulling.stream;
  if (last === undefined || pull === undefined) return;
  // Safety rule 3: a server that holds an entry of a term is in that term or in a later one.
  observeTerm(replica, step, last.term);
  append(replica, step, entries);
  pull.stalledAt = undefined;
  emit(step, {
    type: 'pulled',
    source: pull.source,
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
  const pull = findPullStream(replica, from, refusal.pullId);
  if (pull === undefined) return;
  pull.heardAt = step.now;
  emit(step, { type: 'pullRefused', source: from });
  switch (refusal.reason) {
    case 'truncated':
      openPull(replica, step, from, lastPosition(replica.log));
      break;
    case 'tooOld':
      startFetch(replica, step, from);
      break;
    case 'diverged':
      onDiverged(replica, step, pull, refusal);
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
  pull: PullStream,
  refusal: PullRefused,
): void {
  const { log, commit } = replica;
  const last = lastPosition(log);
  const isReplyCurrent =
    isSamePosition(refusal.prev, pull.requestedPrev) &&
    isSamePosition(last, pull.lastAtRequest) &&
    refusal.logGeneration === log.generation;
  if (!isReplyCurrent) {
    openPull(replica, step, pull.source, last);
    return;
  }
  // Backtrack only if the source's log ends in a later term than ours. Otherwise the source is the
  // one that is behind or has obsolete entries.
  const isNewerLog = refusal.sourceLast.term > last.term;
  if (!isNewerLog || refusal.prev.index <= commit.index) {
    if (isNewerLog) haltOnDataLoss(step, pull.source, refusal.prev.index);
    dropSource(replica, step, 'sourceBehind');
    return;
  }
  // Backtracking counts as progress, however many round trips it takes.
  pull.stalledAt = undefined;
  const matchHint = findMatchHint(log, refusal.hint);
  const nextIndex = Math.max(commit.index, Math.min(matchHint.index, refusal.prev.index - 1));
  openPull(replica, step, pull.source, positionAt(log, nextIndex as LogIndex));
}
