import assert from 'node:assert/strict';
import type { StreamFilter } from '../../../src/common/journal-filter.ts';
import type { JournalLimits } from '../../../src/common/journal-limits.ts';
import { mebibyte } from '../../../src/common/types.ts';
import { estimateFrameBytes, isHole } from '../../../src/formats/journal-batch.ts';
import { getJournalEpoch } from '../../../src/host/journal/journal-epoch.ts';
import { getJournalState } from '../../../src/host/journal/journal-reader.ts';
import { GroupProposer } from '../../../src/host/retention/group-proposer.ts';
import { JournalUsage } from '../../../src/host/retention/journal-usage.ts';
import { planTrim } from '../../../src/host/retention/trim-plan.ts';
import { Random } from '../../../src/simulation/core/random.ts';
import type { Case } from '../../fixtures/cases.ts';
import { createServer, open, put, read, readSeqs } from '../core/stream-cases.ts';
import { JournalFixture } from '../journal/journal-fixture.ts';
import { createPurger, purge, readDisk } from './purging.ts';

const dayMs = 86_400_000;
const onStep = () => Promise.resolve();

/** A leader that decides by the rules of its fixture and by `limits`. */
function createLeader(server: JournalFixture, limits: Partial<JournalLimits> = {}) {
  const usage = new JournalUsage(server.sources);
  const journal = () => getJournalState(server.state);
  const proposer = new GroupProposer({
    sources: server.sources,
    usage,
    dates: { get: () => ({ nowMs: server.wallMs, throughSeq: journal().lastSeq }) },
    getMajorityLimits: () => ({ maxAgeMs: undefined, maxBytes: undefined, ...limits }),
  });
  return {
    usage,
    proposer,
    journal,
    setRule: (prefix: string, days: number | undefined, maxBytes?: number) =>
      server.run(
        days && maxBytes
          ? { op: 'journal.setSizedRule', prefix, maxAgeMs: days * dayMs, maxBytes }
          : { op: 'journal.setRule', prefix, maxAgeMs: days && days * dayMs },
      ),
    /** Appends batches whose stored size is 1,000 bytes each. */
    append(stream: string | undefined, count: number) {
      const data = Buffer.from(`["${'x'.repeat(996 - estimateFrameBytes(0, stream))}"]`);
      for (let at = 0; at < count; at += 1) server.run(put(stream, { data }));
    },
    async decide(elapsedDays = 0) {
      server.wallMs += elapsedDays * dayMs;
      for await (const trim of proposer.plan()) server.runAsLeader(trim);
      const { groups, isComplete } = await proposer.describe();
      assert.ok(isComplete);
      return Object.fromEntries(groups.map(({ prefix, sizeBytes }) => [prefix, sizeBytes / 1000]));
    },
  };
}

type Stored = { seq: number; stream: string | undefined; day: number; isHidden: boolean };

/** Random appends, rules, decisions, purges and restarts, compared with a list of entries. */
async function runScenario(seed: number): Promise<void> {
  const [server, random] = [await createServer(), new Random(seed)];
  const limits = { maxAgeMs: random.pick([undefined, 4 * dayMs]) };
  const rules = new Map<string, { days: number; count: number | undefined }>();
  const entries: Stored[] = [];
  let [leader, day] = [createLeader(server, limits), 0];
  const findGroup = (stream = '') =>
    [...rules.keys()]
      .filter(prefix => stream.startsWith(prefix))
      .sort((a, b) => b.length - a.length)[0] ?? '';
  const listKept = (group: string) =>
    entries.filter(({ stream, isHidden }) => !isHidden && findGroup(stream) === group);

  async function decide(): Promise<void> {
    day += 1;
    const expected: Record<string, number> = {};
    for (const [group, { days, count }] of [
      ['', { days: limits.maxAgeMs && 4, count: undefined }],
      ...rules,
    ] as const) {
      for (const [age, entry] of listKept(group).reverse().entries())
        entry.isHidden = day - entry.day >= (days ?? day + 1) || age >= (count ?? age + 1);
      expected[group] = listKept(group).length;
    }
    assert.deepEqual(await leader.decide(1), expected);
  }
  function changeRule(): void {
    const prefix = random.pick(['a', 'a/', 'a/1', 'b']);
    const [days, count] = [random.pick([undefined, 2, 6]), random.pick([undefined, 2, 5])];
    if (leader.setRule(prefix, days, count && count * 1000) !== undefined) return;
    if (days === undefined) rules.delete(prefix);
    else rules.set(prefix, { days, count });
  }
  async function purgeAll(): Promise<void> {
    await purge(server, createPurger(server, leader.usage));
    for await (const { firstSeq, data } of server.archive.read(1))
      assert.equal(isHole({ data }), entries[firstSeq - 1]?.isHidden, `entry ${firstSeq}`);
  }

  for (let step = 0; step < 100; step += 1) {
    const stream = random.pick([undefined, 'a', 'a/1', 'a/10', 'a/2', 'a\uffff', 'b', 'c']);
    if (random.chance(0.6)) {
      leader.append(stream, 1);
      entries.push({ seq: entries.length + 1, stream, day, isHidden: false });
    } else
      await random.pick<() => unknown>([
        decide,
        decide,
        changeRule,
        purgeAll,
        () => server.compactAfterSnapshot(),
        async () => {
          await server.save();
          await server.restart();
          getJournalState(server.state).places.dropThrough(server.archive.throughIndex);
          leader = createLeader(server, limits);
        },
      ])();
    const filter = random.pick<StreamFilter>([{}, { stream }, { prefix: stream }]);
    const page = await read(server, { ...filter, limit: 1000 });
    const kept = entries.filter(
      entry =>
        !entry.isHidden &&
        entry.stream === (filter.stream ?? entry.stream) &&
        (filter.prefix === undefined || entry.stream?.startsWith(filter.prefix)),
    );
    assert.deepEqual(
      page.entries.filter(entry => !isHole(entry)).map(({ seq }) => seq),
      kept.map(({ seq }) => seq),
    );
    assert.deepEqual(
      [...leader.journal().streams.values()].map(({ name }) => name),
      [...new Set(entries.flatMap(entry => (entry.isHidden ? [] : (entry.stream ?? []))))].sort(
        (a, b) => (a < b ? -1 : 1),
      ),
    );
  }
}

export const groupCases: readonly Case[] = [
  {
    title: 'each group loses exactly what its own limits demand, through changes of the rules',
    async run() {
      for (let seed = 1; seed <= 30; seed += 1) await runScenario(seed);
    },
  },
  {
    title: "a rule's age outranks the age limit, and a stream that loses its start says so",
    async run() {
      const server = await createServer();
      const { setRule, append, decide } = createLeader(server, { maxAgeMs: 7 * dayMs });
      setRule('orders/', 3650);
      for (const stream of ['orders/1', 'logs', undefined]) append(stream, 2);
      const epoch = getJournalEpoch(server.sources);
      await decide(5);
      append('logs', 1);
      assert.deepEqual(await decide(3), { '': 1, 'orders/': 2 });
      assert.notEqual(getJournalEpoch(server.sources), epoch);
      const isTruncated = async (stream: string) => (await read(server, { stream })).isTruncated;
      assert.deepEqual([await isTruncated('logs'), await isTruncated('orders/1')], [true, false]);
    },
  },
  {
    title: 'the total limit takes from the largest groups, and warns before it reaches a rule',
    async run() {
      const server = await createServer();
      const { setRule, append, decide, proposer } = createLeader(server, { maxBytes: 100_000 });
      const listCauses = () => proposer.listConditions().map(({ cause }) => cause);
      setRule('orders/', 3650);
      setRule('logs/', 7, 20_000);
      append('orders/1', 10);
      await server.save();
      append('logs/web', 300);
      append('other', 200);
      assert.deepEqual(await decide(), { '': 70, 'logs/': 20, 'orders/': 10 });
      assert.deepEqual(listCauses(), []);
      append('orders/2', 25);
      assert.deepEqual(await decide(), { '': 45, 'logs/': 20, 'orders/': 35 });
      assert.match(listCauses().join(), /would keep: "orders\/"$/);
      append('orders/3', 25);
      assert.deepEqual(await decide(), { '': 40, 'logs/': 20, 'orders/': 40 });
      const { largest } = await proposer.describe();
      assert.deepEqual(
        Object.fromEntries(largest.map(({ prefix, sizeBytes }) => [prefix, sizeBytes])),
        { other: 40_000, 'orders/': 40_000, 'logs/': 20_000 },
      );
    },
  },
  {
    title: 'a decision that a new rule has overtaken hides nothing',
    async run() {
      const server = await createServer();
      const { setRule, append, proposer } = createLeader(server);
      setRule('orders/', 1);
      append('orders/1', 1);
      server.wallMs += 2 * dayMs;
      const { value: trim } = await proposer.plan().next();
      setRule('orders/', 3650);
      server.runAsLeader(trim);
      assert.deepEqual(await readSeqs(server, {}), [1]);
    },
  },
  {
    title: 'at level 18, the consumers that lose an entry are recorded until the loss is accepted',
    async run() {
      const server = await JournalFixture.create();
      server.raiseLevel(undefined, 18);
      const { setRule, append, decide, journal } = createLeader(server);
      setRule('pay/', 2);
      for (const stream of ['pay/1', 'pay/2', 'other']) append(stream, 3);
      server.run(
        open({ name: 'all', next: 2 }),
        open({ name: 'done', prefix: 'pay/', next: 7 }),
        open({ name: 'new', prefix: 'pay/', next: 0 }),
        open({ name: 'one', stream: 'pay/1', next: 3 }),
        open({ name: 'other', stream: 'other', next: 1 }),
        open({ name: 'past', stream: 'pay/1', next: 4 }),
      );
      await decide(3);
      assert.deepEqual(journal().missed.values(), [
        { name: 'all', first: 2, last: 6 },
        { name: 'one', first: 3, last: 3 },
      ]);
      server.run(
        { op: 'journal.acceptLoss', name: 'all' },
        { op: 'journal.removeConsumer', name: 'one' },
      );
      await decide(3);
      assert.equal(journal().missed.size, 0);
      const moveBack = (name: string, next: number) =>
        server.run({ op: 'journal.moveConsumer', name, next, from: undefined, history: undefined });
      for (const [name, next] of [
        ['done', 5],
        ['past', 0],
      ] as const)
        moveBack(name, next);
      assert.deepEqual(journal().missed.values(), [{ name: 'done', first: 5, last: 6 }]);
    },
  },
  {
    title: 'a rule that hides a file bit by bit copies less than twice its size',
    async run() {
      const server = await createServer();
      const { setRule, append, decide, usage } = createLeader(server);
      setRule('logs/', 100);
      for (let day = 0; day < 100; day += 1, server.wallMs += dayMs) {
        append('logs/web', 9);
        append('orders/1', 1);
      }
      await server.save();
      const [purger, { sizeBytes }] = [createPurger(server, usage), server.archive];
      const copies = new Set(server.archive.files);
      for (let day = 0; day < 101; day += 1) {
        await decide(1);
        await purger.compact(onStep);
        for (const file of server.archive.files) copies.add(file);
      }
      const copiedBytes = [...copies].slice(1).reduce((sum, file) => sum + file.sizeBytes, 0);
      assert.ok(copies.size <= 8 && copiedBytes < 2 * sizeBytes, `${copies.size}, ${copiedBytes}`);
      assert.ok(server.archive.sizeBytes < 0.12 * mebibyte);
      await purge(server, purger);
      assert.ok(!readDisk(server).includes('logs/web'));
    },
  },
  {
    title: 'a purge deletes the entries that a removed rule has hidden above all remaining floors',
    async run() {
      const server = await createServer(undefined);
      await server.save();
      const { setRule, append, decide, journal } = createLeader(server);
      setRule('logs/', 1);
      append('logs/web', 2);
      await server.save();
      await decide(2);
      setRule('logs/', undefined);
      server.runAsLeader({
        op: 'journal.trimGroup',
        group: '',
        before: 2,
        ruleVersion: journal().ruleVersion,
        isWholePrefix: false,
        unread: [],
      });
      assert.deepEqual(journal().groupFloors, [{ prefix: '', before: 2 }]);
      assert.ok(readDisk(server).includes('logs/web'));
      await purge(server);
      assert.ok(!readDisk(server).includes('logs/web'), 'the hidden entries are still on disk');
    },
  },
  {
    title: 'the plan of a trim does not wait for a slow count',
    async run() {
      const server = await createServer('a', 'a');
      await server.save();
      const archive = new Proxy(server.archive, {
        get: (target, name) => {
          const value = Reflect.get(target, name);
          if (name === 'select') return () => new Promise(() => {});
          return typeof value === 'function' ? value.bind(target) : value;
        },
      });
      const after = (_: number, run: () => void) => {
        setImmediate(run);
        return () => undefined;
      };
      const sources = { ...server.sources, archive, timers: { ...server.sources.timers, after } };
      const plan = await planTrim(sources, { require: assert.fail }, { stream: 'a' } as never);
      assert.deepEqual([plan.before, plan.hasMore], [3, true]);
    },
  },
];
