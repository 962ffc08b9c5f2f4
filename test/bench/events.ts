import assert from 'node:assert/strict';
import { randomInt, randomUUID } from 'node:crypto';
import { measure } from './bullmq-rows.ts';
import { type Group, type Row, repeat, type Sample, toColdRow } from './comparison/row.ts';
import { parseArguments, readBefore, runGroups, selectRows } from './comparison/run-groups.ts';
import {
  type EventStore,
  loadPostgresDriver,
  startJournal,
  startPostgres,
} from './events-systems.ts';
import { median } from './measure.ts';
import { findProgram } from './stores.ts';

/**
 * `npm run bench -- events [--before FOLDER] [--runs N] [--rows TEXT]`: runs the calls of an
 * event-sourced application on three servers, and on PostgreSQL with two standbys.
 */
export async function benchEvents(...args: string[]): Promise<void> {
  const { values } = parseArguments(args, { before: 'string' });
  const before = readBefore(values);
  const group: Group<EventStore> = {
    start: async scope => [
      await fill(await startJournal(scope, 'Gossip-Raft', '.')),
      await fill(await startPostgres(scope)),
      ...(before === undefined ? [] : [await fill(await startJournal(scope, 'before', before))]),
    ],
    rows,
  };
  const selection = selectRows(values, [group]);
  findProgram('postgres', 'postgresql');
  loadPostgresDriver();
  await runGroups('events', selection);
}

const [streamCount, streamLength] = [1000, 100];
const streamsPerFill = 250;
const commandsPerStream = 10;
const manyCallers = 32;
/** The time that a turn plans for one load of every stream. */
const passMs = 500;

/** One stream in a hundred is a refund. */
const names = Array.from(
  { length: streamCount },
  (_, index) => `${index % 100 === 0 ? 'refunds' : 'orders'}/${index}`,
);
const pickName = (): string => names[randomInt(streamCount)] as string;

/** The number of events in each of a store's streams. */
const lengths = new WeakMap<EventStore, number>();

async function appendToAll(store: EventStore): Promise<void> {
  const version = lengths.get(store) ?? 0;
  for (let first = 0; first < streamCount; first += streamsPerFill)
    await store.fill(names.slice(first, first + streamsPerFill), version);
  lengths.set(store, version + 1);
}

/** Spreads each stream over the whole store. */
async function fill(store: EventStore): Promise<EventStore> {
  for (let version = 0; version < streamLength; version += 1) await appendToAll(store);
  await store.settle();
  return store;
}

const load = async (store: EventStore, name = pickName()): Promise<void> =>
  assert.equal((await store.load(name)).length, lengths.get(store));

const loadNewest = async (store: EventStore): Promise<void> =>
  assert.equal((await store.loadNewest(pickName())).length, 1);

async function runCommands(store: EventStore): Promise<void> {
  const stream = `carts/${randomUUID()}`;
  for (let count = 0; count < commandsPerStream; count += 1) {
    const loaded = await store.load(stream);
    assert.equal(loaded.length, count);
    await store.append(stream, loaded);
  }
}

/** Appends to every stream, and then measures one load of each. */
async function loadChanged(store: EventStore): Promise<Sample> {
  await appendToAll(store);
  const left = [...names];
  const loadNext = (): Promise<void> => load(store, left.splice(randomInt(left.length), 1)[0]);
  return measure(store, () => repeat(Number.POSITIVE_INFINITY, manyCallers, loadNext, streamCount));
}

/** Repeats a call that handles `size` items. */
const createRow = (
  name: string,
  { callers = 1, size = 1, warmUpMs = 1200 },
  call: (store: EventStore) => Promise<void>,
): Row<EventStore> => ({
  name,
  unit: 'per second',
  schedule: { warmUpMs, turnsPerRun: 3, turnMs: 500 },
  prepare: store => durationMs =>
    measure(store, async () => size * (await repeat(durationMs, callers, () => call(store)))),
});

const createConsumerRow = (name: string, category: string, size: number, batchSize: number) =>
  createRow(`A consumer ${name}`, { size }, store => store.project(category, size, batchSize));

const many = { callers: manyCallers, warmUpMs: 4000 };

const loadRow = createRow('Load a stream, 32 callers', many, load);
const newestRow = createRow('The newest event of a stream, 32 callers', many, loadNewest);
const loneLoadRow = createRow('Load a stream, one caller', {}, load);
const consumerRow = createConsumerRow('with batches of 1,000', 'orders', 50_000, 1000);
const commandRow = createRow(
  'Load and append to new streams, 32 callers',
  { ...many, size: commandsPerStream },
  runCommands,
);

/** Every store makes the same number of passes, so that their streams stay equally long. */
const changedRow: Row<EventStore> = {
  name: 'Load a stream that has just changed, 32 callers',
  unit: 'per second',
  schedule: { warmUpMs: 4 * passMs, turnsPerRun: 5, turnMs: passMs },
  prepare: store => async durationMs => {
    const samples: Sample[] = [];
    while (samples.length < durationMs / passMs) samples.push(await loadChanged(store));
    return {
      value: median(samples.map(({ value }) => value)),
      cpuUs: median(samples.map(({ cpuUs = Number.NaN }) => cpuUs)),
    };
  },
};

const missRow: Row<EventStore> = {
  ...loadRow,
  name: 'Load a stream from a journal of ten times the cache, 32 callers',
  async prepare(store, scope) {
    await store.shrinkCache?.();
    return loadRow.prepare(store, scope);
  },
};

/** A concurrent row warms up the code for the next. The cache stays small after the last two. */
const rows: readonly Row<EventStore>[] = [
  ...[consumerRow, commandRow, changedRow, loneLoadRow, newestRow, loadRow].map(toColdRow),
  loadRow,
  newestRow,
  loneLoadRow,
  createConsumerRow('with batches of 100', 'orders', 20_000, 100),
  consumerRow,
  createConsumerRow('of 1% of the events', 'refunds', streamCount, 100),
  commandRow,
  createRow('Load and append to new streams, one caller', { size: commandsPerStream }, runCommands),
  changedRow,
  toColdRow(missRow),
  missRow,
];
