import assert from 'node:assert/strict';
import { awaitConsumers } from '../../../src/host/consumers/await-consumers.ts';
import { ConsumerMonitor } from '../../../src/host/consumers/consumer-monitor.ts';
import type { Case } from '../../fixtures/cases.ts';
import { until } from '../../fixtures/until.ts';
import { JournalFixture } from '../journal/journal-fixture.ts';

const consumer = { name: 'c', stream: undefined, prefix: 'a/', next: 1 };

async function createScene() {
  const server = await JournalFixture.create();
  server.raiseLevel();
  server.run({ op: 'journal.openConsumer', ...consumer });
  const clock = { nowMs: 1 };
  const now = () => clock.nowMs;
  const monitor = new ConsumerMonitor({ getSources: () => server.sources, now, wallNow: now });
  const batch = {
    batchId: 'b',
    count: 1,
    data: Buffer.from('[{}]'),
    after: undefined,
    history: undefined,
  };
  return {
    server,
    clock,
    monitor,
    append(...streams: string[]) {
      for (const stream of streams) server.run({ op: 'journal.appendToStream', ...batch, stream });
    },
    move: (next: number) =>
      server.run({
        op: 'journal.moveConsumer',
        name: 'c',
        next,
        from: undefined,
        history: undefined,
      }),
    describe: async () => (await monitor.startList({ name: 'c' })()).consumers[0] ?? assert.fail(),
  };
}

export const consumerCases: readonly Case[] = [
  {
    title: "the lag counts only a consumer's own entries, in the log and the archive",
    async run() {
      const { server, append, move, describe } = await createScene();
      append('logs', 'logs');
      await server.save();
      assert.equal((await describe()).lag, 0);
      append('a/1', 'logs', 'a/2', 'logs');
      assert.equal((await describe()).lag, 2);
      await server.save();
      move(4);
      assert.equal((await describe()).lag, 1);
      append(...Array.from({ length: 150 }, () => 'a/3'));
      assert.equal((await describe()).lag, 151);
    },
  },
  {
    title: 'a consumer is stuck once an entry has waited for a minute, until it moves',
    async run() {
      const { clock, monitor, append, move, describe } = await createScene();
      append('logs');
      await describe();
      clock.nowMs += 100_000;
      append('a/1', 'a/1');
      const { stuck, ageMs } = await describe();
      assert.deepEqual([stuck, ageMs], [false, 100_000]);
      move(2);
      const { code, cause } = await until('the condition', () => {
        clock.nowMs += 30_000;
        return monitor.listConditions()[0];
      });
      assert.match(`${code} ${cause}`, /^consumerStuck .*: c$/);
      assert.ok((await describe()).stuck);
      move(3);
      assert.deepEqual(monitor.listConditions(), []);
    },
  },
  {
    title: "a consumer's error survives a restart, and belongs to one position",
    async run() {
      const { server, append, move, describe } = await createScene();
      const fail = (next: number) =>
        server.run({ op: 'journal.failConsumer', name: 'c', next, error: 'bad' });
      append('a/1');
      fail(1);
      await server.save();
      await server.restart();
      assert.equal((await describe()).error, 'bad');
      move(2);
      assert.equal(fail(1), 'consumerMoved 2');
      assert.equal((await describe()).error, undefined);
      fail(2);
      server.run(
        { op: 'journal.removeConsumer', name: 'c' },
        { op: 'journal.openConsumer', ...consumer },
      );
      assert.equal((await describe()).error, undefined);
    },
  },
  {
    title: 'a wait passes only the entries of other streams, and notices a move or a restore',
    async run() {
      const { server, append, move } = await createScene();
      const context = {
        ...server.sources,
        clock: { monotonicNow: () => 0 } as never,
        requests: {
          onAdvance: () => () => undefined,
          awaitCommits: () => () => undefined,
        } as never,
      };
      const check = async (from: number, history = '0') => {
        const request = { consumers: [{ ...consumer, from, history }], waitMs: 0 };
        return (await awaitConsumers(context, server.sources, request)).consumers[0];
      };
      append('logs', 'logs');
      assert.deepEqual(await check(1), { from: 3, ready: false, changed: false });
      append('a/1', 'logs');
      assert.deepEqual(await check(3), { from: 3, ready: true, changed: false });
      assert.ok((await check(5, 'other'))?.changed);
      move(2);
      assert.ok((await check(5))?.changed);
    },
  },
];
