import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import type { Client, ConsumeOptions, ConsumerHandler } from '../../../src/sdk/client.ts';
import { until } from '../../fixtures/until.ts';
import type { ConformanceCase } from './conformance.ts';
import { range } from './streams.ts';

const appendNumbers = ({ log }: Client, stream: string, count: number) =>
  log.append(
    range(count).map(n => ({ n })),
    { stream },
  );

async function collect<Item>(items: AsyncIterable<Item>): Promise<Item[]> {
  const all: Item[] = [];
  for await (const item of items) all.push(item);
  return all;
}

/** A read model in memory, which follows the guide. */
function createModel({ log }: Client, stream: string) {
  const name = randomUUID();
  const database = { next: 0, history: null as string | null, rowCount: 0 };
  const errors: string[] = [];
  const apply: ConsumerHandler = (entries, { from, end, history = null }) => {
    assert.equal(from, database.next);
    Object.assign(database, { next: end, history, rowCount: database.rowCount + entries.length });
  };
  const run = (handler = apply, options: ConsumeOptions = {}) =>
    log.consume(name, handler, {
      ...{ stream, limit: 10, untilCaughtUp: true, loadPosition: () => database },
      ...{ onError: error => errors.push(String(error)), ...options },
    });
  const getStatus = async () => (await log.consumers()).find(status => status.name === name);
  return { database, errors, apply, run, getStatus };
}

export const positionCases: readonly ConformanceCase[] = [
  {
    title: 'a scan yields a whole stream or prefix, up to the end at its start',
    async run({ client, name: stream }) {
      const { first, last } = await appendNumbers(client, stream, 1130);
      const scan = client.log.scan({ stream });
      const { value } = await scan.next();
      await appendNumbers(client, stream, 3);
      const rest = await collect(scan);
      assert.deepEqual([value?.seq, rest.length, rest.at(-1)?.seq], [first, 1129, last]);
      assert.equal(scan.history, (await client.log.read({ limit: 1 })).history);
      const byPrefix = client.log.scan({ prefix: stream, from: last - 6, pageSize: 5 });
      assert.equal((await collect(byPrefix)).length, 10);
      assert.deepEqual(await collect(client.log.scan({ stream: `${stream}none` })), []);
      await assert.rejects(client.log.scan({ stream, from: last, history: 'x' }).next(), {
        code: 'restored',
      });
    },
  },
  {
    title: 'a scan fails for a stream that has lost its start, unless the caller allows that',
    async run({ client, name: stream }) {
      const { first } = await appendNumbers(client, stream, 9);
      await client.log.trim({ stream, before: first + 2 });
      for (const filter of [{ stream }, { prefix: stream }]) {
        const error = { code: 'forgotten', message: /allowTruncated/ };
        await assert.rejects(client.log.scan(filter).next(), error);
        assert.equal(
          (await collect(client.log.scan({ ...filter, allowTruncated: true }))).length,
          7,
        );
      }
    },
  },
  {
    title: 'a scan fails if its stream is deleted and started again between two pages',
    async run({ client, name: stream }) {
      await appendNumbers(client, stream, 9);
      const scan = client.log.scan({ stream, pageSize: 5 });
      await scan.next();
      await client.log.trim({ stream });
      await appendNumbers(client, stream, 9);
      await assert.rejects(collect(scan), { code: 'forgotten' });
    },
  },
  {
    title: 'a scan continues from a snapshot, until a later entry is trimmed',
    async run({ client, name: stream }) {
      const { last: after } = await appendNumbers(client, stream, 10);
      await appendNumbers(client, `${stream}other`, 1);
      const trace = { traceparent: 'kept' };
      const { first } = await client.log.append([{}, {}, {}], { stream, trace });
      const load = () =>
        collect(client.log.scan({ stream, after, pageSize: 2, consistency: 'lease' }));
      await client.log.trim({ stream, before: after + 1 });
      const loaded = (await load()).map(entry => [entry.seq, entry.trace]);
      assert.deepEqual(
        loaded,
        range(3).map(offset => [first + offset, trace]),
      );
      await client.log.trim({ stream, before: first + 1 });
      await assert.rejects(load(), { code: 'forgotten' });
    },
  },
  {
    title: 'a scan from a snapshot fails once its stream is deleted, also if it begins again',
    async run({ client, name: stream }) {
      const load = (after: number) => collect(client.log.scan({ stream, after }));
      assert.deepEqual(await load(0), []);
      const { last } = await appendNumbers(client, stream, 1);
      assert.deepEqual(await load(last), []);
      await client.log.trim({ stream });
      await assert.rejects(load(last), { code: 'forgotten' });
      await appendNumbers(client, stream, 2);
      await assert.rejects(load(last), { code: 'forgotten' });
      assert.equal((await load(0)).length, 2);
    },
  },
  {
    title: 'a rebuild fails if its stream has lost its start',
    async run({ client, name: stream }) {
      const { first } = await appendNumbers(client, stream, 50);
      await client.log.trim({ stream, before: first + 30 });
      const { database, errors, run } = createModel(client, stream);
      await assert.rejects(run(), { code: 'forgotten', message: /first entries.*allowTruncated/ });
      assert.deepEqual([database.rowCount, errors], [0, []]);
    },
  },
  {
    title: 'a rebuild rejects if its client closes',
    async run({ client, open, name: stream }) {
      await appendNumbers(client, stream, 50);
      const closing = open();
      const { run } = createModel(closing, stream);
      await assert.rejects(
        run(() => void closing.close()),
        /closed/,
      );
    },
  },
  {
    title: 'a consumer stops once it has caught up, although its stream keeps growing',
    async run({ client, name: stream }) {
      const [name, options] = [randomUUID(), { stream, limit: 10, untilCaughtUp: true }];
      await client.log.consume(name, () => assert.fail('the stream is empty'), options);
      const { first, last } = await appendNumbers(client, stream, 25);
      const ends: number[] = [];
      const handler: ConsumerHandler = async (entries, { from, end, history }) => {
        assert.ok(history && from === (ends.at(-1) ?? from) && from <= (entries[0]?.seq ?? 0));
        ends.push(end);
        // The third batch has room for one of these appends.
        for (const count of [5, 5]) await appendNumbers(client, stream, count);
      };
      await client.log.consume(name, handler, options);
      assert.deepEqual([ends.length, ends[0], Number(ends[2]) > last], [3, first + 10, true]);
      const status = (await client.log.consumers()).find(other => other.name === name);
      assert.deepEqual([status?.next, status?.lag, status?.holder ?? null], [ends[2], 25, null]);
    },
  },
  {
    title: "a consumer repeats the entries that the application's database has lost",
    async run({ client, name: stream }) {
      const { database, errors, run, getStatus } = createModel(client, stream);
      await appendNumbers(client, stream, 15);
      await appendNumbers(client, `${stream}other`, 1);
      await run();
      const backup = { ...database };
      const { last } = await appendNumbers(client, stream, 20);
      await run();
      assert.deepEqual([database.rowCount, errors], [35, []]);
      Object.assign(database, backup);
      await run();
      assert.deepEqual([database.rowCount, (await getStatus())?.next], [35, last + 1]);
      assert.match(
        errors.join('\n'),
        /^Error: the application's position went back from \d+ to \d+$/,
      );
    },
  },
  {
    title: 'a consumer does not repeat a batch that the application stored before it failed',
    async run({ client, name: stream }) {
      const { database, errors, apply, run, getStatus } = createModel(client, stream);
      await appendNumbers(client, stream, 15);
      await run((entries, context) => {
        apply(entries, context);
        throw new Error('the connection broke after the commit');
      });
      const { lag, error } = (await getStatus()) ?? {};
      assert.deepEqual([database.rowCount, errors.length, lag, error], [15, 2, 0, undefined]);
    },
  },
  {
    title: 'a consumer has not caught up until the application has stored its last batch',
    async run({ client, name: stream }) {
      const { database, apply, run } = createModel(client, stream);
      await appendNumbers(client, stream, 3);
      let callCount = 0;
      await run((entries, context) => ++callCount > 1 && apply(entries, context));
      assert.equal(database.rowCount, 3);
    },
  },
  {
    title: 'a consumer shows the failure of loadPosition, and recovers',
    async run({ client, name: stream }) {
      const { database, apply, run, getStatus } = createModel(client, stream);
      await appendNumbers(client, stream, 3);
      let isHung = true;
      const loadPosition = () => (isHung ? new Promise<never>(() => {}) : database);
      const running = run(apply, { loadPosition, handlerTimeoutMs: 200 });
      await until('the error', async () => /loadPosition/.test((await getStatus())?.error ?? ''));
      isHung = false;
      await running;
      assert.equal(database.rowCount, 3);
    },
  },
  {
    title: 'a consumer refuses a position that is malformed or belongs to another journal',
    async run({ client, name: stream }) {
      const { apply, run } = createModel(client, stream);
      await appendNumbers(client, stream, 3);
      const { history } = await client.log.read({ limit: 1 });
      for (const [position, code] of [
        [{ next: '2', history }, 'invalidArgument'],
        [{ next: 2 }, 'invalidArgument'],
        [2, 'invalidArgument'],
        [{ next: 2, history: 'other' }, 'restored'],
        [{ next: 2 ** 40, history }, 'restored'],
      ] as const)
        await assert.rejects(run(apply, { loadPosition: () => position as never }), { code });
    },
  },
  {
    title: 'a consumer with loadPosition refuses operations in commit',
    async run({ client, name: key }) {
      await appendNumbers(client, key, 1);
      const { run } = createModel(client, key);
      await assert.rejects(
        run((_, { commit }) => commit({ success: [{ op: 'increment', key }] })),
        /second consumer/,
      );
      assert.equal(await client.kv.get(key), undefined);
    },
  },
];
