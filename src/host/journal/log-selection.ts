import { decode } from '../../common/codec/codec.ts';
import { traceCodec } from '../../common/codec/trace-codec.ts';
import type { BatchSelection } from '../../common/journal-filter.ts';
import { type BatchChunk, chunkMaxBatches, takeChunk } from '../../formats/batch-chunks.ts';
import { type ArchivedBatch, continueAfterBatch, isSelected } from '../../formats/journal-batch.ts';
import { extendChecksum, extendChecksumByWords } from '../../machines/journal/checksum.ts';
import type { LogPlace } from '../../machines/journal/position-table.ts';
import {
  createBatchLookup,
  getJournal,
  getJournalState,
  type JournalSources,
  LogCompactedError,
  readLogEntries,
  UnreadableJournalError,
} from './journal-reader.ts';

/** A chunk with fewer bytes takes too little time to delay the messages of peers. */
const uninterruptedMaxBytes = 64 * 1024;

/** Reads about the first `count` selected entries, none of which may be archived yet. */
export async function selectFromLog(
  sources: JournalSources,
  selection: BatchSelection,
  count: number,
): Promise<BatchChunk> {
  const { state, log, timers } = sources;
  const table = getJournal(state).places;
  // The additional place tells whether the selection continues.
  const found = table.select(selection, Math.min(count, chunkMaxBatches) + 1);
  if (!table.covers(selection.firstSeq) || (found[0]?.index ?? log.firstIndex) < log.firstIndex)
    throw new UnreadableJournalError(
      selection.firstSeq,
      'it is in neither the log nor the archive',
    );
  const { places, rest } = takeChunk(found, selection, count, selection);
  const [first] = places;
  if (first === undefined) return { batches: [], rest };
  const contents = first.sizeBytes === 0 ? [] : await log.readParts(places);
  const batches: ArchivedBatch[] = [];
  let totalBytes = 0;
  for (const place of places) {
    const part = contents[batches.length];
    if (part === undefined || !isIntact(place, part)) break;
    batches.push(toBatch(place, part));
    totalBytes += part.length;
  }
  const lastBatch = batches.at(-1);
  if (lastBatch === undefined) return decodeEntry(sources, selection, first.index);
  // Reads from the in-memory tail resolve immediately.
  if (totalBytes > uninterruptedMaxBytes || batches.length === chunkMaxBatches)
    await timers.yieldToEventLoop();
  const isComplete = batches.length === places.length;
  return { batches, rest: isComplete ? rest : continueAfterBatch(selection, lastBatch) };
}

/** The record's own checksum covers the whole entry, so the journal's running one checks a part. */
function isIntact({ previousChecksum, checksum, traceBytes }: LogPlace, part: Uint8Array): boolean {
  const dataBytes = part.length - traceBytes;
  if (dataBytes <= 0) return false;
  const afterData = extendChecksumByWords(previousChecksum, part, 0, dataBytes);
  return extendChecksum(afterData, part, dataBytes) === checksum;
}

function toBatch(place: LogPlace, part: Uint8Array): ArchivedBatch {
  const { index, term, wallMs, firstSeq, count, stream, traceBytes } = place;
  const data = traceBytes === 0 ? part : part.subarray(0, -traceBytes);
  const trace = traceBytes === 0 ? undefined : decode(traceCodec, part.subarray(-traceBytes));
  return { index, term, wallMs, firstSeq, count, data, stream, trace };
}

/** Reads a whole log entry, because the place of a batch is unknown or has not passed its check. */
async function decodeEntry(
  sources: JournalSources,
  selection: BatchSelection,
  index: number,
): Promise<BatchChunk> {
  const { value: entry } = await readLogEntries(sources, index, index).next();
  await sources.timers.yieldToEventLoop();
  const getBatch = createBatchLookup(entry, getJournalState(sources.state));
  const all: ArchivedBatch[] = [];
  for (const position of getJournal(sources.state).places.fromIndex(index)) {
    if (position.index !== index) break;
    all.push(getBatch(position));
  }
  if (selection.isDescending) all.reverse();
  const lastBatch = all.at(-1);
  // The entry was archived during the read.
  if (lastBatch === undefined) throw new LogCompactedError();
  const batches = all.filter(batch => isSelected(selection, batch));
  return { batches, rest: continueAfterBatch(selection, lastBatch) };
}
