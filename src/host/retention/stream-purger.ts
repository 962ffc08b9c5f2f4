import { type BatchSelection, narrowToRange } from '../../common/journal-filter.ts';
import { readChunks } from '../../formats/batch-chunks.ts';
import type { ArchivedBatch } from '../../formats/journal-batch.ts';
import { countTrims, type StreamTrim } from '../../machines/journal/retention-state.ts';
import type { JournalState } from '../../machines/journal/state.ts';
import { listedTrimsMax } from '../../machines/journal/trims.ts';
import { getJournalState, type JournalSources } from '../journal/journal-reader.ts';
import { firstVisibleSeq, removeTrimmed } from '../journal/trimmed-entries.ts';

/** Ordinary reads end within these waits. A backup makes the purge fail until it has ended. */
const readerWaitMs = 100;
const readerWaitsMax = 20;
const batchesPerTurn = 100;

type PurgeHooks = {
  readonly purgeLog: () => Promise<void>;
  /** Runs before each file and each wait. It can throw to end the purge. */
  readonly onStep: () => Promise<void>;
};

/** Deletes trimmed streams from this server's files. It rewrites only those that the index names. */
export class StreamPurger {
  readonly #sources: JournalSources;
  /** The trims that are not purged yet. Unlike the state, it keeps their names through an erasure. */
  readonly #pending = new Map<number, StreamTrim>();
  #seenTrims: readonly StreamTrim[] = [];
  /** The last trim whose entries have left the log and all files but the corrupt ones. */
  #sweptTrim = 0;

  constructor(sources: JournalSources) {
    this.#sources = sources;
  }

  get hasWork(): boolean {
    return countTrims(getJournalState(this.#sources.state)) > this.#sources.archive.purgedTrim;
  }

  collect(): void {
    const { trims } = getJournalState(this.#sources.state);
    if (trims === this.#seenTrims) return;
    this.#seenTrims = trims;
    // So many trims are found faster by one search of all files.
    if (this.#pending.size > listedTrimsMax) this.#pending.clear();
    for (const trim of trims) {
      if (trim.number > this.#sources.archive.purgedTrim && !this.#pending.has(trim.number))
        this.#pending.set(trim.number, trim);
    }
  }

  /** Resolves once the entries of all earlier trims have left the log and the archive. */
  async purge({ purgeLog, onStep }: PurgeHooks): Promise<void> {
    if (!this.hasWork) return;
    const { archive, state } = this.#sources;
    const [journal, haveReadersEnded] = [getJournalState(state), archive.watchHolds()];
    const selections = this.#listSelections(journal);
    // A repair may never come, and each attempt could cost a snapshot.
    if (this.#sweptTrim === countTrims(journal)) this.#requireReadable(selections);
    try {
      if (await this.#isInLog(Math.max(...selections.map(({ lastSeq }) => lastSeq))))
        await purgeLog();
    } finally {
      // On a full disk, this frees the space for the next attempt's snapshot.
      await this.#waitFor(haveReadersEnded, onStep);
      for (const file of [...archive.files]) {
        const parts = selectWithin(selections, file);
        if (parts.length > 0) await onStep();
        if (await this.#holdsTrimmed(journal, parts))
          await archive.rewrite(file.lastSeq, batches =>
            removeTrimmed(journal, this.#pace(batches)),
          );
      }
    }
    this.#sweptTrim = countTrims(journal);
    this.#requireReadable(selections);
    await archive.setPurgedTrim(countTrims(journal));
    for (const number of this.#pending.keys())
      if (number <= archive.purgedTrim) this.#pending.delete(number);
  }

  #requireReadable(selections: readonly BatchSelection[]): void {
    const { corruptRanges } = this.#sources.archive;
    if (corruptRanges.some(range => selectWithin(selections, range).length > 0))
      throw new Error(
        'a corrupt archive file may hold trimmed streams until a peer has replaced it',
      );
  }

  /** One read of a file can hold 10,000 batches, and a write needs several turns of the event loop. */
  async *#pace(batches: AsyncIterable<ArchivedBatch>): AsyncGenerator<ArchivedBatch> {
    let count = 0;
    for await (const batch of batches) {
      yield batch;
      if (++count % batchesPerTurn === 0) await this.#sources.timers.yieldToEventLoop();
    }
  }

  #listSelections(journal: JournalState): BatchSelection[] {
    this.collect();
    const selections: BatchSelection[] = [];
    for (
      let number = this.#sources.archive.purgedTrim + 1;
      number <= countTrims(journal);
      number += 1
    ) {
      const trim = this.#pending.get(number);
      if (trim === undefined || trim.prefix === '')
        return [{ prefix: '', firstSeq: 1, lastSeq: journal.lastSeq }];
      selections.push({
        stream: trim.stream,
        prefix: trim.prefix,
        firstSeq: trim.first,
        lastSeq: trim.before - 1,
      });
    }
    return selections;
  }

  /** Whether the log may still hold entry `seq`. */
  async #isInLog(seq: number): Promise<boolean> {
    const { archive, log } = this.#sources;
    try {
      for await (const { index } of archive.read(seq)) return index >= log.firstIndex;
    } catch {
      // If the file cannot be read, assume the worst.
    }
    return true;
  }

  async #waitFor(haveReadersEnded: () => boolean, onStep: () => Promise<void>): Promise<void> {
    for (let waitCount = 0; !haveReadersEnded(); waitCount += 1) {
      if (waitCount === readerWaitsMax)
        throw new Error(
          'trimmed streams are still in the archive, because a backup or a peer is reading them',
        );
      await onStep();
      await new Promise<void>(resolve => this.#sources.timers.after(readerWaitMs, resolve));
    }
    // This also waits for a repair that began before the trim.
    await this.#sources.archive.drop();
  }

  async #holdsTrimmed(journal: JournalState, parts: readonly BatchSelection[]): Promise<boolean> {
    const { archive } = this.#sources;
    for (const part of parts.filter(({ lastSeq }) => lastSeq >= (archive.firstSeq ?? 1))) {
      for await (const batches of readChunks(part, 1, (rest, count) => archive.select(rest, count)))
        if (batches.some(batch => batch.firstSeq < firstVisibleSeq(journal, batch))) return true;
    }
    return false;
  }
}

const selectWithin = (
  selections: readonly BatchSelection[],
  range: Pick<BatchSelection, 'firstSeq' | 'lastSeq'>,
): BatchSelection[] =>
  selections
    .map(selection => narrowToRange(selection, range))
    .filter(part => part.firstSeq <= part.lastSeq);
