import { observeTerm } from '../election/roles.ts';
import {
  holds,
  isContinuation,
  lastPosition,
  newestWithin,
  positionAt,
  sizeOfAll,
  termAt,
} from '../state/log.ts';
import { isSamePosition } from '../state/position.ts';
import type { Replica } from '../state/replica.ts';
import type { Pull } from '../state/replica-state.ts';
import { send, type Turn, tell } from '../state/step-context.ts';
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
import { noteBatch } from './pull-timeout.ts';
import { dropSource } from './sync-source.ts';

/** Gives each boot its own range of pull IDs, so that replies to an earlier boot are ignored. */
const pullIdsPerIncarnation = 2 ** 22;

/** Opens a pull stream that starts after `prev`, replacing the current stream. */
export function openPull(replica: Replica, turn: Turn, source: NodeId, prev: Position): void {
  const isSameSource = replica.pulling.stream?.source === source;
  replica.pulling.streamCount += 1;
  replica.pulling.stream = {
    source,
    pullId: replica.identity.incarnation * pullIdsPerIncarnation + replica.pulling.streamCount,
    askedPrev: prev,
    askedLast: lastPosition(replica.log),
    askedGeneration: replica.log.generation,
    isMatched: false,
    consumedBytes: 0,
    grantedBytes: 0,
    askedAt: turn.now,
    heardAt: isSameSource ? (replica.pulling.stream?.heardAt ?? turn.now) : turn.now,
    beganAt: turn.now,
    hasGap: false,
    path: isSameSource ? (replica.pulling.stream?.path ?? [source]) : [source],
    stalledAt: isSameSource ? replica.pulling.stream?.stalledAt : undefined,
  };
  request(replica, turn, replica.pulling.stream);
}

function request(replica: Replica, turn: Turn, pull: Pull): void {
  const body: PullEntries = {
    type: 'pullEntries',
    pullId: pull.pullId,
    prev: pull.isMatched ? lastPosition(replica.log) : pull.askedPrev,
    logGeneration: replica.log.generation,
    consumedBytes: pull.consumedBytes,
    windowBytes: replica.limits.pullWindowBytes,
  };
  pull.grantedBytes = pull.consumedBytes;
  pull.askedAt = turn.now;
  send(turn, pull.source, body);
}

/**
 * Resends the pull request periodically, in case the source missed a window update or lost the
 * stream.
 */
export function keepPullAlive(replica: Replica, turn: Turn): void {
  const { timings } = replica;
  const pull = replica.pulling.stream;
  if (pull === undefined) return;
  if (pull.hasGap) {
    closeGap(replica, turn, pull);
    return;
  }
  const isUngranted = pull.grantedBytes < pull.consumedBytes;
  const isQuiet = turn.now - pull.askedAt >= timings.electionTimeoutMs / 2;
  const isUnanswered =
    !pull.isMatched && turn.now - pull.askedAt >= 2 * timings.heartbeatIntervalMs;
  if (isUngranted || isQuiet || isUnanswered) request(replica, turn, pull);
}

/** Returns the current pull stream if the reply belongs to it. */
function pullAnsweredBy(replica: Replica, from: NodeId, pullId: number): Pull | undefined {
  const pull = replica.pulling.stream;
  return pull !== undefined && pull.source === from && pull.pullId === pullId ? pull : undefined;
}

/** Handles a batch of entries from the sync source. */
export function onPullBatch(replica: Replica, turn: Turn, from: NodeId, batch: PullBatch): void {
  const peer = replica.peers.get(from);
  if (peer !== undefined) noteBatch(peer, batch, turn.now);
  // A batch of an older stream still shows that the source is alive. On a slow link those arrive
  // first.
  const { stream } = replica.pulling;
  if (stream?.source === from) stream.heardAt = turn.now;
  const pull = pullAnsweredBy(replica, from, batch.pullId);
  if (pull === undefined) return;
  if (batch.path.includes(replica.identity.id)) {
    dropSource(replica, turn, 'cycle');
    return;
  }
  if (!isContinuation(batch.prev, batch.entries)) {
    dropSource(replica, turn, 'sourceBehind');
    return;
  }
  // Rule 4: appending after a different entry than the source has would break log matching (I2).
  if (!holds(replica.log, batch.prev)) {
    pull.hasGap = true;
    closeGap(replica, turn, pull);
    return;
  }
  pull.isMatched = true;
  pull.path = batch.path;
  takeEntries(replica, turn, pull, batch);
}

/**
 * Reopens the stream from our last entry after a lost batch. Does so at most once per heartbeat
 * interval, or batches of abandoned streams would congest the link.
 */
function closeGap(replica: Replica, turn: Turn, pull: Pull): void {
  if (turn.now - pull.beganAt < replica.timings.heartbeatIntervalMs) return;
  openPull(replica, turn, pull.source, lastPosition(replica.log));
}

function takeEntries(replica: Replica, turn: Turn, pull: Pull, batch: PullBatch): void {
  pull.consumedBytes += sizeOfAll(batch.entries);
  const place = batch.entries.findIndex(({ index, term }) => termAt(replica.log, index) !== term);
  const firstNew = batch.entries[place];
  if (firstNew !== undefined) {
    if (!makeRoom(replica, turn, firstNew, batch.sourceLast)) return;
    appendPulled(replica, turn, batch.entries.slice(place));
  }
  const isWindowUsed = pull.consumedBytes - pull.grantedBytes >= replica.limits.pullWindowBytes / 4;
  if (isWindowUsed) request(replica, turn, pull);
}

/**
 * Truncates entries that conflict with the source's log, and returns whether the batch can be
 * appended.
 *
 * Rule 5: only a source with a later last term is sure to hold all of our committed entries, and
 * entries known to be committed are never truncated. Length is not enough: a stale server with
 * eight entries of term 1 would make us remove an entry 3 that was committed in term 2.
 */
function makeRoom(replica: Replica, turn: Turn, firstNew: Entry, sourceLast: Position): boolean {
  const { log } = replica;
  const pull = replica.pulling.stream;
  if (pull === undefined) return false;
  if (firstNew.index > log.lastIndex) return true;
  const isNewerLog = sourceLast.term > lastPosition(log).term;
  if (!isNewerLog || firstNew.index <= replica.commit.index) {
    if (isNewerLog) haltOverLoss(turn, pull.source, firstNew.index);
    tell(turn, { type: 'truncationRefused', fromIndex: firstNew.index, source: pull.source });
    dropSource(replica, turn, 'sourceBehind');
    return false;
  }
  truncate(replica, turn, firstNew.index, pull.source);
  return true;
}

/**
 * Halts because a log with a later last term conflicts with one of our committed entries. One of
 * the two servers has lost or corrupted data, and continuing could spread the damage.
 */
function haltOverLoss(turn: Turn, source: NodeId, index: number): void {
  turn.effects.push({
    type: 'halt',
    reason:
      `the log of ${source} conflicts with committed entry ${index} on this server: one of ` +
      'the two disks has lost or altered data. Nothing was removed here. Keep this ' +
      'directory, compare it with the others (gossip-raft export), and create a new ' +
      'cluster from the best one (gossip-raft recover)',
  });
}

function appendPulled(replica: Replica, turn: Turn, entries: readonly Entry[]): void {
  const last = entries.at(-1);
  const pull = replica.pulling.stream;
  if (last === undefined || pull === undefined) return;
  // Rule 3: a server that holds an entry of a term is in that term or in a later one.
  observeTerm(replica, turn, last.term);
  append(replica, turn, entries);
  pull.stalledAt = undefined;
  tell(turn, {
    type: 'pulled',
    source: pull.source,
    count: entries.length,
    last: lastPosition(replica.log),
  });
}

/**
 * Handles a refused pull. A refusal applies only to the log state that sent the request (rule 6).
 * If our log has since been truncated and refilled, a late refusal refers to entries that are gone
 * and could halt this server by mistake.
 */
export function onPullRefused(
  replica: Replica,
  turn: Turn,
  from: NodeId,
  refused: PullRefused,
): void {
  const pull = pullAnsweredBy(replica, from, refused.pullId);
  if (pull === undefined) return;
  pull.heardAt = turn.now;
  tell(turn, { type: 'pullRefused', source: from });
  switch (refused.reason) {
    case 'truncated':
      openPull(replica, turn, from, lastPosition(replica.log));
      break;
    case 'tooOld':
      startFetch(replica, turn, from);
      break;
    case 'diverged':
      onDiverged(replica, turn, pull, refused);
      break;
    default:
      dropSource(replica, turn, 'sourceBehind');
  }
}

/**
 * Searches backward for the last common entry, one term at a time (Raft §5.3). Truncates nothing.
 */
function onDiverged(replica: Replica, turn: Turn, pull: Pull, refused: PullRefused): void {
  const { log, commit } = replica;
  const last = lastPosition(log);
  const isAnswerToThisLog =
    isSamePosition(refused.prev, pull.askedPrev) &&
    isSamePosition(last, pull.askedLast) &&
    refused.logGeneration === log.generation;
  if (!isAnswerToThisLog) {
    openPull(replica, turn, pull.source, last);
    return;
  }
  // A source without a later last term is itself behind or on an older branch.
  const isNewerLog = refused.sourceLast.term > last.term;
  if (!isNewerLog || refused.prev.index <= commit.index) {
    if (isNewerLog) haltOverLoss(turn, pull.source, refused.prev.index);
    dropSource(replica, turn, 'sourceBehind');
    return;
  }
  // Backtracking counts as progress, however many round trips it takes.
  pull.stalledAt = undefined;
  const common = newestWithin(log, refused.hint);
  const nextIndex = Math.max(commit.index, Math.min(common.index, refused.prev.index - 1));
  openPull(replica, turn, pull.source, positionAt(log, nextIndex as LogIndex));
}
