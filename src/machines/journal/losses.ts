import { MinimumSearch } from '../../common/collections/btree-minimum.ts';
import { describeLostRange, type LossOption } from '../../common/errors/journal-loss.ts';
import type { BatchSelection, StreamFilter } from '../../common/journal-filter.ts';
import type { RemovedScope } from '../../common/journal-position.ts';
import type { DeletionMark } from './deletion-marks.ts';
import { listErased } from './erased-marks.ts';
import { type Floor, findFloor, fromFloorKey, listCovering, toFloorKey } from './floors.ts';
import { findGroupFloor, findHighestGroupFloor } from './groups.ts';
import { skipUnused } from './histories.ts';
import { listLostFor } from './lost-ranges.ts';
import { getDeletionMarks, getUnmarkedFloors } from './removals.ts';
import type { JournalState } from './state.ts';
import { listNameRanges, toNameRange } from './streams.ts';

/* Decides whether a reader can continue. "Losses" in docs/internals/journal.md has the argument. */

export type JournalReader = StreamFilter & {
  /** The first sequence number that the reader has not passed. */
  readonly from: number;
  /** The reader accepts the removals up to this one (`countRemovals`), as it began after them. */
  readonly asOf?: number | undefined;
  /** Limits `asOf` to deleted streams. A `from` of 0 is then the start of each remaining stream. */
  readonly needsStarts?: boolean | undefined;
  /**
   * Whether `from - 1` is the reader's last entry of `stream`, or 0 if it has none. The deletion of
   * the stream is then a loss too, even if the reader has all its entries.
   */
  readonly continuesStream?: boolean | undefined;
  /** Like `continuesStream`, for the first stream of that name that began after this number. */
  readonly beganAfter?: number | undefined;
  /** The end of the reader's page. A lost range beyond it concerns only a later page. */
  readonly through?: number | undefined;
};

export type Loss = {
  /** The reader lacks no entry before this one. */
  readonly firstSeq: number;
  /** The lowest `from` at which the reader can continue. Undefined if its stream has ended. */
  readonly oldest: number | undefined;
  /** The message of the error `forgotten`, without the advice to pass one of `options`. */
  readonly detail: string;
  readonly options: readonly LossOption[];
  /** The part of `detail` that does not name the reader. */
  readonly cause: string;
};

/** Entries that a reader may lack, and the options that accept their loss. */
type Gap = Pick<Loss, 'cause' | 'options' | 'oldest'> & { readonly firstSeq?: number };

/**
 * Returns undefined only if every entry that the reader has yet to get is still there. `firstKept`
 * is the oldest entry that the server retains. It reads only the state, in logarithmic time unless
 * entries were removed beyond the reader's position.
 */
export function findLoss(
  journal: JournalState,
  reader: JournalReader,
  firstKept: number,
): Loss | undefined {
  const { stream, from, continuesStream } = reader;
  const end = stream === undefined ? undefined : describeEnd(journal, stream, reader);
  if (end !== undefined) return toLoss(reader, { cause: end, options: [], oldest: undefined });
  // The start of a stream is that of its present entries, whatever had its name before.
  const start = continuesStream ? findStreamOrigin(journal, stream ?? '') + 1 : from;
  const rest = { ...reader, from: skipUnused(journal, Math.max(from, start)) };
  let latest: RemovedScope = { key: '', last: 0 };
  for (const scope of listRemoved(journal, rest, firstKept))
    if (scope.last > latest.last) latest = scope;
  const { last } = latest;
  const lost = findLostEntries(journal, rest);
  if (last === 0 || isQuiet(journal, reader, last)) return lost && toLoss(reader, lost);
  const canPassAsOf = stream === undefined && reader.asOf === undefined && lost === undefined;
  return toLoss(reader, {
    cause: describeRemoval(reader, latest) + (lost === undefined ? '' : `; also, ${lost.cause}`),
    options: canPassAsOf ? ['allowTruncated', 'asOf'] : ['allowTruncated'],
    oldest: Math.max(last + 1, lost?.oldest ?? 0),
  });
}

/** No `asOf` accepts a lost range, because a page that ends before it is not checked against it. */
function findLostEntries(journal: JournalState, reader: JournalReader): Gap | undefined {
  if (journal.lostRanges.length === 0) return undefined;
  const listThrough = (lastSeq: number) =>
    listLostFor(journal, reader, { firstSeq: reader.from, lastSeq });
  if (listThrough(reader.through ?? journal.lastSeq).next().done) return undefined;
  const parts = [...listThrough(journal.lastSeq)];
  const [first, last] = [parts[0], parts.at(-1)];
  if (first === undefined || last === undefined || isQuiet(journal, reader, last.lastSeq))
    return undefined;
  const cause = `${describeLostRange(first.firstSeq, first.lastSeq)}, and it may need them`;
  return { cause, options: ['allowTruncated'], oldest: last.lastSeq + 1, firstSeq: first.firstSeq };
}

/** Advises no later position, which would also skip the remaining entries before it. */
function describeRemoval(reader: JournalReader, { key, last }: RemovedScope): string {
  const { stream: shortened } = fromFloorKey(key);
  const owner = shortened === undefined ? 'some of its streams' : `the stream "${shortened}"`;
  const entries = reader.stream === undefined ? `entries of ${owner}` : 'its entries';
  return `a deletion, a trim or retention has removed ${entries} before ${last + 1}`;
}

/** Returns the number after which the present stream of a name began, or the next one will. */
export const findStreamOrigin = ({ streams, lastSeq }: JournalState, stream: string): number =>
  (streams.get(stream)?.first ?? lastSeq + 1) - 1;

/**
 * Lists the scopes in which a removal after `asOf` may concern a tail that has reached `from`. They
 * name no stream outside the reader's filter, because its grant may end there.
 */
export function listNewRemovals(
  journal: JournalState,
  { from, asOf, stream, prefix = stream }: JournalReader,
): RemovedScope[] {
  const position = { prefix, from };
  return [
    ...listDeleted(journal, { prefix, from: 1, asOf }),
    ...listShortened(journal, position, journal.firstSeq),
    ...listExpired(journal, position),
  ];
}

const byHighestFloor = new MinimumSearch<Floor>(({ before }) => -before);

/** Yields the scopes in which a reader may lack an entry. */
function* listRemoved(
  journal: JournalState,
  reader: JournalReader,
  firstKept: number,
): Generator<RemovedScope> {
  const { stream, from } = reader;
  if (from > journal.lastSeq) return;
  // A server drops expired entries some time after the removal that allows it.
  const asOf = from > 0 && from < firstKept ? undefined : reader.asOf;
  if (asOf === journal.removalCount && asOf > 0 && !reader.needsStarts) return;
  const record = stream === undefined ? undefined : journal.streams.get(stream);
  if (record === undefined || from < record.first) yield* listDeleted(journal, { ...reader, asOf });
  if (stream === undefined) {
    yield* listShortened(journal, reader, firstKept);
    yield* listExpired(journal, reader);
  }
  if (record === undefined) return;
  const last = Math.min(record.last, findKeptFrom(journal, record.name, firstKept) - 1);
  if (last >= Math.max(from, record.first)) yield { key: toFloorKey(reader), last };
}

const byHighestMark = new MinimumSearch<DeletionMark>(({ last }) => -last);
const byLatestMark = new MinimumSearch<DeletionMark>(({ removal }) => -removal);

/** Yields the scopes of a reader in which a deleted stream may have reached its position. */
export function* listDeleted(
  journal: JournalState,
  reader: JournalReader,
): Generator<RemovedScope> {
  const { from, asOf } = reader;
  const [key, marks] = [toFloorKey(reader), getDeletionMarks(journal)];
  const isNew = ({ removal }: DeletionMark): boolean => removal > (asOf ?? 0);
  for (const mark of listCovering(marks, key))
    if (mark.last >= from && isNew(mark)) yield { key, last: mark.last };
  yield* listErased(journal, key, { from, asOf: asOf ?? 0 });
  // The first position excludes no mark, so a search by it would visit all at each removal.
  const [search, limit] = from > 1 ? [byHighestMark, 1 - from] : [byLatestMark, -(asOf ?? 0)];
  for (const keys of marks.keysBelow(search, toNameRange({ prefix: key }), limit))
    yield* keys.flatMap(inner => marks.get(inner) ?? []).filter(isNew);
  if (asOf !== undefined && (journal.removalCount > 0 || reader.needsStarts)) return;
  const last = findHighestGroupFloor(getUnmarkedFloors(journal), reader) - 1;
  if (last >= from) yield { key, last };
}

/** Yields the floors beyond a position that hide the start of one of a prefix's streams. */
function* listShortened(
  { streams, floors, groupFloors }: JournalState,
  { prefix: filter, from }: JournalReader,
  firstKept: number,
): Generator<RemovedScope> {
  const prefix = filter ?? '';
  const range = toNameRange({ prefix });
  // No table tells where the entries without a stream were.
  const unnamed = Math.max(firstKept, findGroupFloor(groupFloors, undefined));
  if (filter === undefined && unnamed > from) yield { key: '', last: unnamed - 1 };
  const outer = Math.max(firstKept, findFloor(floors, { prefix }));
  if (outer > from && streams.hasBegunBefore(range, outer)) yield { key: prefix, last: outer - 1 };
  for (const keys of floors.keysBelow(byHighestFloor, range, -from))
    for (const { key, before } of keys.flatMap(inner => floors.get(inner) ?? []))
      if (key.endsWith('\0') || streams.hasBegunBefore(toNameRange({ prefix: key }), before))
        yield { key, last: before - 1 };
}

/** Like `listShortened`, for the floors of rules. */
function* listExpired(
  { streams, groupFloors }: JournalState,
  { prefix = '', from }: JournalReader,
): Generator<RemovedScope> {
  const inner = groupFloors.filter(floor => floor.prefix.startsWith(prefix));
  const groups = [{ prefix, before: findGroupFloor(groupFloors, prefix) }, ...inner];
  for (const { prefix: key, before } of groups) {
    const ranges = before > from ? listNameRanges(key, inner) : [];
    if (ranges.some(part => streams.hasBegunBefore(part, before))) yield { key, last: before - 1 };
  }
}

/** Whether the leader has found none of the reader's entries from its position up to `last`. */
const isQuiet = (
  { quietRanges, consumerStarts }: JournalState,
  reader: JournalReader,
  last: number,
): boolean =>
  quietRanges.values().some(
    ({ consumer, stream, prefix, from, before }) =>
      // The search has not seen the deleted streams that its consumer does without.
      reader.from > (consumerStarts.get(consumer)?.lastDeleted ?? 0) &&
      stream === reader.stream &&
      prefix === reader.prefix &&
      from <= reader.from &&
      last < before,
  );

const startAgain = 'discard the snapshot, and read the stream after entry 0';
const emptyStreamLoss =
  'it has no entries. Discard the snapshot only if you meant to delete the stream; otherwise it is ' +
  "all that remains. To avoid this, make trims and rules keep a stream's last entry";

/** Explains why the stream that a reader continues is not the one that has its name now. */
function describeEnd(
  journal: JournalState,
  stream: string,
  { from, asOf, continuesStream, beganAfter }: JournalReader,
): string | undefined {
  if (beganAfter !== undefined && journal.streams.get(stream)?.first !== beganAfter + 1) {
    const [deletion] = listDeleted(journal, { stream, from: beganAfter + 1, asOf });
    if (deletion !== undefined) return 'it was deleted, or has lost all its entries';
  }
  const after = from - 1;
  if (!continuesStream || after === 0) return undefined;
  const record = journal.streams.get(stream);
  if (record === undefined) return emptyStreamLoss;
  if (after < record.first) return `it began at entry ${record.first}; ${startAgain}`;
  return after > record.last ? `it ends at entry ${record.last}; ${startAgain}` : undefined;
}

function toLoss(reader: JournalReader, gap: Gap): Loss {
  const { stream, prefix, from, continuesStream, beganAfter } = reader;
  const { oldest, firstSeq = Math.max(1, from) } = gap;
  // The reader of a whole stream cannot accept a gap.
  const needsAll = gap.options.length > 0 && (continuesStream || beganAfter !== undefined);
  const cause = needsAll
    ? `${gap.cause}; use a snapshot that includes them, or a backup`
    : gap.cause;
  const others = prefix === undefined ? 'the journal' : `the prefix "${prefix}"`;
  const subject = stream === undefined ? others : `the stream "${stream}"`;
  const detail = `cannot continue ${subject} after entry ${from - 1}: ${cause}`;
  return { firstSeq, oldest, cause, detail, options: needsAll ? [] : gap.options };
}

/** Returns a stream of a filter that has lost its first entries, which may have been in a range. */
export function findShortenedStream(
  journal: JournalState,
  { stream, prefix = '' }: StreamFilter,
  { firstSeq: from, lastSeq }: Pick<BatchSelection, 'firstSeq' | 'lastSeq'>,
  firstKept: number,
): string | undefined {
  if (from > lastSeq) return undefined;
  const { streams, groupFloors } = journal;
  if (stream !== undefined) {
    const first = Math.max(from, streams.get(stream)?.first ?? lastSeq + 1);
    return first <= lastSeq && first < findKeptFrom(journal, stream, firstKept)
      ? stream
      : undefined;
  }
  for (const { key, last } of listShortened(journal, { prefix, from }, firstKept)) {
    const name = streams.findBegunBefore(
      toNameRange(fromFloorKey(key)),
      Math.min(last, lastSeq) + 1,
    );
    if (name !== undefined) return name;
  }
  for (const { key, last } of listExpired(journal, { prefix, from }))
    for (const range of listNameRanges(key, groupFloors)) {
      const name = streams.findBegunBefore(range, Math.min(last, lastSeq) + 1);
      if (name !== undefined) return name;
    }
  return undefined;
}

/** Whether a stream's first entry was trimmed, or precedes `firstKept`. */
export function hasLostStart(journal: JournalState, stream: string, firstKept: number): boolean {
  const record = journal.streams.get(stream);
  return record !== undefined && record.first < findKeptFrom(journal, stream, firstKept);
}

/** Returns the number from which no trim, rule or limit has removed an entry of a stream. */
const findKeptFrom = ({ floors, groupFloors }: JournalState, stream: string, firstKept: number) =>
  Math.max(firstKept, findFloor(floors, { stream }), findGroupFloor(groupFloors, stream));
