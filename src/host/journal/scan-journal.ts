import { type ArchivedBatch, skipEntriesBefore } from '../../formats/journal-batch.ts';
import { findGapEnd } from './journal-inventory.ts';
import {
  firstRetainedSeq,
  getJournal,
  getJournalState,
  type JournalSources,
  readBatches,
  readLogBatches,
  UnreadableJournalError,
} from './journal-reader.ts';
import { hideTrimmed } from './trimmed-entries.ts';

/* Reads the journal past the entries that a server lacks. */

type Gap = {
  readonly type: 'gap';
  readonly from: number;
  readonly to: number;
  readonly reason: string;
};

/** A batch of journal entries, or a range of unreadable entries with the reason. */
export type JournalChunk = { readonly type: 'batch'; readonly batch: ArchivedBatch } | Gap;

/** Like `readBatches`, but leaves out the entries that this server is known to lack. */
export async function* readAvailableBatches(
  sources: JournalSources,
  from: number,
  throughSeq = getJournal(sources.state).lastSeq,
): AsyncGenerator<ArchivedBatch> {
  const findResumeSeq = (seq: number, error: Error): number => {
    const gapEnd = findGapEnd(sources, seq);
    if (gapEnd === undefined) throw error;
    return gapEnd + 1;
  };
  for await (const chunk of readPastGaps(sources, from, throughSeq, findResumeSeq))
    if (chunk.type === 'batch') yield chunk.batch;
}

/**
 * Yields the batches of a stopped server up to `lastSeq` in order, with a gap in place of each
 * unreadable range.
 */
export async function* scanJournal(
  sources: JournalSources,
  lastSeq = Math.max(getJournalState(sources.state).lastSeq, sources.archive.lastSeq),
): AsyncGenerator<JournalChunk> {
  const { archive, state } = sources;
  const resumeSeqs = [
    ...archive.files.map(({ firstSeq }) => firstSeq),
    ...Array.from(getJournal(state).places.capture(), ({ first }) => first),
    archive.lastSeq + 1,
  ].sort((a, b) => a - b);
  const findResumeSeq = (seq: number): number => {
    const missingEnd = (findGapEnd(sources, seq) ?? Infinity) + 1;
    return Math.min(missingEnd, resumeSeqs.find(other => other > seq) ?? Infinity, lastSeq + 1);
  };
  const chunks = readPastGaps(sources, firstRetainedSeq(sources), lastSeq, findResumeSeq);
  let gap: Gap | undefined;
  for await (const chunk of chunks) {
    if (chunk.type === 'gap') {
      gap = { ...(gap ?? chunk), to: chunk.to };
      continue;
    }
    if (gap !== undefined) yield* fillFromSpares(sources, gap);
    gap = undefined;
    yield chunk;
  }
  if (gap !== undefined) yield* fillFromSpares(sources, gap);
}

async function* readPastGaps(
  sources: JournalSources,
  from: number,
  throughSeq: number,
  findResumeSeq: (seq: number, error: Error) => number,
): AsyncGenerator<JournalChunk> {
  for (let nextSeq = from; nextSeq <= throughSeq;) {
    try {
      for await (const batch of readBatches(sources, nextSeq, throughSeq)) {
        yield { type: 'batch', batch };
        nextSeq = batch.firstSeq + batch.count;
      }
    } catch (error) {
      if (!(error instanceof UnreadableJournalError)) throw error;
      const resumeSeq = findResumeSeq(nextSeq, error);
      yield { type: 'gap', from: nextSeq, to: resumeSeq - 1, reason: error.message };
      nextSeq = resumeSeq;
    }
  }
}

/** A file that a crash or a partial repair has left beside its copy may have entries of a gap. */
async function* fillFromSpares(
  { archive, state }: JournalSources,
  gap: Gap,
): AsyncGenerator<JournalChunk> {
  const spared = archive.mender.readSpares({ firstSeq: gap.from, lastSeq: gap.to });
  let { from } = gap;
  for await (const batch of hideTrimmed(getJournalState(state), spared)) {
    if (batch.firstSeq > from) yield { ...gap, from, to: batch.firstSeq - 1 };
    yield { type: 'batch', batch };
    from = batch.firstSeq + batch.count;
  }
  if (from <= gap.to) yield { ...gap, from };
}

/**
 * Scans exactly the entries of a state that was replayed from a snapshot with `snapshotLastSeq`. The
 * later ones come from the log: after a download, the archive can have more entries, and other ones
 * than an uncommitted end of the log.
 */
export async function* scanReplayedJournal(
  sources: JournalSources,
  snapshotLastSeq: number,
): AsyncGenerator<JournalChunk> {
  yield* scanJournal(sources, snapshotLastSeq);
  const from = Math.max(snapshotLastSeq + 1, firstRetainedSeq(sources));
  const logged = readLogBatches(sources, from, sources.state.appliedIndex);
  for await (const batch of skipEntriesBefore(logged, from)) yield { type: 'batch', batch };
}
