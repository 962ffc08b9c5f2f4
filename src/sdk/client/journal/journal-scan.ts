import { createTruncatedError } from '../../../common/journal-position.ts';
import type { ClientSession } from '../transport/transport.ts';
import {
  type LogEntry,
  type LogPage,
  type LogReadOptions,
  type PageRequest,
  readPage,
  toStart,
} from './journal-entries.ts';

export type LogScanOptions = Omit<LogReadOptions, 'from' | 'limit' | 'order'> & {
  /** The sequence number to start at. Defaults to the oldest retained entry. */
  readonly from?: number;
  /** The number of entries per request, up to 10,000. Defaults to 1,000. */
  readonly pageSize?: number | undefined;
};

export type LogScan<Data> = AsyncGenerator<LogEntry<Data>, void> & {
  /** The history of the entries, once the loop has begun. Pass it to `append` beside `after`. */
  readonly history?: string | undefined;
};

const defaultPageSize = 1000;

/** Implements `client.log.scan`. */
export function scanEntries<Data>(session: ClientSession, options: LogScanOptions): LogScan<Data> {
  const { pageSize: limit = defaultPageSize, ...selection } = options;
  const continuesStream = options.after !== undefined;
  // The server checks a position. Without one, the scan must get each stream from its start.
  const needsStart = (options.after ?? options.from) === undefined && !options.allowTruncated;
  let { history } = options;
  const read = async (start: PageRequest): Promise<LogPage<Data>> => {
    const page = await readPage<Data>(session, { ...selection, ...start, history, limit });
    if (page.truncated && needsStart) throw createTruncatedError(options, page);
    history = page.history;
    return page;
  };

  async function* scan(): AsyncGenerator<LogEntry<Data>, void> {
    let page = await read({});
    const { last } = page;
    yield* page.entries;
    while (page.next !== undefined && page.next <= last) {
      page = await read(toStart({ from: page.next, asOf: page.asOf, continuesStream }));
      yield* page.entries.filter(({ seq }) => seq <= last);
    }
  }

  return Object.defineProperty(scan(), 'history', { get: () => history });
}
