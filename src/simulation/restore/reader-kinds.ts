import type { ClusterClient } from '../../client/cluster-client.ts';
import type { Client } from '../../sdk/client/client.ts';
import { readCurrentPage } from '../clients/pages.ts';
import type { Generation } from './generation.ts';
import { type CopiedEntry, decodeEntries, type EntryData } from './journal-model.ts';

/** A reader's connections to one cluster. `signal` aborts when that cluster is about to be lost. */
export type Connection = {
  readonly generation: Generation;
  readonly cluster: ClusterClient;
  readonly client: Client;
  readonly signal: AbortSignal;
};

/** The part of the journal that a reader has stored outside the cluster. */
export type Copy = {
  readonly name: string;
  /** The number of its last entry, or 0. */
  readonly after: number;
  readonly history: string | undefined;
  add(entries: readonly CopiedEntry[], history: string | undefined): void;
  replace(entries: readonly CopiedEntry[]): void;
};

export type ReaderKind = {
  readonly name: string;
  readonly stream?: string;
  /** Extends the copy. It is called again whenever it ends. */
  read(connection: Connection, copy: Copy): Promise<unknown>;
};

/** Every cluster has the client that writes this stream. */
const stream = 'a';

const toConsumerOptions = ({ generation, signal }: Connection) => ({
  ttlMs: 3 * generation.env.options.timings.electionTimeoutMs,
  onError: () => undefined,
  signal,
});

async function addEach(
  copy: Copy,
  entries: AsyncIterable<CopiedEntry> & { readonly history?: string | undefined },
): Promise<void> {
  for await (const entry of entries) copy.add([entry], entries.history);
}

const withHistory = ({ history }: Copy) => (history === undefined ? {} : { history });

export const readerKinds: readonly ReaderKind[] = [
  {
    name: 'page',
    async read({ cluster, generation }, copy) {
      const range = { from: copy.after + 1, limit: 50, history: copy.history };
      const { entries, history } = await readCurrentPage(cluster, range, generation.env);
      copy.add(decodeEntries(entries), history);
    },
  },
  {
    name: 'scan',
    read: ({ client: { log }, signal }, copy) =>
      addEach(
        copy,
        log.scan<EntryData>({ from: copy.after + 1, pageSize: 30, signal, ...withHistory(copy) }),
      ),
  },
  {
    name: 'stream-scan',
    stream,
    read: ({ client: { log }, signal }, copy) =>
      addEach(
        copy,
        log.scan<EntryData>({
          stream,
          after: copy.after,
          pageSize: 10,
          signal,
          ...withHistory(copy),
        }),
      ),
  },
  {
    name: 'tail',
    read: ({ client: { log }, signal }, copy) =>
      addEach(copy, log.tail<EntryData>({ from: copy.after + 1, signal, ...withHistory(copy) })),
  },
  {
    name: 'stream-tail',
    stream,
    read: ({ client: { log }, signal }, copy) =>
      addEach(
        copy,
        log.tail<EntryData>({ stream, from: copy.after + 1, signal, ...withHistory(copy) }),
      ),
  },
  {
    name: 'consumer',
    read: (connection, copy) =>
      connection.client.log.consume<EntryData>(
        copy.name,
        (entries, { history }) => copy.add(entries, history),
        {
          ...toConsumerOptions(connection),
          loadPosition: () => ({ next: copy.after + 1, history: copy.history ?? null }),
        },
      ),
  },
  {
    name: 'rebuild',
    async read(connection, copy) {
      const entries: CopiedEntry[] = [];
      await connection.client.log.consume<EntryData>(copy.name, batch => entries.push(...batch), {
        ...toConsumerOptions(connection),
        loadPosition: () => ({ next: (entries.at(-1)?.seq ?? 0) + 1, history: null }),
        untilCaughtUp: true,
      });
      copy.replace(entries);
    },
  },
];
