import { binarySearch } from '../../common/collections/binary-search.ts';
import { MinimumSearch, type TreeRange } from '../../common/collections/btree-minimum.ts';
import { PersistentMap } from '../../common/collections/persistent-map.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import {
  copyRows,
  joinRows,
  packName,
  packRow,
  RowCursor,
  type StreamRecord,
  skipRow,
} from './stream-rows.ts';

/** One or more streams in the order of their names, up to the `from` of the next page. */
type Page = { readonly from: string; readonly rows: string; readonly size: number };
/** Unlike the pages, these depend only on the streams, and so are equal on all replicas. */
type Totals = { readonly size: number; readonly nameLength: number; readonly nameBytes: number };

/** An update copies its page, and a lookup reads half of it. */
const pageRowsMax = 32;
/** Neighbours are merged while that leaves some room, or each insertion would split them again. */
const mergedRowsMax = 24;

/** The estimated memory of a row without its packed name: its numbers and its share of a page. */
const rowBytes = 16;
/** Below the feature level `packedStreams`, a row counts this much, and two bytes per character. */
const unpackedRowBytes = 120;

const searchBy = (field: 'first' | 'last', sign = 1) =>
  new MinimumSearch<Page>(({ rows }) => {
    let minimum = Number.POSITIVE_INFINITY;
    for (const cursor = new RowCursor(rows); cursor.next();)
      minimum = Math.min(minimum, sign * cursor[field]);
    return minimum;
  });
const [byFirstEntry, byLastEntry] = [searchBy('first'), searchBy('last')];
const byLatestEntry = searchBy('last', -1);

/** An immutable map of streams, sorted by name. It holds pages of packed rows. */
export class StreamMap {
  static readonly empty = new StreamMap(PersistentMap.empty(), {
    size: 0,
    nameLength: 0,
    nameBytes: 0,
  });

  readonly #pages: PersistentMap<Page>;
  readonly #totals: Totals;

  private constructor(pages: PersistentMap<Page>, totals: Totals) {
    this.#pages = pages;
    this.#totals = totals;
  }

  get size(): number {
    return this.#totals.size;
  }

  /** Returns the estimated memory that counts against the quota at a feature level. */
  weigh(level: number): number {
    const { size, nameLength, nameBytes } = this.#totals;
    return level < featureLevels.packedStreams
      ? size * unpackedRowBytes + 2 * nameLength
      : size * rowBytes + nameBytes;
  }

  get(name: string): StreamRecord | undefined {
    const cursor = new RowCursor(this.#pages.getAtOrBefore(name)?.rows ?? '');
    return cursor.find(packName(name))
      ? { name, first: cursor.first, last: cursor.last }
      : undefined;
  }

  has(name: string): boolean {
    return this.get(name) !== undefined;
  }

  with(record: StreamRecord): StreamMap {
    const { name } = record;
    const { from, rows, size } = this.#pages.getAtOrBefore(name) ?? { from: '', rows: '', size: 0 };
    const [packedName, cursor] = [packName(name), new RowCursor(rows)];
    const isKnown = cursor.find(packedName);
    const start = isKnown ? cursor.start : findOffset(rows, name);
    const row = packRow(packedName, record);
    const page = {
      from,
      rows: joinRows(rows.slice(0, start), row, rows.slice(isKnown ? cursor.end : start)),
      size: isKnown ? size : size + 1,
    };
    return new StreamMap(
      page.size > pageRowsMax
        ? withPages(this.#pages, splitPage(page))
        : this.#pages.with(from, page),
      isKnown ? this.#totals : addTotals(this.#totals, 1, name.length, packedName.length),
    );
  }

  without(name: string): StreamMap {
    if (!this.has(name)) return this;
    const steps = this.withoutEnded({ start: name, end: `${name}\0` }, Number.POSITIVE_INFINITY);
    return [...steps].at(-1)?.rest ?? this;
  }

  /** Adds streams in bulk. They must be sorted, and follow those of the map. */
  withLater(records: readonly StreamRecord[]): StreamMap {
    let totals = this.#totals;
    const pages: Page[] = [];
    for (let start = 0; start < records.length; start += mergedRowsMax) {
      const part = records.slice(start, start + mergedRowsMax);
      const rows = part.map(record => {
        const packedName = packName(record.name);
        totals = addTotals(totals, 1, record.name.length, packedName.length);
        return packRow(packedName, record);
      });
      pages.push({ from: part[0]?.name ?? '', rows: joinRows(...rows), size: part.length });
    }
    return new StreamMap(withPages(this.#pages, pages), totals);
  }

  /** Yields the streams whose names are at least `start`, in ascending order. */
  *values(start = ''): Generator<StreamRecord> {
    for (const [from, { rows }] of this.#pages.entries(this.#findPageKey(start))) {
      const cursor = new RowCursor(from < start ? rows.slice(findOffset(rows, start)) : rows);
      while (cursor.next())
        yield { name: cursor.readName(), first: cursor.first, last: cursor.last };
    }
  }

  hasAny(range: TreeRange): boolean {
    const [first] = this.values(range.start);
    return first !== undefined && isInRange(first.name, range);
  }

  /** Whether the first entry of a stream in a range precedes a sequence number. */
  hasBegunBefore(range: TreeRange, before: number): boolean {
    return this.findBegunBefore(range, before) !== undefined;
  }

  /** Returns the name of a stream in a range whose first entry precedes a sequence number. */
  findBegunBefore(range: TreeRange, before: number): string | undefined {
    const pageRange = { start: this.#findPageKey(range.start), end: range.end };
    for (const keys of this.#pages.keysBelow(byFirstEntry, pageRange, before))
      for (const key of keys)
        for (const cursor = new RowCursor(this.#pages.get(key)?.rows ?? ''); cursor.next();)
          if (cursor.first < before && isInRange(cursor.readName(), range))
            return cursor.readName();
    return undefined;
  }

  /** Returns a stream in a range that reaches into the numbers from `first` to `last`. */
  findOverlapping(range: TreeRange, first: number, last: number): StreamRecord | undefined {
    const pageRange = { start: this.#findPageKey(range.start), end: range.end };
    for (const keys of this.#pages.keysBelow(byLatestEntry, pageRange, 1 - first))
      for (const key of keys)
        for (const cursor = new RowCursor(this.#pages.get(key)?.rows ?? ''); cursor.next();)
          if (cursor.last >= first && cursor.first <= last && isInRange(cursor.readName(), range))
            return { name: cursor.readName(), first: cursor.first, last: cursor.last };
    return undefined;
  }

  /** Counts the streams in a range. Beyond two pages, the result depends on the replica. */
  estimateCount(range: TreeRange): number {
    const pageCount = this.#pages.count(this.#findPageKey(range.start), range.end);
    if (pageCount > 2) return Math.ceil((pageCount * this.size) / this.#pages.size);
    let count = 0;
    for (const { name } of this.values(range.start)) {
      if (!isInRange(name, range)) break;
      count += 1;
    }
    return count;
  }

  /**
   * Removes the streams in a range that end before a sequence number, one page at a time. Yields
   * the map so far, and the page's removed streams in ascending order.
   */
  *withoutEnded(
    range: TreeRange,
    before: number,
  ): Generator<{ readonly rest: StreamMap; readonly removed: readonly StreamRecord[] }> {
    let [pages, totals] = [this.#pages, this.#totals];
    const pageRange = { start: this.#findPageKey(range.start), end: range.end };
    for (const keys of this.#pages.keysBelow(byLastEntry, pageRange, before)) {
      // The first search reads every page, so the caller must be able to pause without a match too.
      if (keys.length === 0) yield { rest: new StreamMap(pages, totals), removed: [] };
      for (const key of keys) {
        // The page may have been merged into the previous one meanwhile.
        const { page, removed, nameBytes } = removeRows(
          pages.getAtOrBefore(key) as Page,
          range,
          before,
        );
        if (removed.length > 0) pages = withSmallerPage(pages, page);
        const nameLength = removed.reduce((sum, { name }) => sum + name.length, 0);
        totals = addTotals(totals, -removed.length, -nameLength, -nameBytes);
        yield { rest: new StreamMap(pages, totals), removed };
      }
    }
  }

  #findPageKey(name: string): string {
    return this.#pages.getAtOrBefore(name)?.from ?? '';
  }
}

const isInRange = (name: string, { start, end }: TreeRange): boolean =>
  name >= start && (end === undefined || name < end);

const addTotals = (
  totals: Totals,
  size: number,
  nameLength: number,
  nameBytes: number,
): Totals => ({
  size: totals.size + size,
  nameLength: totals.nameLength + nameLength,
  nameBytes: totals.nameBytes + nameBytes,
});

const withPages = (pages: PersistentMap<Page>, added: readonly Page[]): PersistentMap<Page> =>
  pages.withAll(added.map(page => [page.from, page]));

function listRowStarts(rows: string): number[] {
  const starts: number[] = [];
  for (let start = 0; start < rows.length; start = skipRow(rows, start)) starts.push(start);
  return starts;
}

/** Returns the offset of the first row whose name is at least `name`. Packed names have another order. */
function findOffset(rows: string, name: string): number {
  const [starts, cursor] = [listRowStarts(rows), new RowCursor(rows)];
  const index = binarySearch(
    0,
    starts.length,
    at => cursor.moveTo(starts[at] ?? 0).readName() >= name,
  );
  return starts[index] ?? rows.length;
}

function splitPage({ from, rows, size }: Page): Page[] {
  const leftSize = size >> 1;
  const start = listRowStarts(rows)[leftSize] ?? 0;
  const rightFrom = new RowCursor(rows).moveTo(start).readName();
  return [
    { from, rows: copyRows(rows.slice(0, start)), size: leftSize },
    { from: rightFrom, rows: copyRows(rows.slice(start)), size: size - leftSize },
  ];
}

function removeRows({ from, rows }: Page, range: TreeRange, before: number) {
  const [kept, removed]: [string[], StreamRecord[]] = [[], []];
  let nameBytes = 0;
  for (const cursor = new RowCursor(rows); cursor.next();) {
    const name = cursor.last < before ? cursor.readName() : undefined;
    if (name === undefined || !isInRange(name, range)) kept.push(cursor.row);
    else {
      removed.push({ name, first: cursor.first, last: cursor.last });
      nameBytes += cursor.nameBytes;
    }
  }
  return {
    page: { from, rows: copyRows(joinRows(...kept)), size: kept.length },
    removed,
    nameBytes,
  };
}

/** Stores a page that has lost rows, and merges it with its neighbours if they are small enough. */
function withSmallerPage(pages: PersistentMap<Page>, page: Page): PersistentMap<Page> {
  if (page.size === 0) return pages.without(page.from);
  const [[, previous] = []] = pages.entriesBefore(page.from);
  const [[, next] = []] = pages.entries(`${page.from}\0`);
  const mergeable = [
    [previous, page],
    [page, next],
  ] as const;
  for (const [left, right] of mergeable) {
    if (left === undefined || right === undefined || left.size + right.size > mergedRowsMax)
      continue;
    const merged = {
      from: left.from,
      rows: joinRows(left.rows, right.rows),
      size: left.size + right.size,
    };
    return pages.without(right.from).with(left.from, merged);
  }
  return pages.with(page.from, page);
}
