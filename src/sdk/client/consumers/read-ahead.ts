import { assert } from '../../../common/assert.ts';
import { AbortScope } from '../../../common/platform/abort.ts';
import { system } from '../../../common/platform/system.ts';
import {
  type AppendPage,
  type BatchLimits,
  type BatchPage,
  cutBatch,
  splitAppend,
  toReadLimit,
} from './whole-appends.ts';

type PageStart = { readonly from: number | undefined; readonly history: string | undefined };
export type PageRange = PageStart & { readonly limit: number };
export type BatchRange = PageStart & BatchLimits;

type PageSource<Data> = {
  /** With `mayLag`, the page need only reflect the consumer's last commit. */
  readPage(range: PageRange, signal: AbortSignal, mayLag: boolean): Promise<AppendPage<Data>>;
  /** Whether an entry is known to belong to the same append as the one before it. */
  continuesAppend(seq: number, signal: AbortSignal): Promise<boolean>;
};

/** A page has as many whole batches as fit into this number of entries, and at least one. */
const pageMaxEntries = 1000;
/** A commit vouches for the next batch only if the handler has blocked no longer than this since. */
const confirmationMaxAgeMs = 20;

/**
 * Reads the batches of a consumer. While it is behind, they come from large pages that are read
 * during its handler and commits. They are the batches that single reads would return, because each
 * commit reports the journal's epoch, and a trim or a restore in between discards the pages.
 */
export class ReadAhead<Data> {
  readonly #source: PageSource<Data>;
  #confirmation: { readonly epoch: string | undefined; readonly atMs: number } | undefined;
  /** The epoch before the previous batch. */
  #epoch: string | undefined;
  #backlog: Backlog<Data> | undefined;
  /** Entries of the append that was split last. No page shows that split after a trim up to it. */
  #split = { first: 0, last: 0 };

  constructor(source: PageSource<Data>) {
    this.#source = source;
  }

  /** Records the epoch of a commit. It expires at once, because the handler may go on to trim. */
  confirm(epoch: string | undefined): void {
    const confirmation = { epoch, atMs: system.now() };
    this.#confirmation = confirmation;
    system.setImmediate(() => {
      if (this.#confirmation === confirmation) this.#confirmation = undefined;
    });
  }

  /** Whether the last commit is so recent that the handler cannot have trimmed since. */
  get hasJustCommitted(): boolean {
    const { atMs = Number.NEGATIVE_INFINITY } = this.#confirmation ?? {};
    return system.now() - atMs <= confirmationMaxAgeMs;
  }

  async read(range: BatchRange, signal: AbortSignal, mayLag = false): Promise<BatchPage<Data>> {
    const isSteady = this.#takeEpoch();
    let batch = isSteady ? await this.#backlog?.take(range) : undefined;
    if (batch === undefined) {
      this.stop();
      batch = await this.#readAlone(range, signal, mayLag);
      if (isSteady) this.#backlog = new Backlog(this.#source, batch, range, signal);
    }
    const { entries, next = 0, isSplit } = batch;
    if (isSplit) this.#split = { first: next - entries.length, last: next };
    return batch;
  }

  async #readAlone(
    range: BatchRange,
    signal: AbortSignal,
    mayLag: boolean,
  ): Promise<BatchPage<Data>> {
    const { from, history, size, limit } = range;
    const read = async (count: number) => {
      const pageRange = { from, history, limit: toReadLimit(count) };
      return cutBatch(await this.#source.readPage(pageRange, signal, mayLag), 0, range);
    };
    const batch = (await read(size)) ?? (await read(limit));
    assert(batch !== undefined, 'a read of the whole limit shows where its batch ends');
    const seq = batch.entries[0]?.seq;
    if (seq === undefined || batch.entries.length <= size) return batch;
    // The rest of a split append must shrink too, or a handler that fails on it would never pass it.
    const { first, last } = this.#split;
    const isRest =
      (first <= seq && seq <= last) || (await this.#source.continuesAppend(seq, signal));
    return isRest ? splitAppend(batch, 0, size) : batch;
  }

  /** Cancels the read in flight, and frees the pages. */
  stop(): void {
    this.#backlog?.stop();
    this.#backlog = undefined;
  }

  /** Returns whether a commit has just shown that no entry was removed since the previous batch. */
  #takeEpoch(): boolean {
    const previousEpoch = this.#epoch;
    this.#epoch = this.hasJustCommitted ? this.#confirmation?.epoch : undefined;
    this.#confirmation = undefined;
    return this.#epoch !== undefined && this.#epoch === previousEpoch;
  }
}

/** The batches that follow a page. It holds one page, and reads the next. */
class Backlog<Data> {
  readonly #source: PageSource<Data>;
  readonly #limits: BatchLimits;
  readonly #scope: AbortScope;
  #from: number | undefined;
  #batches: BatchPage<Data>[] = [];
  /** It doubles with each page, so that a backlog that is soon discarded has cost little. */
  #pageBatchCount = 1;
  #nextPage: Promise<AppendPage<Data> | undefined> | undefined;

  constructor(
    source: PageSource<Data>,
    page: BatchPage<Data>,
    limits: BatchLimits,
    signal: AbortSignal,
  ) {
    this.#source = source;
    this.#limits = limits;
    this.#scope = new AbortScope(signal);
    this.#from = page.next;
    this.#readAfter(page);
  }

  /** Returns undefined if the batch needs a read of its own, which also reports any error. */
  async take({ from, size }: BatchRange): Promise<BatchPage<Data> | undefined> {
    if (from !== this.#from || size !== this.#limits.size) return undefined;
    if (this.#batches.length === 0) {
      const page = await this.#nextPage;
      this.#batches = page === undefined ? [] : splitPage(page, this.#limits);
      this.#readAfter(page?.next === undefined ? undefined : this.#batches.at(-1));
    }
    const batch = this.#batches.shift();
    this.#from = batch?.next;
    return batch;
  }

  stop(): void {
    this.#scope.abort();
  }

  #readAfter(batch: BatchPage<Data> | undefined): void {
    const { size, limit: appendMax } = this.#limits;
    this.#nextPage = undefined;
    if (batch?.next === undefined || batch.next + size > batch.last) return;
    const countMax = Math.max(1, Math.floor(pageMaxEntries / size));
    this.#pageBatchCount = Math.min(countMax, 2 * this.#pageBatchCount);
    const limit = toReadLimit(Math.max(appendMax, this.#pageBatchCount * size));
    const range = { from: batch.next, history: batch.history, limit };
    this.#nextPage = this.#source.readPage(range, this.#scope.signal, true).catch(() => undefined);
  }
}

/** Returns the full batches of a page. The last one of the journal is left out: it may yet grow. */
function splitPage<Data>(page: AppendPage<Data>, limits: BatchLimits): BatchPage<Data>[] {
  const { entries, next } = page;
  const batches: BatchPage<Data>[] = [];
  // A page that has ended at its size limit begins with a batch, however few entries it has.
  const isFull = (start: number): boolean =>
    entries.length > start + limits.size || (batches.length === 0 && next !== undefined);
  for (let start = 0; isFull(start);) {
    const batch = cutBatch(page, start, limits);
    // A longer batch may be the rest of a split append, which only a read of its own finds out.
    if (batch?.next === undefined || batch.entries.length > limits.size) break;
    batches.push(batch);
    start += batch.entries.length;
  }
  return batches;
}
