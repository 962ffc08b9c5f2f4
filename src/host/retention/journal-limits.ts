import {
  type BatchSelection,
  narrowToRange,
  overlapsPeriod,
  type StreamFilter,
} from '../../common/journal-filter.ts';
import {
  getJournalState,
  ifUnreadable,
  type JournalSources,
  readUnarchivedBatches,
} from '../journal/journal-reader.ts';
import { findEntry } from '../journal/journal-selection.ts';
import type { JournalUsage } from './journal-usage.ts';

/* Converts limits of age and size to the number of the first entry that they keep. */

/** An entry's time is wrong if it is further than this from the clocks of a majority. */
export const timeToleranceMs = 60_000;

/** The present time, and the last entry whose own time has been checked. */
export type AgeBasis = { readonly nowMs: number; readonly throughSeq: number };

/**
 * Entries expire in the order of their numbers, up to the first young one. An entry that is
 * unreadable or has a time in the future expires together with the next old one.
 */
export async function findAgeLimit(
  sources: JournalSources,
  { nowMs, throughSeq }: AgeBasis,
  maxAgeMs: number,
  filter: StreamFilter & { readonly firstSeq?: number } = {},
): Promise<number> {
  const young = { sinceMs: nowMs - maxAgeMs + 1, untilMs: nowMs + timeToleranceMs };
  const { redated } = getJournalState(sources.state);
  const youngRange = redated.find(({ wallMs }) => overlapsPeriod(young, wallMs, wallMs));
  const lastSeq = Math.min(throughSeq, (youngRange?.first ?? Number.POSITIVE_INFINITY) - 1);
  const oldRange = redated.findLast(
    ({ last, wallMs }) => last <= lastSeq && wallMs < young.sinceMs,
  );
  const firstSeq = Math.max(filter.firstSeq ?? 1, (oldRange?.last ?? 0) + 1);
  const range = { ...filter, firstSeq, lastSeq };
  const youngSeq = (await findReadableEntry(sources, { ...range, ...young })) ?? lastSeq + 1;
  const old = { ...range, lastSeq: youngSeq - 1, untilMs: young.sinceMs, isDescending: true };
  return ((await findReadableEntry(sources, old)) ?? range.firstSeq - 1) + 1;
}

/** Returns the first visible entry from `firstSeq` on, or else `endSeq`. */
export const skipHidden = async (
  sources: JournalSources,
  firstSeq: number,
  endSeq: number,
): Promise<number> =>
  (await findEntry(sources, { firstSeq, lastSeq: endSeq - 1 }).catch(ifUnreadable(firstSeq))) ??
  endSeq;

/** Like `findEntry`, but passes over missing entries, which would otherwise stop retention for ever. */
async function findReadableEntry(
  sources: JournalSources,
  selection: BatchSelection,
): Promise<number | undefined> {
  const found = await findEntry(sources, selection).catch(ifUnreadable(null));
  if (found !== null) return found;
  const { archive } = sources;
  const unarchived = { firstSeq: archive.lastSeq + 1, lastSeq: selection.lastSeq };
  const parts = [...archive.listReadable(), unarchived];
  for (const part of selection.isDescending ? parts.reverse() : parts) {
    const seq = await findEntry(sources, narrowToRange(selection, part)).catch(
      ifUnreadable(undefined),
    );
    if (seq !== undefined) return seq;
  }
  return undefined;
}

/** Counts single batches, in the archive and in the Raft log. */
export function findExactSizeLimit(
  sources: JournalSources,
  usage: JournalUsage,
  maxBytes: number,
): Promise<number> {
  usage.forgetRemoved();
  // The sizes are unknown for a lost file, and for log entries that a loaded snapshot covers.
  return usage.findSizeLimit('', maxBytes).catch(() => findLogSizeLimit(sources, maxBytes));
}

/** Counts the entries that are only in the Raft log. */
async function findLogSizeLimit(sources: JournalSources, maxBytes: number): Promise<number> {
  const sizes: { readonly endSeq: number; readonly sizeBytes: number }[] = [];
  for await (const batch of readUnarchivedBatches(sources, sources.state.appliedIndex)) {
    sizes.push({ endSeq: batch.firstSeq + batch.count, sizeBytes: batch.data.length });
  }
  let totalBytes = 0;
  for (const { endSeq, sizeBytes } of sizes.reverse()) {
    totalBytes += sizeBytes;
    if (totalBytes > maxBytes) return endSeq;
  }
  return 1;
}
