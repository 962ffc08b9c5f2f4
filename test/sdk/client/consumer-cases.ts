import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { EventEmitter, once } from 'node:events';
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { Client, ConsumeOptions, ConsumerHandler } from '../../../src/sdk/client.ts';
import { until } from '../../fixtures/until.ts';
import type { ConformanceCase } from './conformance.ts';
import { range } from './streams.ts';

/** Appends the entries `{ n }` and consumes them until the client closes. */
async function start(
  client: Client,
  count: number,
  handler: ConsumerHandler,
  options: ConsumeOptions & { readonly stream: string },
  appendSize = 1,
) {
  const name = randomUUID();
  const { stream } = options;
  const entries = range(count).map((_, n) => ({ n }));
  // A batch ends only between appends. One transaction keeps their numbers adjacent.
  const success = range(count / appendSize).map(
    () => ({ op: 'append', stream, entries: entries.splice(0, appendSize) }) as const,
  );
  await client.transaction({ success });
  const first = (await client.log.read({ stream, limit: 1 })).entries[0]?.seq ?? assert.fail();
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

type StoppedHandler = (context: Parameters<ConsumerHandler>[1], stop: AbortController) => unknown;

/** Each handler gets one batch. One that waits for `signal` is stopped from outside. */
const stops: readonly (readonly [what: string, isDone: boolean, handler: StoppedHandler])[] = [
  ['returns because its signal has aborted', false, ({ signal }) => once(signal, 'abort')],
  ["returns because the application's signal has", false, (_, stop) => once(stop.signal, 'abort')],
  [
    'commits after its signal has aborted',
    true,
    ({ signal, commit }) => once(signal, 'abort').then(() => commit()),
  ],
  ['stops the consumer itself', true, ({ signal }, stop) => signal.aborted || stop.abort()],
  [
    'stops the consumer itself and then awaits other work',
    true,
    async (_, stop) => {
      await nextTurn();
      stop.abort();
      await nextTurn();
    },
  ],
  [
    'has itself started the timer that stops the consumer',
    false,
    (_, stop) => new Promise(resolve => setTimeout(() => resolve(stop.abort()), 1)),
  ],
  [
    'stops the consumer itself after a timer',
    true,
    (_, stop) => new Promise(resolve => setTimeout(resolve, 1)).then(() => stop.abort()),
  ],
  [
    'stops the consumer itself and then checks its signal',
    false,
    ({ signal }, stop) => [stop.abort(), signal.aborted],
  ],
  [
    "stops the consumer itself and then checks the application's signal",
    false,
    (_, stop) => [stop.abort(), stop.signal.aborted],
  ],
];

const stopCases = stops.map(
  ([what, isDone, handler]): ConformanceCase => ({
    title: `a stopped consumer ${isDone ? 'advances' : 'keeps its position'} if its handler ${what}`,
    async run({ client: { log }, name: stream }) {
      const { first, last } = await log.append([{}, {}], { stream });
      const [name, stop, calls] = [randomUUID(), new AbortController(), new EventEmitter()];
      void once(calls, 'waiting').then(() => stop.abort());
      const run: ConsumerHandler = (_, context) => {
        if (!what.includes('itself')) calls.emit('waiting');
        return handler(context, stop);
      };
      await assert.rejects(log.consume(name, run, { stream, signal: stop.signal }), {
        name: 'AbortError',
      });
      const status = (await log.consumers()).find(consumer => consumer.name === name);
      assert.equal((status?.next ?? 0) > last ? 'done' : status?.next, isDone ? 'done' : first);
    },
  }),
);

export const consumerCases: readonly ConformanceCase[] = [
  ...stopCases,
  {
    title: 'a consumer advances if the application stops it as soon as its handler has finished',
    async run({ client: { log }, name: stream }) {
      const { last } = await log.append([{}], { stream });
      const [name, stop] = [randomUUID(), new AbortController()];
      let running: Promise<void> | undefined;
      await new Promise(resolve => {
        running = log.consume(name, resolve, { stream, signal: stop.signal });
      });
      stop.abort();
      await assert.rejects(running ?? Promise.resolve(), { name: 'AbortError' });
      const status = (await log.consumers()).find(consumer => consumer.name === name);
      assert.ok((status?.next ?? 0) > last);
    },
  },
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
        commit({ success: entries.map(() => ({ op: 'increment', key: stream })) });
      await (await start(client, 1100, handler, { stream, limit: 2000 }, 100)).reach(1100);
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
