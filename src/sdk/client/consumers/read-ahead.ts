import { AbortScope } from '../../../common/platform/abort.ts';
import { system } from '../../../common/platform/system.ts';
import type { LogPage } from '../journal/journal-entries.ts';

export type BatchRange = {
  readonly from: number | undefined;
  readonly history: string | undefined;
  readonly limit: number;
};
/** With `mayLag`, the page need only reflect the consumer's last commit. */
type ReadPage<Data> = (
  range: BatchRange,
  signal: AbortSignal,
  mayLag: boolean,
) => Promise<LogPage<Data>>;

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
  readonly #readPage: ReadPage<Data>;
  #confirmation: { readonly epoch: string | undefined; readonly atMs: number } | undefined;
  /** The epoch before the previous batch. */
  #epoch: string | undefined;
  #backlog: Backlog<Data> | undefined;

  constructor(readPage: ReadPage<Data>) {
    this.#readPage = readPage;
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

  async read(range: BatchRange, signal: AbortSignal, mayLag = false): Promise<LogPage<Data>> {
    const isSteady = this.#takeEpoch();
    const batch = isSteady ? await this.#backlog?.take(range) : undefined;
    if (batch !== undefined) return batch;
    this.stop();
    const page = await this.#readPage(range, signal, mayLag);
    if (isSteady) this.#backlog = new Backlog(this.#readPage, page, range.limit, signal);
    return page;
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
  readonly #readPage: ReadPage<Data>;
  readonly #limit: number;
  readonly #scope: AbortScope;
  #from: number | undefined;
  #batches: LogPage<Data>[] = [];
  /** It doubles with each page, so that a backlog that is soon discarded has cost little. */
  #pageBatchCount = 1;
  #nextPage: Promise<LogPage<Data> | undefined> | undefined;

  constructor(readPage: ReadPage<Data>, page: LogPage<Data>, limit: number, signal: AbortSignal) {
    this.#readPage = readPage;
    this.#limit = limit;
    this.#scope = new AbortScope(signal);
    this.#from = page.next;
    this.#readAfter(page);
  }

  /** Returns undefined if the batch needs a read of its own, which also reports any error. */
  async take({ from, limit }: BatchRange): Promise<LogPage<Data> | undefined> {
    if (from !== this.#from || limit !== this.#limit) return undefined;
    if (this.#batches.length === 0) {
      const page = await this.#nextPage;
      this.#batches = page === undefined ? [] : splitPage(page, limit);
      this.#readAfter(page?.next === undefined ? undefined : this.#batches.at(-1));
    }
    const batch = this.#batches.shift();
    this.#from = batch?.next;
    return batch;
  }

  stop(): void {
    this.#scope.abort();
  }

  #readAfter(batch: LogPage<Data> | undefined): void {
    this.#nextPage = undefined;
    if (batch?.next === undefined || batch.next + this.#limit > batch.last) return;
    const countMax = Math.max(1, Math.floor(pageMaxEntries / this.#limit));
    this.#pageBatchCount = Math.min(countMax, 2 * this.#pageBatchCount);
    const limit = this.#pageBatchCount * this.#limit;
    const range = { from: batch.next, history: batch.history, limit };
    this.#nextPage = this.#readPage(range, this.#scope.signal, true).catch(() => undefined);
  }
}

/** Returns the full batches of a page. The last one of the journal is left out: it may yet grow. */
function splitPage<Data>(page: LogPage<Data>, limit: number): LogPage<Data>[] {
  const { entries, next } = page;
  // A page that has ended at its size limit is a batch, however few entries it has.
  if (next !== undefined && entries.length <= limit) return [page];
  const batches: LogPage<Data>[] = [];
  const usableCount = next === undefined ? entries.length - 1 : entries.length;
  for (let end = limit; end <= usableCount; end += limit) {
    const batchNext = (entries[end - 1]?.seq ?? 0) + 1;
    batches.push({ ...page, entries: entries.slice(end - limit, end), next: batchNext });
  }
  return batches;
}
