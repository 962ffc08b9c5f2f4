import { type ArrayChunk, findArrayChunks } from '../../common/codec/split-json-array.ts';
import { readStoredBatch, splitValidBatch } from '../../common/codec/stored-json.ts';
import type { ArchivedBatch } from '../../formats/journal-batch.ts';
import type { Timers } from '../core/environment.ts';

/** A read splits and validates a batch in chunks of up to about this size, and only those that it needs. */
export const batchChunkBytes = 64 * 1024;
/** A smaller batch has smaller chunks, so that a read of one entry splits little else. */
const chunksPerBatchMin = 48;
/** How many large batches have their chunks remembered. The list of one takes a few kilobytes. */
const indexedBatchesMax = 512;
const [arrayStart, arrayEnd] = [Buffer.from('['), Buffer.from(']')];

/** Consecutive entries of a batch. `offset` is the position of the first within the batch. */
export type BatchPart = {
  readonly offset: number;
  readonly payloads: readonly Uint8Array[];
  readonly isWhole: boolean;
};

/** Undefined if the batch is not a well-formed array of `count` elements. */
type ChunkIndex = Promise<readonly ArrayChunk[] | undefined>;

/** The indexes of each server's large batches, oldest first. Concurrent reads share one. */
const indexesByServer = new WeakMap<object, Map<string, ChunkIndex>>();

/**
 * Yields the entries of a large batch in parts, from the part that holds position `from`. It yields to
 * the event loop in between. `server` identifies the journal to which the batch belongs. A batch with
 * malformed JSON, as 0.3.0 could store it, comes whole.
 */
export async function* readLargeBatch(
  { server, timers }: { readonly server: object; readonly timers: Timers },
  batch: ArchivedBatch,
  from: number,
  direction: 1 | -1 = 1,
): AsyncGenerator<BatchPart> {
  const chunks = (await getChunkIndex(server, timers, batch)) ?? [];
  const first = chunks.findLastIndex(({ firstElement }) => firstElement <= from);
  const needed = direction < 0 ? chunks.slice(0, first + 1).reverse() : chunks.slice(first);
  for (const { start, end, firstElement } of needed) {
    await timers.yieldToEventLoop();
    const array = Buffer.concat([arrayStart, batch.data.subarray(start, end), arrayEnd]);
    const payloads = splitValidBatch(array);
    if (payloads === undefined) break;
    yield { offset: firstElement, payloads, isWhole: false };
    if (end === needed.at(-1)?.end) return;
  }
  yield { offset: 0, payloads: readStoredBatch(batch.data), isWhole: true };
}

function getChunkIndex(server: object, timers: Timers, batch: ArchivedBatch): ChunkIndex {
  const indexes = indexesByServer.get(server) ?? new Map<string, ChunkIndex>();
  indexesByServer.set(server, indexes);
  // A trim rewrites a batch with a later first entry.
  const key = [batch.term, batch.index, batch.firstSeq, batch.data.length].join();
  const index = indexes.get(key) ?? buildChunkIndex(timers, batch);
  indexes.delete(key);
  indexes.set(key, index);
  const [oldestKey = key] = indexes.keys();
  if (indexes.size > indexedBatchesMax) indexes.delete(oldestKey);
  return index;
}

async function buildChunkIndex(timers: Timers, { data, count }: ArchivedBatch): ChunkIndex {
  const chunkBytes = Math.min(batchChunkBytes, Math.ceil(data.length / chunksPerBatchMin));
  const index = await timers.scheduler.run(data.length, findArrayChunks(data, chunkBytes));
  return index?.elementCount === count ? index.chunks : undefined;
}
