import { decode, encode } from '../../common/codec/codec.ts';
import { count } from '../../common/codec/codecs.ts';
import { mebibyte } from '../../common/types.ts';
import type { Draft, Slot } from '../contract/draft.ts';
import { type JobRecord, toQueueKey } from './job.ts';
import { type JobsState, jobsSlot } from './state.ts';

/*
 * The custom IDs of the done jobs that retention has removed, so that adding such a job again does not
 * repeat its work. An ID has the record and the limits of an idempotency key. A change to the table
 * cannot be undone, so only timers and commits make one.
 */

const lifetimeMs = 24 * 60 * 60 * 1000;
/** A younger ID is not dropped to make room. */
const retentionMinMs = 10 * 60 * 1000;
const tableMaxBytes = 64 * mebibyte;
const quotaShare = 1 / 4;
/** More than one, so that a table shrinks after a burst has taken it over its limit. */
const dropsPerIdMax = 4;

const numberCodec = count();

/** The jobs whose IDs a transaction will store when it commits, by ID. */
const pendingSlot: Slot<Map<string, JobRecord>> = { name: 'doneIds', create: () => new Map() };

type Content = Pick<JobRecord, 'queue' | 'type' | 'payload'>;
const toFingerprint = ({ queue, type, payload }: Content): string =>
  toQueueKey(queue, toQueueKey(type, payload));

/** Returns the number of the removed job with this ID, whether it had the same content, and when the ID expires. */
export function findDoneId(
  draft: Draft,
  id: string,
  content: Content,
): { readonly number: number; readonly isSame: boolean; readonly expiresAtMs: number } | undefined {
  const pending = draft.findScratch<Map<string, JobRecord>>(pendingSlot)?.get(id);
  if (pending !== undefined) {
    const isSame = toFingerprint(pending) === toFingerprint(content);
    return { number: pending.number, isSame, expiresAtMs: draft.at.nowMs + lifetimeMs };
  }
  const { doneIds } = draft.get(jobsSlot);
  const record = doneIds.size === 0 ? undefined : doneIds.find(id, toFingerprint(content));
  return (
    record && {
      number: decode(numberCodec, record.encodedResult),
      isSame: record.isSame,
      expiresAtMs: record.atMs + lifetimeMs,
    }
  );
}

export function rememberDoneId(draft: Draft, job: JobRecord): void {
  if (job.name === undefined) return;
  const { doneIds } = draft.get(jobsSlot);
  const { nowMs } = draft.at;
  const encodedResult = encode(numberCodec, job.number);
  doneIds.add(job.name, toFingerprint(job), { term: 0, index: 0, atMs: nowMs, encodedResult });
  const maxBytes = Math.min(tableMaxBytes, quotaShare * (draft.quotaBytes ?? Infinity));
  for (let drops = 0; drops < dropsPerIdMax && doneIds.sizeBytes > maxBytes; drops += 1) {
    if (nowMs - (doneIds.oldestAtMs ?? nowMs) < retentionMinMs) return;
    doneIds.dropOldest();
  }
}

/** Like `rememberDoneId`, in a transaction that can still abort. */
export function rememberDoneIdOnCommit(draft: Draft, job: JobRecord): void {
  if (job.name === undefined) return;
  draft.scratch(pendingSlot, pendingSlot.create).set(job.name, job);
  draft.onCommit(() => rememberDoneId(draft, job));
}

/** Returns the log time at which the oldest ID expires, or infinity if there is none. */
export const getDoneIdExpiryMs = ({ doneIds }: JobsState): number =>
  (doneIds.oldestAtMs ?? Number.POSITIVE_INFINITY) + lifetimeMs;

/** Drops up to `limit` IDs that have expired, and returns how many. */
export function expireDoneIds(draft: Draft, limit: number): number {
  const state = draft.get(jobsSlot);
  let dropCount = 0;
  for (; dropCount < limit && getDoneIdExpiryMs(state) <= draft.at.nowMs; dropCount += 1)
    state.doneIds.dropOldest();
  if (dropCount > 0) draft.set(jobsSlot, { ...state });
  return dropCount;
}
