import { truncateUtf8 } from '../../common/codec/byte-string.ts';
import type { Draft } from '../contract/draft.ts';
import { bullReasonMaxBytes } from '../jobs/bull/bull-fields.ts';
import {
  type ChildStatus,
  childStatuses,
  countChildren,
  endOf,
  toLinkPrefix,
} from '../jobs/bull/bull-links.ts';
import type { JobRecord } from '../jobs/job.ts';
import { replaceJob } from '../jobs/state.ts';
import { getBullState, getJob, getResult, withBullFields } from './job-view.ts';
import { toJobKey } from './names.ts';
import { delayJob, enqueue, hasNoPriority } from './placement.ts';
import { bullmqSlot, changeState, type JobRef, toLinkKey } from './state.ts';

/* The links between a BullMQ parent and the children that it waits for. */

export const hasChildren = (draft: Draft, { number }: JobRecord, status: ChildStatus): boolean =>
  countChildren(draft.get(bullmqSlot), number, status) > 0;

export const isLinked = (
  draft: Draft,
  parent: JobRecord,
  child: JobRef,
  status: ChildStatus,
): boolean =>
  draft.get(bullmqSlot).links.has(toLinkKey({ parent: parent.number, status, ...child }));

/** Replaces the parent's record of a child. Without a status, the parent forgets the child. */
export function setLink(
  draft: Draft,
  { number: parent }: JobRecord,
  { queue, id }: JobRef,
  { status, value }: { readonly status?: ChildStatus; readonly value?: string | undefined } = {},
): void {
  let { links } = draft.get(bullmqSlot);
  for (const other of childStatuses)
    links = links.without(toLinkKey({ parent, status: other, queue, id }));
  const link = status && { parent, status, queue, id, value };
  changeState(draft, { links: link === undefined ? links : links.with(toLinkKey(link), link) });
}

export function forgetChildren(draft: Draft, { number }: JobRecord): void {
  const { links } = draft.get(bullmqSlot);
  const prefix = toLinkPrefix(number);
  if (links.size > 0) changeState(draft, { links: links.withoutRange(prefix, endOf(prefix)) });
}

/** Returns the job's parent, and the job as its child, if that parent exists. */
function findFamily(draft: Draft, { bull, queue }: JobRecord) {
  const ref = bull?.spec.parent;
  const parent = ref && getJob(draft, ref);
  if (bull === undefined || ref === undefined || parent === undefined) return undefined;
  return { parent, onFailure: ref.onFailure, child: { queue, id: bull.spec.id } };
}

/** Moves a parent that waits for children on, to its delay or to the front of its queue. */
function releaseParent(draft: Draft, parent: JobRecord, atMs: number): void {
  // A job can also wait for jobs of our own API.
  if (parent.state !== 'blocked' || (parent.flow?.open.length ?? 0) > 0) return;
  const delayMs = parent.bull?.delayMs ?? 0;
  if (delayMs > 0) delayJob(draft, parent, { atMs, delayMs });
  else enqueue(draft, parent, { isFirst: hasNoPriority(parent) });
}

export function releaseIfChildrenEnded(draft: Draft, parent: JobRecord, atMs: number): void {
  if (!hasChildren(draft, parent, 'unprocessed')) releaseParent(draft, parent, atMs);
}

/** Tells the parent, if it waits for the job, that the job has finished. */
export function reportToParent(draft: Draft, job: JobRecord, atMs: number): void {
  const family = findFamily(draft, job);
  if (family === undefined) return;
  const { parent, child, onFailure } = family;
  if (!isLinked(draft, parent, child, 'unprocessed')) return;
  const ignored = { status: 'ignored', value: job.bull?.failedReason ?? '' } as const;
  if (job.state === 'done')
    setLink(draft, parent, child, { status: 'processed', value: getResult(job) });
  else if (onFailure === 'fail') failParent(draft, parent, child, atMs);
  else if (onFailure === 'drop') setLink(draft, parent, child);
  else if (onFailure !== 'wait') setLink(draft, parent, child, ignored);
  if (job.state !== 'done' && onFailure === 'continue') releaseParent(draft, parent, atMs);
  else if (job.state === 'done' || onFailure !== 'fail')
    releaseIfChildrenEnded(draft, parent, atMs);
}

/** The parent fails at its next claim, so that a worker emits the event and notifies its parent. */
function failParent(draft: Draft, parent: JobRecord, child: JobRef, atMs: number): void {
  setLink(draft, parent, child, { status: 'failed' });
  const state = getBullState(parent);
  if (state === 'failed') return;
  const deferredFailure = truncateUtf8(`child ${toJobKey(child)} failed`, bullReasonMaxBytes);
  const doomed = withBullFields(draft, parent, { deferredFailure });
  if (state === 'delayed') enqueue(draft, doomed, { isFirst: hasNoPriority(parent) });
  else {
    replaceJob(draft, parent, doomed);
    releaseParent(draft, doomed, atMs);
  }
}

/** Makes the parent wait again for a finished child that is retried. */
export function reopenLink(draft: Draft, job: JobRecord): void {
  const family = findFamily(draft, job);
  if (family === undefined) return;
  const { parent, child } = family;
  if (childStatuses.some(status => isLinked(draft, parent, child, status)))
    setLink(draft, parent, child, { status: 'unprocessed' });
}

/** Makes the parent stop waiting for the job. Returns the parent if it was waiting. */
export function unlinkFromParent(draft: Draft, job: JobRecord): JobRecord | undefined {
  const family = findFamily(draft, job);
  if (family === undefined) return undefined;
  const { parent, child } = family;
  if (!isLinked(draft, parent, child, 'unprocessed')) return undefined;
  setLink(draft, parent, child);
  return parent;
}

export const isSameJob = (a: JobRef, b: JobRef): boolean => a.queue === b.queue && a.id === b.id;
