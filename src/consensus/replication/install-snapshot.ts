import { assert } from '../../common/assert.ts';
import { countMax } from '../../common/types.ts';
import { becomeFollower, observeTerm } from '../election/roles.ts';
import { leapMax } from '../gossip/bounds-check.ts';
import { noteRemoval } from '../recovery/log-loss.ts';
import { compactLog, holds, positionAt, resetLog } from '../state/log.ts';
import type { Replica } from '../state/replica.ts';
import { type Turn, tell } from '../state/step-context.ts';
import type { Event, LogIndex, NodeId, Position } from '../state/types.ts';
import { dropPullers } from './append.ts';
import { denySource, dropSource } from './sync-source.ts';

/*
 * Log compaction and snapshot installation (Raft §7). A follower that needs compacted entries
 * fetches a snapshot from its sync source. The host runs the transfer on a separate stream; the
 * core only tracks that one is in progress.
 */

type Fetched = Extract<Event, { type: 'snapshotFetched' }>;

/** Records that the host has compacted the log up to and including `baseIndex`. */
export function onCompacted(replica: Replica, baseIndex: LogIndex): void {
  const { log } = replica;
  if (baseIndex <= log.base.index) return;
  assert(baseIndex <= replica.appliedIndex, 'only applied entries may be compacted');
  compactLog(log, positionAt(log, baseIndex));
}

/** Starts fetching a snapshot because the source has compacted the entries we need. */
export function startFetch(replica: Replica, turn: Turn, source: NodeId): void {
  dropSource(replica, turn, 'logCut');
  replica.pulling.fetchingFrom = source;
  turn.effects.push({ type: 'fetchSnapshot', source });
  tell(turn, { type: 'snapshotWanted', source });
}

/**
 * Installs a fetched snapshot, which is already durable. After a failed fetch, avoids that source
 * for a while.
 */
export function onSnapshotFetched(replica: Replica, turn: Turn, { position }: Fetched): void {
  const source = replica.pulling.fetchingFrom;
  replica.pulling.fetchingFrom = undefined;
  if (position === undefined) {
    if (source !== undefined) denySource(replica, turn, source);
    return;
  }
  // The log may have caught up during the transfer.
  if (position.index <= replica.commit.index || replica.role === 'leader') return;
  // Sanity check: we have already adopted the source's term, which is at least the snapshot's.
  if (position.term > replica.term + leapMax || position.index > countMax) return;
  install(replica, turn, position);
}

/**
 * Installs a snapshot. It covers only committed entries, so conflicting entries can be discarded.
 */
function install(replica: Replica, turn: Turn, position: Position): void {
  const { log } = replica;
  // Rule 3: the snapshot contains entries of that term.
  observeTerm(replica, turn, position.term);
  // End any campaign, because the log position that it advertised is about to change.
  const isCandidacy = replica.role === 'candidate' || replica.role === 'preCandidate';
  if (isCandidacy) becomeFollower(replica, turn, 'anotherLeader');
  if (replica.pulling.stream !== undefined) dropSource(replica, turn, 'logCut');
  const isHeld = holds(log, position) && replica.durableIndex >= position.index;
  if (!isHeld) {
    if (log.lastIndex > position.index) {
      noteRemoval(replica, turn, (position.index + 1) as LogIndex);
    }
    resetLog(log, position);
    replica.durableIndex = position.index;
    replica.disk.unpersisted = [];
    dropPullers(replica, turn, 0);
    turn.effects.push({ type: 'resetLog', base: position, logGeneration: log.generation });
  }
  replica.commit = position;
  replica.applyIndex = position.index;
  replica.isReportDue = true;
  turn.effects.push({ type: 'loadSnapshot', position });
  tell(turn, { type: 'snapshotInstalled', position });
}
