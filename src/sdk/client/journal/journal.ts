import { copyOptions } from '../../../common/copy-arguments.ts';
import { ClusterError } from '../../../common/errors/cluster-error.ts';
import { guardMethods } from '../../../common/errors/surplus-arguments.ts';
import { createTruncatedError, endsWithStream } from '../../../common/journal-position.ts';
import {
  type StreamCall,
  type StreamOptions,
  type Subscription,
  subscribe,
} from '../../session/subscription.ts';
import { runOutsideTrace } from '../../trace-context.ts';
import { type CallOptions, callFields, checkCallOptions } from '../arguments/call-options.ts';
import {
  all,
  boolean,
  callback,
  exactOptional,
  integer,
  object,
  oneOf,
  optional,
  text,
} from '../arguments/checks.ts';
import { Consumer } from '../consumers/consumer.ts';
import {
  type ConsumeOptions,
  type ConsumerHandler,
  checkConsumeOptions,
} from '../consumers/consumer-options.ts';
import {
  type AppendResult,
  type AppendTarget,
  checkEntries,
  pageMaxItems,
} from '../transactions/operations.ts';
import { type FencedWriteOptions, fencedWriteFields } from '../transactions/transaction.ts';
import type { ClientSession, ConsumerStatus, TailBatch } from '../transport/transport.ts';
import { AppendQueue } from './appends/append-queue.ts';
import { hasBacklog, readBacklog } from './journal-backlog.ts';
import {
  appendTargetFields,
  checkAfter,
  checkConsumerName,
  checkHistory,
  checkStreamPrefix,
  checkTime,
  hasOneStreamFilter,
  streamFilterFields,
} from './journal-checks.ts';
import {
  decodeEntry,
  type EntrySelection,
  followEntries,
  formatTime,
  type JsonObject,
  type LogEntry,
  type LogPage,
  type LogReadOptions,
  readPage,
  type TailPosition,
} from './journal-entries.ts';
import { type LogScan, type LogScanOptions, scanEntries } from './journal-scan.ts';
import { type TrimOptions, type TrimResult, trimEntries } from './journal-trim.ts';
import { PageReader } from './page-reader.ts';

export type TailOptions = StreamOptions &
  EntrySelection & {
    /** The sequence number to start at. Without it, `after` and `since`, the tail has only new entries. */
    readonly from?: number;
  };

type Tail<Data> = Subscription<LogEntry<Data>> & {
  /** The history of the entries received so far. Store it with a sequence number. */
  readonly history?: string | undefined;
};

type StreamListOptions = CallOptions & {
  readonly prefix?: string;
  /** The first name: the `next` of the previous page. */
  readonly start?: string | undefined;
  /** The maximum number of streams, up to 1,000. Defaults to 100. */
  readonly limit?: number | undefined;
};

type StreamPage = {
  /** `last` is the sequence number of the stream's last entry. */
  readonly streams: readonly { readonly name: string; readonly last: number }[];
  readonly next: string | undefined;
};

const selectionFields = {
  from: exactOptional(integer(1)),
  ...streamFilterFields,
  after: exactOptional(integer(0)),
  since: checkTime,
  history: checkHistory,
  asOf: optional(integer(0)),
  allowTruncated: optional(boolean),
  ...callFields,
};
const pageFields = {
  ...selectionFields,
  until: checkTime,
  consistency: optional(oneOf(['lease', 'quorum'])),
};
const pageSize = optional(integer(1, pageMaxItems));
const checkAppend = object<AppendTarget & FencedWriteOptions>({
  ...appendTargetFields,
  ...fencedWriteFields,
});
const checkRead = all(
  object<LogReadOptions>({
    ...pageFields,
    // It is also the cursor: the `next` of the previous page.
    from: optional(integer(1)),
    limit: pageSize,
    order: optional(oneOf(['ascend', 'descend'])),
  }),
  checkAfter,
  hasOneStreamFilter,
);
const checkScan = all(
  object<LogScanOptions>(
    { ...pageFields, pageSize },
    { limit: 'use "pageSize", or leave the loop', order: 'use "read" for the newest entries' },
  ),
  checkAfter,
  hasOneStreamFilter,
);
const checkTail = all(object<TailOptions>(selectionFields), checkAfter, hasOneStreamFilter);
const checkStreamList = object<StreamListOptions>({
  prefix: checkStreamPrefix,
  start: optional(text),
  limit: optional(integer(1, 1000)),
  ...callFields,
});

/** The journal: an append-only sequence of JSON objects. `Data` is not checked at run time. */
export class Journal {
  readonly #session: ClientSession;
  readonly #appends: AppendQueue;
  readonly #pages: PageReader;

  constructor(session: ClientSession) {
    this.#session = session;
    this.#appends = new AppendQueue(session);
    this.#pages = new PageReader(session);
  }

  /**
   * Appends objects atomically, with consecutive sequence numbers. This client's appends to a stream
   * are stored in the order of the calls. One that fails does not stop the later ones.
   * @example await client.log.append([{ type: 'placed' }], { stream: 'orders/17', after: 0 });
   */
  append<Data extends object>(
    entries: readonly Data[],
    options?: AppendTarget & FencedWriteOptions,
  ): Promise<AppendResult>;
  append(
    entries: readonly object[],
    options?: AppendTarget & FencedWriteOptions,
  ): Promise<AppendResult>;
  async append(
    entries: readonly object[],
    options: AppendTarget & FencedWriteOptions = {},
  ): Promise<AppendResult> {
    checkEntries(entries, 'log.append: entries');
    checkAppend(options, 'log.append: options');
    return await this.#appends.append(entries, options);
  }

  /**
   * Reads one page, by default of 100 entries; `scan` reads all. Rejects with `forgotten` if an entry
   * from `from` on may have been removed.
   * @example const { entries } = await client.log.read({ stream: 'orders/17', order: 'descend', limit: 1 });
   */
  async read<Data = JsonObject>(options: LogReadOptions = {}): Promise<LogPage<Data>> {
    checkRead(options, 'log.read: options');
    return await this.#pages.read(copyOptions(options));
  }

  /**
   * Yields the selected entries up to the end that the journal has when the loop begins. It throws
   * `forgotten` if it may lack one, or without a position, if a stream has lost its first entries.
   * `timeoutMs` applies to each page.
   * @example for await (const { data } of client.log.scan({ stream: 'orders/17' })) console.log(data);
   */
  scan<Data = JsonObject>(options: LogScanOptions = {}): LogScan<Data> {
    checkScan(options, 'log.scan: options');
    return scanEntries(this.#session, copyOptions(options));
  }

  /**
   * Streams entries as they commit, each once and in order, also across failovers. The loop throws
   * `forgotten` if an entry was removed before the tail had received it, or if a stream has lost
   * first entries that `since` may select. With `stream` and `from` or `after`, it also throws that
   * when the stream is deleted. It throws `restored` if a restore has taken back an entry
   * that it has passed.
   * @example for await (const { seq, data } of client.log.tail({ prefix: 'orders/' })) console.log(seq, data);
   */
  tail<Data = JsonObject>(options: TailOptions = {}): Tail<Data> {
    checkTail(options, 'log.tail: options');
    const { stream, prefix, since, allowTruncated } = options;
    let position: TailPosition | undefined;
    const subscription = subscribe(this.#session, options, async call => {
      const ownOptions = copyOptions(options);
      const { last, ...start } = await this.#session.readStart(call, () =>
        this.#findTailStart(ownOptions, call),
      );
      position = start;
      const filter = { stream, prefix, since: formatTime(since), allowTruncated };
      const backlog = readBacklog<Data>(
        this.#session,
        { ...filter, signal: call.signal },
        position,
        last,
      );
      return decodeBatches(
        backlog,
        followEntries(
          this.#session,
          { ...call, hasConnected: hasBacklog(position, last) },
          filter,
          position,
        ),
      );
    });
    return Object.defineProperty(subscription, 'history', { get: () => position?.history });
  }

  /**
   * Passes batches of entries to `handler`, in order and at least once, and keeps the position in the
   * cluster. Of the processes that use one name, one is active. The call runs until the client
   * closes or `untilCaughtUp` ends it. It rejects if the signal aborts, and with `forgotten` if an
   * entry was removed before the consumer had processed it.
   * @example
   * await client.log.consume('counter', (entries, { commit }) =>
   *   commit({ success: [{ op: 'increment', key: 'count', by: entries.length }] }));
   */
  async consume<Data = JsonObject>(
    name: string,
    handler: ConsumerHandler<Data>,
    options: ConsumeOptions = {},
  ): Promise<void> {
    checkConsumerName(name, 'log.consume: name');
    callback(handler, 'log.consume: handler');
    checkConsumeOptions(options, 'log.consume: options');
    await runOutsideTrace(() => new Consumer(this.#session, name, handler, options).run());
  }

  /**
   * Deletes a stream, the streams with a prefix, or the oldest entries. It waits for the consumers
   * that have yet to process them. One whole stream needs `journal:delete`, and the rest `cluster:admin`.
   * @example await client.log.trim({ stream: 'customers/17' });
   */
  async trim(options: TrimOptions): Promise<TrimResult> {
    return await trimEntries(this.#session, options);
  }

  /** Lists a page of streams, in the order of their names. */
  async streams(options: StreamListOptions = {}): Promise<StreamPage> {
    checkStreamList(options, 'log.streams: options');
    const { prefix, start, limit } = options;
    const { streams, next } = await this.#session.read(options, (transport, attempt) =>
      transport.listStreams({ prefix, start, limit }, attempt),
    );
    return { streams, next: next ?? undefined };
  }

  /** Lists all consumers. The transaction operations `moveConsumer` and `removeConsumer` change them. */
  async consumers(options: CallOptions = {}): Promise<readonly ConsumerStatus[]> {
    checkCallOptions(options, 'log.consumers: options');
    const { consumers } = await this.#session.read(options, (transport, attempt) =>
      transport.listConsumers({}, attempt),
    );
    return consumers;
  }

  async #findTailStart(
    options: TailOptions,
    call: StreamCall,
  ): Promise<TailPosition & { last: number }> {
    // Unless the server must find or check the position, a range after the end gives just the bounds.
    const { after, since } = options;
    const start = after === undefined ? options.from : after + 1;
    const isSearch =
      start === undefined ? since !== undefined : (after ?? options.history) !== undefined;
    const range = isSearch ? {} : { from: Number.MAX_SAFE_INTEGER, history: undefined };
    const page = await readPage(this.#session, { ...options, ...call, ...range, limit: 1 });
    if (isSearch && start === undefined && page.truncated && !options.allowTruncated)
      throw createTruncatedError(options, page);
    const { entries, last, history } = page;
    const foundSeq = entries[0]?.seq ?? last + 1;
    const from = start ?? foundSeq;
    const beganAfter = after === 0 ? foundSeq - 1 : undefined;
    // A tail that starts at a time accepts the earlier removals. Others need no such number.
    const asOf =
      isSearch && (start === undefined || options.asOf !== undefined) ? page.asOf : options.asOf;
    if (from <= last + 1)
      return {
        from,
        history,
        asOf,
        continuesStream: after !== undefined,
        beganAfter,
        endsWithStream: endsWithStream(options),
        last,
      };
    throw new ClusterError(
      'future',
      `cannot tail from entry ${from}: the next entry will be ${last + 1}`,
    );
  }
}
guardMethods(
  Journal.prototype,
  'log',
  { append: 2, read: 1, scan: 1, tail: 1, consume: 3, trim: 1, streams: 1, consumers: 1 },
  ['scan', 'tail'],
);

async function* decodeBatches<Data>(
  backlog: AsyncIterable<readonly LogEntry<Data>[]>,
  batches: AsyncIterable<TailBatch>,
): AsyncGenerator<readonly LogEntry<Data>[]> {
  yield* backlog;
  for await (const { changes } of batches)
    yield changes.map(json => decodeEntry<Data>(JSON.parse(json)));
}
