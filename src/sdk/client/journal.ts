import { ClusterError } from '../../common/errors/cluster-error.ts';
import {
  followChanges,
  type StreamOptions,
  type Subscription,
  subscribe,
} from '../session/subscription.ts';
import { type CallOptions, callFields } from './call-options.ts';
import { integer, object, optional } from './checks.ts';
import { type AppendResult, checkEntries, operations, pageMaxItems } from './operations.ts';
import { checkFencedWriteOptions, type FencedWriteOptions, sendOperation } from './transaction.ts';
import type { ClientSession, EntryBody, EntryPageBody, EntryRange } from './transport.ts';

type JsonObject = Record<string, unknown>;

export type LogEntry<Data = JsonObject> = {
  /** The sequence number. Entries are numbered from 1, without gaps. */
  readonly seq: number;
  readonly data: Data;
};

export type LogReadOptions = CallOptions & {
  /** The sequence number of the first entry. Defaults to the oldest retained entry. */
  readonly from?: number | undefined;
  /** The maximum number of entries, up to 10,000. Defaults to 100. */
  readonly limit?: number | undefined;
};

export type LogPage<Data = JsonObject> = {
  readonly entries: LogEntry<Data>[];
  /** The `from` of the next page. Undefined at the end of the journal. */
  readonly next: number | undefined;
  /** The sequence number of the newest entry in the journal, or 0 if there is none. */
  readonly last: number;
};

export type TailOptions = StreamOptions & {
  /** The sequence number of the first entry. By default, the stream has only new entries. */
  readonly from?: number | undefined;
};

const from = optional(integer(1));
const checkRead = object({ from, limit: optional(integer(1, pageMaxItems)), ...callFields });
const checkTail = object(
  { from, ...callFields },
  { after: 'use "from", with the sequence number of the first entry' },
);
/** A range after the end of the journal, for reading only its bounds. */
const bounds = { from: Number.MAX_SAFE_INTEGER, limit: 1 };

/** The journal: an append-only sequence of JSON objects. `Data` is not checked at run time. */
export class Journal {
  readonly #session: ClientSession;

  constructor(session: ClientSession) {
    this.#session = session;
  }

  /** Appends objects atomically, with consecutive sequence numbers. */
  async append(
    entries: readonly object[],
    options: FencedWriteOptions = {},
  ): Promise<AppendResult> {
    checkEntries(entries, 'log.append: entries');
    checkFencedWriteOptions(options, 'log.append: options');
    const { encode, decode } = operations.append;
    return await sendOperation(this.#session, encode({ entries }), options, decode);
  }

  /** Reads a page of entries. Rejects with `forgotten` if retention has dropped entry `from`. */
  async read<Data = JsonObject>(options: LogReadOptions = {}): Promise<LogPage<Data>> {
    checkRead(options, 'log.read: options');
    const { from = 1, limit = 100 } = options;
    const { entries, last, first_kept: oldest } = await this.#read({ from, limit }, options);
    if (options.from !== undefined && from < oldest && entries[0]?.seq !== from) {
      const message = `retention has dropped journal entry ${from}; the oldest entry is ${oldest}`;
      throw new ClusterError('forgotten', message, { oldest });
    }
    const lastRead = entries.at(-1)?.seq ?? last;
    const next = lastRead < last ? lastRead + 1 : undefined;
    return { entries: entries.map(decodeEntry<Data>), next, last };
  }

  /**
   * Streams entries as they commit, each once and in order, also across failovers. The loop throws
   * `forgotten` if retention has dropped an entry that it has not received.
   */
  tail<Data = JsonObject>(options: TailOptions = {}): Subscription<LogEntry<Data>> {
    checkTail(options, 'log.tail: options');
    return subscribe(this.#session, options, async call => {
      const { last } = await this.#read(bounds, call);
      const { from = last + 1 } = options;
      if (from > last + 1) {
        const message = `cannot tail from entry ${from}: the next entry will be ${last + 1}`;
        throw new ClusterError('future', message);
      }
      return followChanges(this.#session, call, {
        start: from - 1,
        open: (transport, cursor) => transport.tailEntries(cursor, call.signal),
        decode: decodeEntry<Data>,
      });
    });
  }

  #read(range: EntryRange, options: CallOptions): Promise<EntryPageBody> {
    return this.#session.read(options, (transport, attempt) =>
      transport.readEntries(range, attempt),
    );
  }
}

const decodeEntry = <Data>({ seq, data }: EntryBody): LogEntry<Data> => ({
  seq,
  data: data as Data,
});
