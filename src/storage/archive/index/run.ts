import { LRUCache } from 'lru-cache';
import type { ByteString } from '../../../common/codec/byte-string.ts';
import { decode, type ValueOf } from '../../../common/codec/codec.ts';
import { binarySearch } from '../../../common/collections/binary-search.ts';
import { type BatchSelection, overlapsPeriod } from '../../../common/journal-filter.ts';
import type { SeqRange } from '../../../common/seq-range.ts';
import { mebibyte } from '../../../common/types.ts';
import { CorruptFileError } from '../../fs/frames.ts';
import type { ArchiveFile } from '../archive-file.ts';
import {
  checksumOffset,
  computePageCrc,
  headerCodec,
  indexMagic,
  PageCursor,
  pageBytes,
  type RunIdentity,
} from './format.ts';

const branchCacheMaxBytes = 24 * mebibyte;
const leafCacheMaxBytes = 4 * mebibyte;
/** The memory of a decoded child, without the characters of its name. */
const decodedChildBytes = 64;
/** More than a run can have. It separates the cache keys of two runs. */
const pagesPerRunMax = 2 ** 24;

/** Reads bytes of a run. Resolves to undefined if they are missing. */
export type RunSource = (offset: number, sizeBytes: number) => Promise<Buffer | undefined>;

/** The keys from `low` at the selection's first entry to `high` at its last. */
export type KeyRange = { readonly low: ByteString; readonly high: ByteString };

/** A leaf, and the sequence number in its first key. */
export type Leaf = { readonly ordinal: number; readonly firstSeq: number };

/** The children of a branch, in columns. Their ordinals are consecutive. */
type Branch = {
  firstOrdinal: number;
  readonly names: ByteString[];
  readonly firstSeqs: number[];
  readonly minTimes: number[];
  readonly maxTimes: number[];
};

/** The verified pages of one archive's runs. Leaves have their own limit, so scans evict no branch. */
export class PageCache {
  readonly branches = new LRUCache<number, Branch>({ maxSize: branchCacheMaxBytes });
  readonly leaves = new LRUCache<number, Buffer>({ maxSize: leafCacheMaxBytes });
  runCount = 0;
}

/** A run is damaged, or does not match an archive file. */
export class DamagedRunError extends CorruptFileError {
  readonly run: IndexRun;
  /** Set if a frame has failed its check, whose cause is usually in this file and not in the run. */
  readonly file: ArchiveFile | undefined;

  constructor(run: IndexRun, file?: ArchiveFile) {
    super(`the index of the journal entries from ${run.identity.firstSeq} on is damaged`);
    this.run = run;
    this.file = file;
  }
}

/** Searches one run. Its methods throw a DamagedRunError. */
export class IndexRun {
  readonly identity: RunIdentity;
  header: ValueOf<typeof headerCodec> = { pageCounts: [], minMs: 0, maxMs: 0 };
  /** The entries that the run knows nothing about, because it was built from a damaged file. */
  gaps: readonly SeqRange[] = [];
  readonly #read: RunSource;
  readonly #cache: PageCache;
  readonly #firstCacheKey: number;

  private constructor(identity: RunIdentity, read: RunSource, cache: PageCache) {
    this.identity = identity;
    this.#read = read;
    this.#cache = cache;
    this.#firstCacheKey = pagesPerRunMax * cache.runCount++;
  }

  /** Resolves to undefined if the run is missing, or has a damaged header or another format. */
  static async open(
    identity: RunIdentity,
    read: RunSource,
    cache: PageCache,
  ): Promise<IndexRun | undefined> {
    const page = await read(0, pageBytes);
    if (page === undefined || !isIntact(page, 0, identity)) return undefined;
    if (!page.subarray(0, indexMagic.length).equals(indexMagic)) return undefined;
    const run = new IndexRun(identity, read, cache);
    const start = indexMagic.length + 1;
    run.header = decode(headerCodec, page.subarray(start, start + page.readUInt8(start - 1)));
    return run;
  }

  get leafCount(): number {
    return this.header.pageCounts[0] ?? 0;
  }

  /** Lists the first leaves, in the selection's order, that can hold keys of its period. */
  async listLeaves(keys: KeyRange, selection: BatchSelection, countMax: number): Promise<Leaf[]> {
    const leaves: Leaf[] = [];
    const step = selection.isDescending ? -1 : 1;
    const visit = async (level: number, ordinal: number): Promise<void> => {
      const branch = await this.#getBranch(this.#toPageNumber(level, ordinal));
      const first = Math.max(0, findChild(branch, keys.low, selection.firstSeq));
      const last = findChild(branch, keys.high, selection.lastSeq);
      let at = step < 0 ? last : first;
      for (; at >= first && at <= last && leaves.length < countMax; at += step) {
        if (!overlapsPeriod(selection, branch.minTimes[at] ?? 0, branch.maxTimes[at] ?? 0))
          continue;
        const child = branch.firstOrdinal + at;
        if (level > 1) await visit(level - 1, child);
        else leaves.push({ ordinal: child, firstSeq: branch.firstSeqs[at] ?? 0 });
      }
    };
    await visit(this.header.pageCounts.length - 1, 0);
    return leaves;
  }

  async getLeaf(ordinal: number): Promise<Buffer> {
    const key = this.#firstCacheKey + 1 + ordinal;
    const cached = this.#cache.leaves.get(key);
    if (cached !== undefined) return cached;
    // A view would keep the buffer of a larger read in memory.
    const page = Buffer.allocUnsafeSlow(pageBytes);
    page.set(await this.#readPages(1 + ordinal, 1));
    this.#cache.leaves.set(key, page, { size: pageBytes });
    return page;
  }

  /** Reads consecutive leaves, and bypasses the cache. */
  readLeaves(firstOrdinal: number, count: number): Promise<Buffer> {
    return this.#readPages(1 + firstOrdinal, count);
  }

  #toPageNumber(level: number, ordinal: number): number {
    let pageNumber = 1 + ordinal;
    for (let lower = 0; lower < level; lower += 1) pageNumber += this.header.pageCounts[lower] ?? 0;
    return pageNumber;
  }

  #getBranch(pageNumber: number): Branch | Promise<Branch> {
    return (
      this.#cache.branches.get(this.#firstCacheKey + pageNumber) ?? this.#loadBranch(pageNumber)
    );
  }

  async #loadBranch(pageNumber: number): Promise<Branch> {
    const cursor = new PageCursor(await this.#readPages(pageNumber, 1));
    const branch: Branch = {
      firstOrdinal: 0,
      names: [],
      firstSeqs: [],
      minTimes: [],
      maxTimes: [],
    };
    while (cursor.advance()) {
      const { firstSeq, minMs, maxMs, ordinal } = cursor.readChild();
      branch.firstOrdinal = ordinal - branch.names.length;
      branch.names.push(cursor.readName());
      branch.firstSeqs.push(firstSeq);
      branch.minTimes.push(minMs);
      branch.maxTimes.push(maxMs);
    }
    const sizeBytes = branch.names.reduce((sum, { length }) => sum + decodedChildBytes + length, 0);
    this.#cache.branches.set(this.#firstCacheKey + pageNumber, branch, {
      size: pageBytes / 4 + sizeBytes,
    });
    return branch;
  }

  async #readPages(firstNumber: number, count: number): Promise<Buffer> {
    const pages = await this.#read(firstNumber * pageBytes, count * pageBytes);
    if (pages === undefined) throw new DamagedRunError(this);
    for (let at = 0; at < count; at += 1) {
      if (!isIntact(pages.subarray(at * pageBytes), firstNumber + at, this.identity))
        throw new DamagedRunError(this);
    }
    return pages;
  }
}

const isIntact = (page: Buffer, pageNumber: number, identity: RunIdentity): boolean =>
  computePageCrc(page, pageNumber, identity) === page.readUInt32LE(checksumOffset);

/** Returns the last child whose first key is at most the given one, or -1. */
const findChild = ({ names, firstSeqs }: Branch, name: ByteString, seq: number): number =>
  binarySearch(0, names.length, at => {
    const other = names[at] ?? '';
    return other === name ? (firstSeqs[at] ?? 0) > seq : other > name;
  }) - 1;
