import assert from 'node:assert/strict';
import { setImmediate } from 'node:timers/promises';
import type { MachineDefinition } from '../../../src/machines/contract/definition.ts';
import { storeState } from '../../../src/machines/custom/run.ts';
import { isActive } from '../../../src/machines/custom/state.ts';
import type { Case } from '../../fixtures/cases.ts';
import { incrementKey, putKey } from '../../fixtures/commands.ts';
import { call, define } from '../../machines/custom/machine-log.ts';
import { type Account, add, start } from './account-machine.ts';
import { MemoryChannel } from './memory-channel.ts';

/** Starts a leader whose code process has the state, in which the total is 1. */
async function startIsolated(fields: Partial<MachineDefinition> = {}) {
  const channel = new MemoryChannel();
  const crashes = { count: 0 };
  const crash = (): void => {
    if (channel.crash()) crashes.count += 1;
  };
  const commands = { crash, ...fields.commands };
  const queries = { crash, total: ({ total }: Account) => total };
  const started = start({ ...fields, commands, queries }, channel);
  const { leader } = started;
  channel.definitions = [started.definition];
  leader.send(add(1));
  await leader.settle(() => leader.results.length === 2);
  channel.changes.length = 0;
  const getResults = (): string[] => leader.results.slice(2);
  const waitForResults = async (count: number): Promise<string[]> => {
    await leader.settle(() => getResults().filter(Boolean).length === count);
    return getResults();
  };
  return { ...started, channel, crashes, waitForResults };
}

const crashed = (kind: string): string =>
  `machineFailed crashed the ${kind} "crash" of the state machine "test" crashed the code process (SIGABRT)`;
const getIndex = (_: Account, __: unknown, { index }: { index: number }): number => index;
const tick = { type: 'tick', idempotencyMaxBytes: undefined, operations: [] } as const;

/** Cases for running user code in a code process. */
export const isolationCases: readonly Case[] = [
  {
    title: 'a command that crashes the code process fails alone, runs once and is logged',
    run: async () => {
      const { leader, crashes, waitForResults } = await startIsolated();
      leader.send(add(1));
      const command = leader.send(add(2), { success: [call('add', 10), call('crash')] }, add(4));
      assert.deepEqual(await waitForResults(4), ['2', '4', crashed('command'), '8']);
      leader.resend(command);
      leader.commit();
      assert.deepEqual([crashes.count, leader.follower.json], [1, '{"total":8}']);
      assert.match(JSON.stringify(leader.events.at(-1)), /machineStopped.*command \\"crash\\"/);
      assert.match(leader.manager.listProblems().join(), /"crash" .* after a crash/);
    },
  },
  {
    title: 'a query that crashes the code process fails alone, and its retries do not run',
    run: async () => {
      const { leader, crashes } = await startIsolated();
      const queries = ['total', 'crash', 'crash', 'total'].map(name => leader.query(name));
      assert.deepEqual(await Promise.all(queries), ['1', crashed('query'), crashed('query'), '1']);
      assert.equal(crashes.count, 1);
    },
  },
  {
    title: 'a code process that ends between two calls fails neither',
    run: async () => {
      const { leader, channel, waitForResults } = await startIsolated();
      channel.crash();
      leader.send(add(1));
      assert.deepEqual(await waitForResults(1), ['2']);
    },
  },
  {
    title: 'a migration that crashes the code process is not repeated, and the old version serves',
    run: async () => {
      const { leader, channel, definition, crashes, waitForResults } = await startIsolated();
      const migrate = (state: Account): Account => {
        crashes.count += 1;
        channel.crash();
        return state;
      };
      channel.definitions = [define({ ...definition, version: 2, previous: definition, migrate })];
      leader.restart(channel.definitions[0]);
      await leader.settle(() => leader.nowMs > 30_000, 2000);
      assert.match(leader.manager.listProblems().join(), /cannot migrate .*\(it crashed the code/);
      leader.send(add(1));
      assert.deepEqual([await waitForResults(1), crashes.count], [['2'], 1]);
    },
  },
  {
    title: 'a migration in the code process is logged, and later calls see its result',
    run: async () => {
      const { leader, channel, definition, waitForResults } = await startIsolated();
      const migrate = ({ total }: Account): Account => ({ total: 100 * total });
      channel.definitions = [define({ ...definition, version: 2, previous: definition, migrate })];
      channel.delayMs = 100;
      leader.restart(channel.definitions[0]);
      await leader.settle(() => leader.log.record?.version === 2, 100);
      leader.send(add(1));
      assert.deepEqual(await waitForResults(1), ['101']);
    },
  },
  {
    title: 'the leader sends no state that the code process has computed, and frees old copies',
    run: async () => {
      const { leader, channel } = await startIsolated();
      for (let total = 2; total < 50; total += 1) {
        leader.send(add(1));
        const query = leader.query('total');
        leader.commit();
        assert.equal(await query, String(total - 1));
      }
      assert.deepEqual([...new Set(channel.changes)], ['drop']);
      assert.ok(channel.server.copyCount <= 3, `${channel.server.copyCount} copies`);
    },
  },
  {
    title: 'slow commands run once and in order, while other writes commit',
    run: async () => {
      const { leader, channel, counter, waitForResults } = await startIsolated();
      channel.delayMs = 100;
      leader.send(add(1), { success: [putKey('other', 'v')] });
      leader.send(add(2));
      leader.commit();
      assert.deepEqual([leader.log.value('other'), leader.follower.json], ['v', '{"total":1}']);
      assert.deepEqual([await waitForResults(3), counter.runs], [['2', 'done', '4'], 3]);
    },
  },
  {
    title: 'a slow command whose proposal was refused has no effect',
    run: async () => {
      const { leader, channel, waitForResults } = await startIsolated();
      channel.delayMs = 100;
      leader.refusal = 'overloaded';
      leader.send(add(100));
      leader.refusal = undefined;
      leader.send(add(1));
      assert.equal((await waitForResults(1))[1], '2');
    },
  },
  {
    title: 'a slow command that reads its index sees that of its entry',
    run: async () => {
      const { leader, channel } = await startIsolated({ commands: { getIndex } });
      channel.delayMs = 100;
      leader.send({ success: [call('getIndex')] });
      leader.append(tick);
      await leader.settle(() => leader.results.length === 3);
      assert.equal(leader.results[2], String(leader.log.state.appliedIndex));
    },
  },
  {
    title: 'a command that reads its index fails if the log grows although the leader has waited',
    run: async () => {
      const { leader, channel } = await startIsolated({ commands: { getIndex } });
      channel.delayMs = 60_000;
      const send = channel.send.bind(channel);
      channel.send = (...request) => {
        queueMicrotask(() => leader.append(tick));
        return send(...request);
      };
      leader.send({ success: [call('getIndex')] });
      await leader.settle(() => leader.results.length === 3);
      assert.match(leader.results[2] ?? '', /^machineFailed timeLimit the command "getIndex"/);
    },
  },
  {
    title: 'a query does not see the uncommitted state whose stamp a later leader has reused',
    run: async () => {
      const { leader, channel } = await startIsolated();
      // The process computes the state only after the term has changed, because it must restart.
      channel.crash();
      leader.send(add(100));
      leader.term = 2;
      await setImmediate();
      const { record } = leader.log;
      assert.ok(isActive(record));
      const committed = { ...record, stamp: record.stamp + 1, state: storeState({ total: 7 }) };
      const context = { nowMs: 0, wallMs: 0 };
      const query = { machine: 'test', query: 'total', input: undefined, context };
      assert.equal((await leader.runner.queries.run(query, committed))?.result, '7');
    },
  },
  {
    title: 'results stay exact through late replies, aborts and lost code processes',
    run: async () => {
      const { leader, channel, waitForResults } = await startIsolated();
      let [total, count, random] = [1, 0, 1];
      const draw = (range: number): number => {
        random = (random * 48_271) % 2_147_483_647;
        return random % range;
      };
      for (let round = 0; round < 150; round += 1) {
        channel.delayMs = draw(2) * 100;
        if (draw(8) === 0 && !leader.runner.isBusy) channel.crash();
        const aborts = draw(5) === 0;
        leader.send(aborts ? { success: [call('add', 1000), incrementKey('word')] } : add(1));
        [total, count] = [aborts ? total : total + 1, count + 1];
        const expected = JSON.parse(leader.follower.json ?? '').total;
        const query = draw(3) === 0 ? leader.query('total') : undefined;
        leader.commit(draw(3));
        if (query !== undefined) assert.equal(await query, String(expected));
        leader.advance(1, draw(2));
      }
      const sums = (await waitForResults(count)).map(Number).filter(Number.isFinite);
      assert.deepEqual(
        [new Set(sums).size, leader.follower.json],
        [total - 1, `{"total":${total}}`],
      );
    },
  },
  {
    title: 'an endless call gets more time once for each large object that it lists',
    run: async () => {
      const initial = { total: 0, table: Object.fromEntries(Array(5000).fill(1).entries()) };
      const list = ({ table }: typeof initial): void => {
        for (;;) Object.keys(table);
      };
      const { leader, waitForResults } = await startIsolated({ initial, commands: { list } });
      leader.limits.callMs = 300;
      leader.send({ success: [call('list')] });
      assert.match((await waitForResults(1))[0] ?? '', /timeLimit .* did not end within 400 ms/);
    },
  },
];
