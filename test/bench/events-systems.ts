import { randomBytes, randomInt, randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import type * as ClientSdk from '../../src/sdk/client.ts';
import { freePorts } from '../fixtures/free-ports.ts';
import { installLibrary } from '../fixtures/install-library.ts';
import type { TeardownScope } from '../fixtures/teardown-scope.ts';
import { until } from '../fixtures/until.ts';
import type { RestartableSystem } from './comparison/row.ts';
import { loadSdk, startPostmaster, startServers, startStandby } from './stores.ts';

/* The two event stores of `npm run bench -- events`. */

/** A loaded event. Its number is a string in PostgreSQL. */
export type StoredEvent = { readonly seq: number | string };

export type EventStore = RestartableSystem & {
  readonly name: string;
  cpuUs(): number;
  /** Appends one event to each stream, which has `version` events so far. */
  fill(streams: readonly string[], version: number): Promise<unknown>;
  /** Prepares the filled store for the reads. */
  settle(): Promise<unknown>;
  /** Shrinks the page cache, if the store has one, to a tenth of its filled size. */
  shrinkCache?(): Promise<void>;
  load(stream: string): Promise<readonly StoredEvent[]>;
  loadNewest(stream: string): Promise<readonly StoredEvent[]>;
  /** Fails if the stream has changed since it was loaded. */
  append(stream: string, loaded: readonly StoredEvent[]): Promise<unknown>;
  /** Counts the first events of a category in a stored total, `batchSize` per transaction. */
  project(category: string, count: number, batchSize: number): Promise<void>;
};

const cacheSetting = 'pageCacheMaxBytes';

const hasPageCache = (folder: string): boolean =>
  readFileSync(resolve(folder, 'docs/reference/configuration.md'), 'utf8').includes(cacheSetting);

/** An event has about 190 bytes. */
export const createEvent = (): object => ({
  id: randomBytes(16).toString('hex'),
  type: 'order.created',
  user: randomInt(1e5),
  at: new Date().toISOString(),
  amount: randomInt(1e5) / 100,
  currency: 'EUR',
  source: 'checkout-service',
  region: 'eu-west-1',
});

/** Starts three servers and the SDK of the built checkout in `folder`. */
export async function startJournal(
  scope: TeardownScope,
  name: string,
  folder: string,
): Promise<EventStore> {
  const { createClient } = await loadSdk<typeof ClientSdk>(folder, 'client.js');
  const { endpoints, cpuUs, takeSnapshot, restart } = await startServers(
    scope,
    resolve(folder, 'dist/main.js'),
  );
  const client = createClient({ endpoints, timeoutMs: 60_000 });
  scope.teardown(() => client.close());
  const { log } = client;
  let filledBytes = 0;
  let shrunk: Promise<void> | undefined;
  return {
    name,
    cpuUs,
    restart,
    fill: streams => Promise.all(streams.map(stream => log.append([createEvent()], { stream }))),
    async settle() {
      await takeSnapshot();
      const page = await fetch(`${endpoints[0]}/v1/entries?limit=1000`);
      const { entries, last } = (await page.json()) as { entries: object[]; last: number };
      filledBytes = (last * JSON.stringify(entries).length) / entries.length;
    },
    async shrinkCache() {
      if (hasPageCache(folder))
        shrunk ??= restart({ [cacheSetting]: Math.floor(filledBytes / 10) });
      await shrunk;
    },
    load: async stream => (await log.read({ stream, limit: 1000 })).entries,
    loadNewest: async stream => (await log.read({ stream, order: 'descend', limit: 1 })).entries,
    append: (stream, loaded) =>
      log.append([createEvent()], { stream, after: Number(loaded.at(-1)?.seq ?? 0) }),
    async project(category, count, limit) {
      const [key, consumer] = [randomUUID(), createClient({ endpoints })];
      let leftCount = count;
      await consumer.log.consume(
        key,
        async (entries, { commit }) => {
          await commit({ success: [{ op: 'increment', key, by: entries.length }] });
          leftCount -= entries.length;
          if (leftCount <= 0) await consumer.close();
        },
        { prefix: `${category}/`, limit },
      );
    },
  };
}

/** The part of `pg` that is used here. */
type PostgresDriver = {
  readonly Pool: new (
    options: object,
  ) => {
    query(query: string | object): Promise<{ readonly rows: StoredEvent[] }>;
    on(event: 'error', listener: () => void): unknown;
    end(): Promise<void>;
  };
};

/** The first call installs the driver. */
export const loadPostgresDriver = (): PostgresDriver => installLibrary('pg', 8);

const schema = `
  create table events (seq bigserial primary key, stream text, version int,
    time timestamptz default now(), data json, unique (stream, version));
  create index on events (split_part(stream, '/', 1), seq);
  create table totals (key text primary key, total int, position bigint)`;

const statements = {
  fill: 'insert into events (stream, version, data) select unnest($1::text[]), $2, unnest($3::json[])',
  load: 'select * from events where stream = $1 order by version',
  newest: 'select * from events where stream = $1 order by version desc limit 1',
  append: 'insert into events (stream, version, data) values ($1, $2, $3)',
  page: "select * from events where split_part(stream, '/', 1) = $1 and seq > $2 order by seq limit $3",
  total:
    'insert into totals values ($1, $2, $3) on conflict (key) do update set total = totals.total + $2, position = $3',
};

/** Starts a primary and two standbys, one of which must sync each commit. */
export async function startPostgres(scope: TeardownScope): Promise<EventStore> {
  const [port = 0, ...standbyPorts] = await freePorts(3);
  const flags = ['-c', 'synchronous_standby_names=ANY 1 (*)'];
  const cpuReaders = [startPostmaster(scope, port, flags)];
  // The connections stay open, because the CPU time of a backend that has exited cannot be read.
  const options = { host: '127.0.0.1', port, user: 'postgres', idleTimeoutMillis: 0 };
  const pool = new (loadPostgresDriver().Pool)(options);
  // `end` does not wait for its connections to close, so they can still see the server stop.
  pool.on('error', () => undefined);
  scope.teardown(() => pool.end());
  await until('PostgreSQL to start', () => pool.query('select 1').catch(() => undefined));
  cpuReaders.push(...standbyPorts.map(standbyPort => startStandby(scope, standbyPort, port)));
  await pool.query(schema);
  const run = async (name: keyof typeof statements, ...values: unknown[]) =>
    (await pool.query({ name, text: statements[name], values })).rows;
  return {
    name: 'PostgreSQL',
    cpuUs: () => cpuReaders.reduce((sum, read) => sum + read(), 0),
    fill: (streams, version) => run('fill', streams, version, streams.map(createEvent)),
    settle: () => pool.query('vacuum analyze'),
    load: stream => run('load', stream),
    loadNewest: stream => run('newest', stream),
    append: (stream, loaded) => run('append', stream, loaded.length, createEvent()),
    async project(category, count, limit) {
      const key = randomUUID();
      let position: StoredEvent['seq'] = 0;
      for (let leftCount = count; leftCount > 0;) {
        const rows = await run('page', category, position, limit);
        position = (rows.at(-1) as StoredEvent).seq;
        leftCount -= rows.length;
        await run('total', key, rows.length, position);
      }
    },
  };
}
