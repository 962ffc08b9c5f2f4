import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import type { ConsumerHandler, LogReadOptions } from '../../../src/sdk/client.ts';
import { until } from '../../fixtures/until.ts';
import type { ConformanceCase } from './conformance.ts';
import { consumerCases } from './consumer-cases.ts';
import { startOrderedAppends } from './ordered-appends.ts';
import { positionCases } from './position-cases.ts';
import { range, take } from './streams.ts';

export const journalCases: readonly ConformanceCase[] = [
  ...consumerCases,
  ...positionCases,
  {
    title: "a new client's burst of appends is stored in the order of the calls",
    async run({ client, name }) {
      const appends = startOrderedAppends(client, name);
      appends.burst(500);
      await appends.stop();
    },
  },
  {
    title: 'streams are read by name, prefix and time, in both directions, and tailed',
    async run({ client: { log }, name: prefix }) {
      const [a, b] = [`${prefix}a`, `${prefix}b`];
      const tail = log.tail({ stream: b });
      await tail.ready;
      const { last } = await log.append([{ n: 1 }, { n: 2 }], { stream: a, after: 0 });
      await log.append([{ n: 3 }], { stream: b });
      await log.append([{ n: 4 }], { stream: a, after: last });
      const read = async (options: LogReadOptions) =>
        (await log.read(options)).entries.map(({ data }) => data['n']);
      assert.deepEqual(await read({ stream: a }), [1, 2, 4]);
      assert.deepEqual(await read({ prefix, order: 'descend', limit: 3 }), [4, 3, 2]);
      for (const consistency of ['lease', 'quorum'] as const)
        assert.deepEqual(await read({ prefix, order: 'descend', limit: 1, consistency }), [4]);
      const {
        entries: [first],
        next: from,
        history,
      } = await log.read({ prefix, limit: 1 });
      assert.deepEqual(await read({ prefix, from, history, since: first?.time ?? '' }), [2, 3, 4]);
      assert.deepEqual(await read({ prefix, until: new Date(first?.time ?? '') }), []);
      assert.deepEqual(await take(tail, 1), (await log.read({ stream: b })).entries);
      assert.equal(tail.history, history);
      assert.deepEqual(await take(log.tail({ prefix, since: new Date(0) }), 1), [first]);
      const { streams, next } = await log.streams({ prefix, limit: 1 });
      assert.deepEqual([streams.map(({ name }) => name), next], [[a], b]);
      await assert.rejects(log.read({ since: 'yesterday' }), { code: 'badParameter' });
      await assert.rejects(log.tail({ from: Number(from), history: 'other' }).next(), {
        code: 'restored',
      });
    },
  },
  {
    title: 'a tail that starts far behind gets each old entry once, and then the new ones',
    async run({ client: { log }, name: stream }) {
      const numbers = range(6500);
      const { first: from } = await log.append(
        numbers.map(n => ({ n })),
        { stream },
      );
      const tail = log.tail({ stream, from });
      const received: unknown[] = [];
      for await (const { data } of tail) {
        if (received.push(data['n']) === numbers.length)
          await log.append([{ n: 'new' }], { stream });
        if (data['n'] === 'new') break;
      }
      assert.deepEqual(received, [...numbers, 'new']);
    },
  },
  {
    title: 'one of many conditional appends wins, and the others change nothing',
    async run({ client, name }) {
      const success = [
        { op: 'increment', key: name },
        { op: 'append', entries: [{}], stream: name, after: 0 },
      ] as const;
      await Promise.allSettled(Array.from({ length: 20 }, () => client.transaction({ success })));
      const { entries } = await client.log.read({ stream: name });
      assert.deepEqual([entries.length, Number((await client.kv.get(name))?.value)], [1, 1]);
      await assert.rejects(client.log.append([{}], { stream: name, after: 0 }), {
        code: 'streamConflict',
        last: entries[0]?.seq,
      });
      await assert.rejects(client.log.append([{}], { after: 0 }), { message: /needs "stream"/ });
    },
  },
  {
    title:
      'a consumer retries a failed batch, hands over to a standby, and obeys a move and its removal',
    async run({ client, open, name: stream }) {
      const [name, first] = [randomUUID(), open()];
      const errors: unknown[] = [];
      const handler: ConsumerHandler = (entries, { commit }) => {
        if (errors.length === 0) throw new Error('not yet');
        const compare = errors.length === 1 ? [{ key: stream, exists: true }] : [];
        return commit({ compare, success: [{ op: 'increment', key: stream, by: entries.length }] });
      };
      const options = { stream, limit: 2, onError: (error: unknown) => errors.push(error) };
      const reach = (count: number) =>
        until(
          `${count} entries`,
          async () => Number((await client.kv.get(stream))?.value) === count,
        );
      await client.log.append([{}, {}, {}], { stream });
      const active = first.log.consume(name, handler, options);
      await reach(3);
      assert.match(errors.join(), /not yet,.*a comparison of commit failed/);
      await assert.rejects(client.log.consume(name, handler), { code: 'consumerConflict' });
      const standby = assert.rejects(client.log.consume(name, handler, options), {
        code: 'consumerNotFound',
      });
      await Promise.all([first.close(), active, client.log.append([{}], { stream })]);
      await reach(4);
      await client.transaction({ success: [{ op: 'moveConsumer', name, next: 0 }] });
      await reach(8);
      assert.ok((await client.log.consumers()).find(consumer => consumer.name === name)?.holder);
      await client.transaction({ success: [{ op: 'removeConsumer', name }] });
      await standby;
    },
  },
  {
    title:
      'a new consumer stores its start before its first batch, so that a trim would overtake it',
    async run({ client: { log }, name: stream }) {
      const { first } = await log.append([{}, {}], { stream });
      const [name, stop] = [randomUUID(), new AbortController()];
      const options = { stream, signal: stop.signal, onError: () => stop.abort() };
      await assert.rejects(
        log.consume(name, () => assert.fail(), options),
        { name: 'AbortError' },
      );
      assert.equal((await log.consumers()).find(consumer => consumer.name === name)?.next, first);
    },
  },
  {
    title: 'a consumer stops if its handler commits a batch twice',
    async run({ client: { log }, name: stream }) {
      await log.append([{}, {}], { stream });
      const handler: ConsumerHandler = (entries, { commit }) => entries.map(() => commit());
      await assert.rejects(log.consume(randomUUID(), handler, { stream }), {
        message: /already committed/,
      });
    },
  },
];
