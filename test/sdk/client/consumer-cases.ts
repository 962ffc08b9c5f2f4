import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import type { Client, ConsumeOptions, ConsumerHandler } from '../../../src/sdk/client.ts';
import { until } from '../../fixtures/until.ts';
import type { ConformanceCase } from './conformance.ts';
import { range } from './streams.ts';

/** Appends the entries `{ n }` and consumes them until the client closes. */
async function start(
  client: Client,
  count: number,
  handler: ConsumerHandler,
  options: ConsumeOptions,
) {
  const name = randomUUID();
  const { first } = await client.log.append(
    range(count).map((_, n) => ({ n })),
    { stream: options.stream },
  );
  void client.log.consume(name, handler, { onError: () => undefined, ...options });
  const reach = (offset: number, error = /^$/) =>
    until(`entry ${offset} and the error ${error}`, async () =>
      (await client.log.consumers()).find(
        status =>
          status.name === name && status.next >= first + offset && error.test(status.error ?? ''),
      ),
    );
  return { name, first, reach };
}

const readCount = async ({ kv }: Client, key: string) => Number((await kv.get(key))?.value ?? 0);

export const consumerCases: readonly ConformanceCase[] = [
  {
    title:
      "a consumer's commit refuses a promise and surplus options, and reads its request at once",
    async run({ client, name: stream }) {
      const mistakes = [[Promise.resolve({})], [{}, { fence: { name: 'lost', token: 1 } }]];
      const handler: ConsumerHandler = (_, { commit }) => {
        const entry = { n: 1 };
        const success = [{ op: 'append', entries: [entry], stream: `${stream}/out` }];
        Reflect.apply(commit, undefined, mistakes.shift() ?? [{ success }]);
        success.length = 0;
        entry.n = 2;
      };
      await (await start(client, 1, handler, { stream })).reach(1);
      const { entries } = await client.log.read({ stream: `${stream}/out` });
      assert.deepEqual(
        entries.map(({ data }) => data),
        [{ n: 1 }],
      );
    },
  },
  {
    title: 'a consumer stops at a bad entry with its error, and skipping it loses no other',
    async run({ client, name: stream }) {
      const handler: ConsumerHandler = (entries, { commit }) => {
        if (entries.some(({ data }) => data['n'] === 56))
          throw new Error(`no price ${'€'.repeat(999)}`);
        return commit({ success: [{ op: 'increment', key: stream, by: entries.length }] });
      };
      const { name, first, reach } = await start(client, 100, handler, { stream });
      const { next, lag, age_ms: ageMs = 0 } = await reach(56, /^Error: no price/);
      assert.deepEqual([next, lag, ageMs > 0], [first + 56, 44, true]);
      await client.transaction({ success: [{ op: 'moveConsumer', name, next: next + 1 }] });
      await reach(100);
      assert.equal(await readCount(client, stream), 99);
    },
  },
  {
    title: 'a consumer splits a batch whose commit is too large',
    async run({ client, name: stream }) {
      const handler: ConsumerHandler = (entries, { commit }) =>
        commit({ success: entries.map(() => ({ op: 'increment', key: stream }) as const) });
      await (await start(client, 1100, handler, { stream, limit: 2000 })).reach(1100);
      assert.equal(await readCount(client, stream), 1100);
    },
  },
  {
    title: 'a consumer refuses a write in the failure branch, which each retry would repeat',
    async run({ client, name: key }) {
      const handler: ConsumerHandler = (_, { commit }) =>
        commit({
          compare: [{ key: `${key}absent`, exists: true }],
          failure: [{ op: 'increment', key }],
        });
      await (await start(client, 1, handler, { stream: key })).reach(0, /comparison/);
      assert.equal(await readCount(client, key), 0);
    },
  },
  {
    title:
      'a consumer whose handler exceeds its deadline commits nothing, and a standby takes over',
    async run({ client, open, name: stream }) {
      const handler: ConsumerHandler = (_, { signal }) => once(signal, 'abort');
      const { name, reach } = await start(client, 2, handler, { stream, handlerTimeoutMs: 100 });
      await reach(0, /did not finish/);
      const received: unknown[] = [];
      void open().log.consume(name, entries => received.push(...entries), { stream });
      await reach(2);
      assert.equal(received.length, 2);
    },
  },
];
