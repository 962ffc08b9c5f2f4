import { assert } from '../../common/assert.ts';
import { counterMax } from '../../common/types.ts';
import { becomeFollower, observeTerm } from '../election/roles.ts';
import { counterJumpMax } from '../gossip/bounds-check.ts';
import { recordTruncation } from '../recovery/log-loss.ts';
import { startReplay } from '../recovery/replay.ts';
import { compactLog, hasPosition, positionAt, resetLog } from '../state/log.ts';
import type { Replica } from '../state/replica.ts';
import { emit, type StepContext } from '../state/step-context.ts';
import type { Event, LogIndex, NodeId, Position } from '../state/types.ts';
import { dropPullers } from './append.ts';
import { dropSource, excludeSourceBriefly } from './sync-source.ts';

/*
 * Log compaction and snapshot installation (Raft §7). A follower that needs compacted entries
 * fetches a snapshot from its sync source. The host runs the transfer on a separate stream; the
 * core only tracks that one is in progress.
 */

type SnapshotFetchedEvent = Extract<Event, { type: 'snapshotFetched' }>;

/** Records that the host has compacted the log up to and including `baseIndex`. */
export function onCompacted(replica: Replica, baseIndex: LogIndex): void {
  const { log } = replica;
  if (baseIndex <= log.base.index) return;
  assert(baseIndex <= replica.appliedIndex, 'only applied entries may be compacted');
  compactLog(log, positionAt(log, baseIndex));
}

/** Starts fetching a snapshot because the source has compacted the entries we need. */
export function startSnapshotFetch(replica: Replica, step: StepContext, source: NodeId): void {
  dropSource(replica, step, 'logCut');
  replica.pulling.fetchingFrom = source;
  startReplay(replica);
  step.effects.push({ type: 'fetchSnapshot', source });
  emit(step, { type: 'snapshotWanted', source });
}

/**
 * Installs a fetched snapshot, which is already durable. After a failed fetch, avoids that source
 * for a while.
 */
export function onSnapshotFetched(
  replica: Replica,
  step: StepContext,
  { position, isRepair = false }: SnapshotFetchedEvent,
): void {
  const source = replica.pulling.fetchingFrom;
  replica.pulling.fetchingFrom = undefined;
  if (position === undefined) {
    if (source !== undefined) excludeSourceBriefly(replica, step, source);
    return;
  }
  // Safety rule 14: a repair discards the whole log, including entries that we have acknowledged.
  if (isRepair && position.index < replica.log.lastIndex) return;
  // The log may have caught up during the transfer.
  if (!isRepair && (position.index <= replica.commit.index || replica.role === 'leader')) return;
  // Sanity check: we have already adopted the source's term, which is at least the snapshot's.
  if (position.term > replica.term + counterJumpMax || position.index > counterMax) return;
  installSnapshot(replica, step, position, isRepair);
}

/**
 * Installs a snapshot. It covers only committed entries, so conflicting entries can be discarded.
 * A repair also discards matching entries, because their content may be wrong.
 */
function installSnapshot(
  replica: Replica,
  step: StepContext,
  position: Position,
  isRepair: boolean,
): void {
  const { log } = replica;
  // Safety rule 3: the snapshot contains entries of that term.
  observeTerm(replica, step, position.term);
  // End any campaign, because the log position that it advertised is about to change.
  const isCampaigning = replica.role === 'candidate' || replica.role === 'preCandidate';
  if (isCampaigning) becomeFollower(replica, step, 'anotherLeader');
  if (replica.pulling.stream !== undefined) dropSource(replica, step, 'logCut');
  const hasSnapshotEntry = hasPosition(log, position) && replica.durableIndex >= position.index;
  if (isRepair || !hasSnapshotEntry) {
    if (log.lastIndex > position.index) {
      recordTruncation(replica, step, (position.index + 1) as LogIndex);
    }
    resetLog(log, position);
    replica.durableIndex = position.index;
    replica.disk.unpersisted = [];
    dropPullers(replica, step, 0);
    step.effects.push({ type: 'resetLog', base: position, logGeneration: log.generation });
  }
  replica.commit = position;
  replica.applyIndex = position.index;
  replica.isReportDue = true;
  step.effects.push({ type: 'loadSnapshot', position });
  emit(step, { type: 'snapshotInstalled', position });
}
