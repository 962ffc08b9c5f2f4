import type { ByteString } from '../../common/codec/byte-string.ts';
import type { ExpiringMap } from '../../common/collections/expiring-map.ts';
import { PersistentMap } from '../../common/collections/persistent-map.ts';
import { PersistentQueue } from '../../common/collections/persistent-queue.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import { mapRows, type Steps } from '../../common/steps.ts';
import { mebibyte } from '../../common/types.ts';
import type { Draft, Slot } from '../contract/draft.ts';
import { IdempotencyTable } from '../contract/idempotency-table.ts';
import { type DeduplicationKey, DeduplicationTable } from './deduplication-table.ts';
import type { EventArchive } from './events/event-archive.ts';
import { appendEvents, type JobChange, type JobEvent } from './events/events.ts';
import { type GroupRules, type GroupWindow, noGroupWindows } from './group-rules.ts';
import { isTerminal, type JobRecord } from './job.ts';
import type { JobLog } from './job-log.ts';
import { JobTable } from './job-table.ts';
import type { QueueConfig } from './settings.ts';
import { emptyStepStore, followJob, type StepStore } from './steps/step-store.ts';

export type JobsState = StepStore & {
  /** All jobs. The table is mutated in place. */
  readonly table: JobTable;
  /** Recent events for watchers. Snapshots store only the cursor. */
  readonly events: PersistentQueue<JobEvent>;
  /** Older events, by queue. Snapshots do not store them. */
  readonly archive: EventArchive<JobEvent> | undefined;
  /** Limit on the total size of all jobs. */
  readonly bytesMax: number;
  /** Queue settings by queue name. */
  readonly configured: PersistentMap<QueueConfig>;
  readonly deduplication: DeduplicationTable;
  /** The IDs of removed done jobs. The table is mutated in place. */
  readonly doneIds: IdempotencyTable;
  /** Logs by job number. */
  readonly logs: PersistentMap<JobLog>;
  /** By queue name. */
  readonly groupRules: PersistentMap<GroupRules>;
  readonly groupWindows: ExpiringMap<GroupWindow>;
};

export const defaultJobsMaxBytes = 512 * mebibyte;

export const jobsSlot: Slot<JobsState, 'jobs'> = {
  name: 'jobs',
  create: () => ({
    table: new JobTable(),
    events: PersistentQueue.emptyAt(1),
    archive: undefined,
    bytesMax: defaultJobsMaxBytes,
    configured: PersistentMap.empty(),
    deduplication: DeduplicationTable.empty,
    doneIds: new IdempotencyTable(),
    logs: PersistentMap.empty(),
    groupRules: PersistentMap.empty(),
    groupWindows: noGroupWindows,
    ...emptyStepStore,
  }),
};

/** An upper bound on the number of queues with jobs or settings. */
export const countQueues = ({ table, configured, groupRules }: JobsState): number =>
  table.queueCount + configured.size + groupRules.size;

/**
 * Inserts, updates or deletes a job; every change must go through here. The change is visible to
 * the rest of the transaction immediately, and is undone on abort. `progress` is published as an
 * event.
 */
export function replaceJob(
  draft: Draft,
  before: JobRecord | undefined,
  after: JobRecord | undefined,
  progress?: ByteString,
): void {
  const { table } = draft.get(jobsSlot);
  const changes = draft.scratch<JobChange[]>(jobsSlot, () => {
    const appliedChanges: JobChange[] = [];
    draft.onAbort(() =>
      mapRows(appliedChanges.reverse(), ({ before, after }) => table.replace(after, before)),
    );
    draft.onCommit(() => emitEvents(draft, appliedChanges));
    return appliedChanges;
  });
  changes.push({ before, after, progress });
  table.replace(before, after);
  if (
    after?.bull !== undefined &&
    !table.hasSavings &&
    draft.level >= featureLevels.largeBacklogs
  ) {
    table.hasSavings = true;
    draft.onAbort(() => Object.assign(table, { hasSavings: false }));
  }
  if (before === undefined) return;
  releaseAttachments(draft, before.number, after);
  const state = draft.get(jobsSlot);
  if (state.stepTotals.size > 0) draft.set(jobsSlot, followJob(state, before, after));
}

/** Returns the transaction's changes to jobs so far, oldest first. Later changes are appended. */
export const findJobChanges = (draft: Draft): readonly JobChange[] | undefined =>
  draft.findScratch<JobChange[]>(jobsSlot);

/** Frees the deduplication key that a job no longer holds, and the log of a deleted job. */
function releaseAttachments(draft: Draft, number: number, job: JobRecord | undefined): void {
  const key = draft.get(jobsSlot).deduplication.heldBy(number);
  if (key !== undefined && !holdsKey(job, key)) releaseDeduplicationKey(draft, key);
  const state = draft.get(jobsSlot);
  if (job === undefined && state.logs.size > 0) {
    draft.set(jobsSlot, { ...state, logs: state.logs.without(String(number)) });
  }
}

/** A debounced job gives up its key before it can run, so a running job is never overwritten. */
const holdsKey = (job: JobRecord | undefined, { mode }: DeduplicationKey): boolean =>
  job !== undefined && (mode === 'debounce' ? job.state === 'scheduled' : !isTerminal(job));

export function releaseDeduplicationKey(draft: Draft, key: DeduplicationKey): void {
  const state = draft.get(jobsSlot);
  draft.set(jobsSlot, { ...state, deduplication: state.deduplication.without(key) });
}

/** Sets a group's round-robin position, and undoes the change on abort. */
export function setRoundRobinPosition(
  draft: Draft,
  queue: string,
  group: string,
  turn: number | undefined,
): void {
  const { table } = draft.get(jobsSlot);
  const previousPosition = table.queue(queue)?.turnOf(group);
  draft.onAbort(() => table.setTurn(queue, group, previousPosition));
  table.setTurn(queue, group, turn);
}

function* emitEvents(draft: Draft, changes: readonly JobChange[]): Steps<void> {
  const state = draft.get(jobsSlot);
  const log = yield* appendEvents(state, changes, draft.at.wallMs);
  draft.set(jobsSlot, { ...state, ...log });
}
