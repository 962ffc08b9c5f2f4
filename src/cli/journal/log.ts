import { pipeline } from 'node:stream/promises';
import { logTimeSchema } from '../../api/services/log-period.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { formatAdvice, type LossRemedies } from '../../common/errors/journal-loss.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import type { StreamFilter } from '../../common/journal-filter.ts';
import { createTruncatedError, endsWithStream } from '../../common/journal-position.ts';
import { timerMaxMs } from '../../common/types.ts';
import { getSeq } from '../../sdk/client/journal/journal-entries.ts';
import type { QueryParameters } from '../../sdk/client/transport/transport.ts';
import type { ClientOptions } from '../support/access.ts';
import type { Api } from '../support/api.ts';
import { toJsonLine } from '../support/print.ts';
import {
  getData,
  readBounds,
  readPage,
  suggestPrefix,
  type TextPage,
  tailEntries,
  withJournal,
} from './journal.ts';

type LogOptions = ClientOptions &
  StreamFilter & {
    readonly from?: number;
    readonly after?: number;
    readonly tail?: number;
    readonly limit?: number;
    readonly since?: string;
    readonly until?: string;
    readonly reverse?: boolean;
    readonly follow?: boolean;
    readonly allowTruncated?: boolean;
  };

const pageLimit = 5000;

const flagRemedies: LossRemedies = {
  after: 'pass --after to continue from a snapshot',
  allowTruncated: 'pass --allow-truncated to print all that remains',
};

/** `gossip-raft log`: prints one entry per line, as fast as stdout takes them. */
export const printLog = (options: LogOptions): Promise<void> =>
  withJournal(options, async api => {
    await pipeline(formatEntries(api, options), process.stdout, { end: false }).catch(error => {
      // The reader may close the pipe early, as in `log | head`.
      if (error?.code === 'EPIPE') return;
      if (!(error instanceof ClusterError) || error.advice === undefined) throw error;
      throw new StartupError(formatAdvice(error.advice, flagRemedies), { cause: error });
    });
  });

async function* formatEntries(api: Api, options: LogOptions): AsyncGenerator<string> {
  const format = (entry: string): string =>
    options.json === true
      ? `${toJsonLine(entry)}\n`
      : `${getSeq(entry)}\t${toJsonLine(getData(entry))}\n`;
  let remaining = options.limit ?? Number.POSITIVE_INFINITY;
  let isEmpty = true;
  for await (const entries of readEntries(api, options)) {
    isEmpty &&= entries.length === 0;
    if (entries.length > 0) yield entries.slice(0, remaining).map(format).join('');
    remaining -= entries.length;
    if (remaining <= 0) return;
  }
  if (isEmpty) suggestPrefix(options);
}

/** Yields the entries that exist now and then, with `follow`, the new ones. */
async function* readEntries(api: Api, options: LogOptions): AsyncGenerator<readonly string[]> {
  const { stream, prefix, reverse, follow, allowTruncated, limit = pageLimit } = options;
  const filter = {
    stream,
    prefix,
    since: parseTime(options, 'since'),
    until: parseTime(options, 'until'),
    allowTruncated,
  };
  if (options.after !== undefined) return yield* readAfter(api, filter, options.after, options);
  const bounds = await readBounds(api, options);
  const query = {
    ...filter,
    order: reverse ? 'descend' : undefined,
    limit: Math.min(pageLimit, limit),
    grouped: true,
  };
  // With --follow, the existing entries outlast an outage too.
  const patience = follow ? { timeoutMs: timerMaxMs } : {};
  let { history, last } = bounds;
  let from: number | null = await findStart(api, filter, bounds, options);
  // Without --from, the output starts at whatever the first page finds.
  let isFixed = options.from !== undefined;
  let asOf: number | undefined;
  let lastSeq: number | undefined;
  while (from !== null && from >= 1 && from <= last) {
    const start = isFixed || reverse || from > 1 ? from : undefined;
    const position = { from: start, history, asOf: isFixed || reverse ? asOf : bounds.as_of };
    const page: TextPage = await readPage(api, { ...query, ...position }, patience);
    checkStart(page, options);
    last = Math.min(last, page.last);
    const entries = page.entries.filter(entry => getSeq(entry) <= last);
    yield entries;
    if (entries.length > 0) lastSeq = getSeq(entries.at(-1) as string);
    [from, history, asOf, isFixed] = [page.next, page.history, page.as_of, true];
  }
  if (follow !== true) return;
  const position = { from: last + 1, history, lastSeq, endsWithStream: endsWithStream(options) };
  yield* tailEntries(api, filter, position);
}

/** Yields the entries of a stream after a known one. The server checks each page for a loss. */
async function* readAfter(
  api: Api,
  filter: QueryParameters,
  after: number,
  { limit = pageLimit, follow }: LogOptions,
): AsyncGenerator<readonly string[]> {
  if (filter['stream'] === undefined) throw new StartupError('--after needs --stream');
  if (follow === true) {
    // Unlike the tail, this read fails if the cluster cannot be reached.
    const { history, entries, last } = await readPage(api, { ...filter, after, limit: 1 });
    const firstSeq = entries[0] === undefined ? last + 1 : getSeq(entries[0]);
    const beganAfter = after === 0 ? firstSeq - 1 : undefined;
    const position = { from: after + 1, history, continuesStream: true, beganAfter };
    return yield* tailEntries(api, filter, { ...position, endsWithStream: true });
  }
  const query = { ...filter, limit: Math.min(pageLimit, limit), grouped: true };
  let page = await readPage(api, { ...query, after });
  const { last } = page;
  yield page.entries;
  while (page.next !== null && page.next <= last) {
    page = await readPage(api, { ...query, after: page.next - 1, history: page.history });
    yield page.entries.filter(entry => getSeq(entry) <= last);
  }
}

/** Like a scan, output that begins with the oldest entry must have each stream from its start. */
function checkStart(
  { truncated, truncated_stream: truncatedStream, lost }: TextPage,
  options: LogOptions,
): void {
  const { from, tail, reverse, allowTruncated } = options;
  if (truncated && (from ?? tail) === undefined && !reverse && !allowTruncated)
    throw createTruncatedError(options, { truncatedStream, lost });
}

async function findStart(
  api: Api,
  filter: QueryParameters,
  { last }: TextPage,
  { from, tail, reverse }: LogOptions,
): Promise<number> {
  if (from !== undefined && from > last + 1)
    throw new StartupError(`entry ${from} does not exist; the next entry will be ${last + 1}`);
  if (reverse) return Math.min(from ?? last, last);
  if (tail === undefined) return from ?? 1;
  let start = last + 1;
  for (let count = 0; count < tail && start > 1;) {
    const limit = Math.min(pageLimit, tail - count);
    const { entries, next } = await readPage(api, {
      ...filter,
      order: 'descend',
      from: start - 1,
      limit,
    });
    count += entries.length;
    start = (next ?? 0) + 1;
  }
  return start;
}

/** Parses a flag that holds a time or a duration ago, and returns the time in RFC 3339. */
export function parseTime<Flag extends string>(
  options: { readonly [Name in NoInfer<Flag>]?: string },
  flag: Flag,
): string | undefined {
  const text = options[flag];
  if (text === undefined) return undefined;
  const time = logTimeSchema.safeParse(text);
  if (time.success) return new Date(time.data).toISOString();
  throw new StartupError(`--${flag} is "${text}", ${time.error.issues[0]?.message}`);
}
