import { assert } from '../../common/assert.ts';
import { recordLogSync } from '../gossip/disk-health.ts';
import { recordTruncation } from '../recovery/log-loss.ts';
import { compactPayloads } from '../state/copy-payloads.ts';
import { appendToLog, lastPosition, totalEntryBytes, truncateLog } from '../state/log.ts';
import type { Replica } from '../state/replica.ts';
import { emit, type StepContext } from '../state/step-context.ts';
import type { Entry, Event, LogIndex, MonotonicMs, NodeId, WallMs } from '../state/types.ts';

type PersistedEvent = Extract<Event, { type: 'persisted' }>;
type EntryContent = Pick<Entry, 'kind' | 'payload'>;

/**
 * Appends entries and queues them for the disk. Followers can pull them before they are durable.
 */
export function append(replica: Replica, step: StepContext, newEntries: readonly Entry[]): void {
  const entries = compactPayloads(newEntries);
  const lastTerm = entries.at(-1)?.term;
  if (lastTerm === undefined) return;
  // Safety rule 3: if our term were below our last entry's, we could be elected in an older term
  // and append entries whose terms go backward.
  assert(lastTerm <= replica.term, 'an appended entry must not have a term above the current term');

  const { log } = replica;
  appendToLog(log, entries, replica.limits.tailMaxBytes);
  const bytes = totalEntryBytes(entries);
  replica.disk.unpersisted.push({ lastIndex: log.lastIndex, bytes, appendedAt: step.now });
  step.effects.push({ type: 'append', entries, logGeneration: log.generation });
}

/** Creates entries in the leader's term and appends them. */
export function appendAsLeader(
  replica: Replica,
  step: StepContext,
  contents: readonly EntryContent[],
  timestamp: WallMs,
): void {
  const { leadership, log, term } = replica;
  assert(
    replica.role === 'leader' && leadership !== undefined,
    'a server must be the leader to create log entries',
  );
  // Not `{ ...content, index }`: V8 would give every entry of the log a hidden class of its own.
  const entries = contents.map(({ kind, payload }, offset) => ({
    index: (log.lastIndex + 1 + offset) as LogIndex,
    term,
    wallMs: timestamp,
    kind,
    payload,
  }));
  append(replica, step, entries);

  const bytes = totalEntryBytes(entries);
  leadership.uncommitted.push({ lastIndex: log.lastIndex, bytes });
  leadership.uncommittedBytes += bytes;
}

export function appendNoop(replica: Replica, step: StepContext): void {
  appendAsLeader(replica, step, [{ kind: 'noop', payload: new Uint8Array(0) }], 0 as WallMs);
}

/** Truncates an uncommitted log suffix that conflicts with the sync source's log. */
export function truncate(
  replica: Replica,
  step: StepContext,
  fromIndex: LogIndex,
  source: NodeId,
): void {
  const { log } = replica;
  assert(replica.role !== 'leader', 'a leader must not truncate its log');
  assert(fromIndex > replica.commit.index, 'a committed entry must not be truncated');

  recordTruncation(replica, step, fromIndex);
  truncateLog(log, fromIndex);
  const lastKeptIndex = log.lastIndex;
  replica.durableIndex = Math.min(replica.durableIndex, lastKeptIndex) as LogIndex;
  replica.disk.unpersisted = replica.disk.unpersisted.filter(
    ({ lastIndex }) => lastIndex <= lastKeptIndex,
  );
  step.effects.push({ type: 'truncate', fromIndex, logGeneration: log.generation });
  emit(step, { type: 'truncated', fromIndex, source });

  dropPullers(replica, step, fromIndex);
}

/**
 * Closes the replication stream of every follower that has been sent entries at or after
 * `fromIndex`.
 */
export function dropPullers(replica: Replica, step: StepContext, fromIndex: number): void {
  const { log } = replica;
  for (const puller of replica.pullers.values()) {
    if (puller.sent.index < fromIndex) continue;
    // The follower has entries that we no longer hold, so it must find the common entry again.
    replica.pullers.delete(puller.id);
    step.outbox.push({
      to: puller.id,
      body: {
        type: 'pullRefused',
        pullId: puller.pullId,
        prev: puller.sent,
        logGeneration: 0,
        reason: 'truncated',
        sourceLast: lastPosition(log),
        hint: lastPosition(log),
      },
    });
  }
}

/**
 * Advances the durable index after a disk write. Ignores writes from an older log generation
 * (safety rule 7): if entry 7 is written, truncated and replaced, the first write's completion
 * would mark the replacement durable too early, and a power failure could lose an acknowledged
 * entry.
 */
export function onPersisted(replica: Replica, event: PersistedEvent, now: MonotonicMs): void {
  if (event.logGeneration !== replica.log.generation) return;
  if (event.index <= replica.durableIndex) return;
  assert(event.index <= replica.log.lastIndex, 'the durable index must not exceed the last index');
  recordLogSync(replica, event.index, now);
  replica.durableIndex = event.index;
  replica.disk.unpersisted = replica.disk.unpersisted.filter(
    ({ lastIndex }) => lastIndex > event.index,
  );
  replica.isReportDue = true;
}
