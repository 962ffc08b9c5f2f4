/* The rules for selecting journal entries, which storage, servers and clients share. */

export const streamNameMaxBytes = 256;
export const pageMaxEntries = 10_000;
/** Servers cache pages without a filter in blocks of this many entries, unless they are grouped. */
export const cachedBlockEntries = 32;
export const streamNameRule = `1 to ${streamNameMaxBytes} bytes of text without control characters`;

export const isStreamName = (name: string): boolean =>
  /^[^\p{Cc}\p{Cs}]+$/u.test(name) && Buffer.byteLength(name) <= streamNameMaxBytes;

export const consumerNameMaxLength = 100;
export const consumerNameRule = `1 to ${consumerNameMaxLength} letters, digits or the characters . _ : -`;

export const isConsumerName = (name: string): boolean =>
  /^[\w.:-]+$/.test(name) && name.length <= consumerNameMaxLength;

/** The lock that the active process of a consumer holds. Grants on it cover the consumer too. */
export const toConsumerLock = (name: string): string => `consumers:${name}`;

export type StreamFilter = {
  /** Selects the entries of this stream. */
  readonly stream?: string | undefined;
  /** Selects the entries of all streams whose names start with this text. */
  readonly prefix?: string | undefined;
};

export type JournalFilter = StreamFilter & {
  /** Selects the entries from this time on, in milliseconds since 1970. */
  readonly sinceMs?: number | undefined;
  /** Selects the entries before this time. */
  readonly untilMs?: number | undefined;
};

/** The batches that pass a filter and overlap an inclusive range of sequence numbers. */
export type BatchSelection = JournalFilter & {
  readonly firstSeq: number;
  readonly lastSeq: number;
  readonly isDescending?: boolean | undefined;
};

export const isFiltered = ({ stream, prefix, sinceMs, untilMs }: JournalFilter): boolean =>
  (stream ?? prefix ?? sinceMs ?? untilMs) !== undefined;

/** Whether the filter accepts any time from `minMs` to `maxMs`. */
export const overlapsPeriod = (filter: JournalFilter, minMs: number, maxMs: number): boolean =>
  (filter.sinceMs === undefined || maxMs >= filter.sinceMs) &&
  (filter.untilMs === undefined || minMs < filter.untilMs);

export const matchesStream = (filter: StreamFilter, stream: string | undefined): boolean =>
  (filter.stream === undefined || stream === filter.stream) &&
  (filter.prefix === undefined || stream?.startsWith(filter.prefix) === true);

export const matchesFilter = (
  filter: JournalFilter,
  { stream, wallMs }: { readonly stream?: string | undefined; readonly wallMs: number },
): boolean => matchesStream(filter, stream) && overlapsPeriod(filter, wallMs, wallMs);

/** Returns a selection of another range. */
export const withRange = (
  { stream, prefix, sinceMs, untilMs, isDescending }: Omit<BatchSelection, 'firstSeq' | 'lastSeq'>,
  firstSeq: number,
  lastSeq: number,
): BatchSelection => ({ stream, prefix, sinceMs, untilMs, isDescending, firstSeq, lastSeq });

/** Returns what remains of a selection once the entries from `firstSeq` to `lastSeq` are read. */
export const continueAfter = (
  selection: BatchSelection,
  { firstSeq, lastSeq }: Pick<BatchSelection, 'firstSeq' | 'lastSeq'>,
): BatchSelection =>
  selection.isDescending
    ? withRange(selection, selection.firstSeq, firstSeq - 1)
    : withRange(selection, lastSeq + 1, selection.lastSeq);

export const narrowToRange = (
  selection: BatchSelection,
  { firstSeq, lastSeq }: Pick<BatchSelection, 'firstSeq' | 'lastSeq'>,
): BatchSelection =>
  withRange(
    selection,
    Math.max(selection.firstSeq, firstSeq),
    Math.min(selection.lastSeq, lastSeq),
  );

/** Names a filter in a list. Users copy the name into commands, so a prefix gets no `*`. */
export const describeStreamFilter = ({ stream, prefix }: StreamFilter): string =>
  stream ?? (prefix === undefined ? '(all entries)' : `${prefix} (prefix)`);

/** Whether a prefix is meant as a pattern, and so would select nothing. Other uses of `*` pass. */
export const isPattern = (prefix: string): boolean => /(^|\/)\*+\/|\*$/.test(prefix);

/** Follows the prefix in an error. */
export const patternProblem = 'but * is not a wildcard; a prefix such as logs/ needs none';

/** The limits of a query that reads several small pages. A page must stay below `pageBytes`. */
export const mergedReadLimits = { ranges: 16, pageEntries: 32, pageBytes: 8 * 1024 } as const;
