import assert from 'node:assert/strict';
import type { Clock } from '../../../src/host/core/environment.ts';
import { firstRetainedSeq, getJournalState } from '../../../src/host/journal/journal-reader.ts';
import {
  JournalRetention,
  type JournalRetentionOptions,
} from '../../../src/host/retention/journal-retention.ts';
import { JournalUsage } from '../../../src/host/retention/journal-usage.ts';
import type { Case } from '../../fixtures/cases.ts';
import { until } from '../../fixtures/until.ts';
import { put } from '../core/stream-cases.ts';
import { JournalFixture } from '../journal/journal-fixture.ts';

const hourMs = 3_600_000;

/** Retention of one hour on a journal with two entries, with a manual clock and timer. */
async function createRetention(
  prepare: (server: JournalFixture) => Promise<void> | void,
  options: Partial<JournalRetentionOptions> = {},
) {
  const server = await JournalFixture.create();
  server.raiseLevel();
  server.post(2);
  await prepare(server);
  const time = { wallMs: server.wallMs, monotonicMs: 0 };
  const purges = {
    count: 0,
    failure: undefined as string | undefined,
    isUrgent: (): boolean => true,
  };
  let pendingPass: (() => void) | undefined;
  const after = (_: number, run: () => void) => {
    pendingPass = run;
    return () => undefined;
  };
  const retention = new JournalRetention({
    limits: { maxAgeMs: hourMs, maxBytes: undefined },
    dates: {
      get: () => ({ nowMs: time.wallMs, throughSeq: server.posted.length }),
      onApplied: () => undefined,
    },
    sources: { ...server.sources, timers: { ...server.sources.timers, after } },
    usage: new JournalUsage(server.sources),
    clock: { wallNow: () => time.wallMs, monotonicNow: () => time.monotonicMs } as Clock,
    purger: {
      purge(isUrgent) {
        purges.isUrgent = isUrgent;
        purges.count += 1;
        return purges.failure ? Promise.reject(new Error(purges.failure)) : Promise.resolve();
      },
      stop: () => undefined,
    },
    isDiskFull: () => false,
    isAnyMemberOutOfRoom: () => false,
    onFailure: () => undefined,
    ...options,
  });
  retention.start();
  const passAfter = async (elapsedMs: number): Promise<void> => {
    time.wallMs += elapsedMs;
    time.monotonicMs += elapsedMs;
    const run = pendingPass;
    pendingPass = undefined;
    run?.();
    await until('the next pass to be scheduled', () => pendingPass !== undefined);
  };
  return { server, retention, time, purges, passAfter };
}

const readFiles = (server: JournalFixture): string =>
  server.archiveFiles.map(path => server.disk.content(path).toString('latin1')).join();

export const retentionCases: readonly Case[] = [
  {
    title: 'retention purges the log when an entry expires, without any write',
    async run() {
      const { server, purges, passAfter } = await createRetention(
        server => void server.run({ op: 'journal.expire', before: 3 }),
      );
      await passAfter(hourMs - 1000);
      assert.deepEqual([firstRetainedSeq(server.sources), purges.count], [1, 0]);
      await passAfter(2000);
      assert.deepEqual([firstRetainedSeq(server.sources), purges.count], [3, 1]);
    },
  },
  {
    title: 'a purge after a trim recurs once a minute, and only a full disk makes it urgent',
    async run() {
      let isFull = false;
      const { server, retention, purges, passAfter } = await createRetention(
        server => server.trim(2),
        { isDiskFull: () => isFull },
      );
      const countAfter = (elapsedMs: number) => passAfter(elapsedMs).then(() => purges.count);
      assert.equal(await countAfter(0), 1);
      server.trim(3);
      retention.onTrimmed();
      assert.deepEqual([await countAfter(59_000), await countAfter(1000)], [1, 2]);
      assert.equal(purges.isUrgent(), false);
      isFull = true;
      assert.equal(purges.isUrgent(), true);
    },
  },
  {
    title: "a server's own limit drops only what the cluster has let expire, also on a full disk",
    async run() {
      let isFull = true;
      const { server, passAfter } = await createRetention(() => undefined, {
        isDiskFull: () => isFull,
      });
      await passAfter(2 * hourMs);
      isFull = false;
      await passAfter(hourMs);
      assert.equal(firstRetainedSeq(server.sources), 1);
      server.run({ op: 'journal.expire', before: 2 });
      await passAfter(0);
      assert.equal(firstRetainedSeq(server.sources), 2);
    },
  },
  {
    title: 'with a rule, a full disk drops no entry by the limits of the whole journal',
    async run() {
      const limits = { maxAgeMs: hourMs, maxBytes: 1 };
      const { server, passAfter } = await createRetention(
        server => {
          server.run({ op: 'journal.setRule', prefix: 'orders/', maxAgeMs: 9 * hourMs });
        },
        { limits, isDiskFull: () => true },
      );
      await passAfter(2 * hourMs);
      assert.equal(firstRetainedSeq(server.sources), 1);
    },
  },
  {
    title: 'a trim of a group that was decided before a change of the rules removes nothing',
    async run() {
      const server = await JournalFixture.create();
      server.raiseLevel();
      server.run(put('orders/1'));
      const getJournal = () => getJournalState(server.sources.state);
      const setRule = (maxAgeMs: number) => {
        server.run({ op: 'journal.setRule', prefix: 'orders/', maxAgeMs });
        return getJournal().ruleVersion;
      };
      const listStreamsAfterTrim = (ruleVersion: number) => {
        const trim = { group: 'orders/', before: 2, ruleVersion, isWholePrefix: true, unread: [] };
        server.runAsLeader({ op: 'journal.trimGroup', ...trim });
        return [...getJournal().streams.values()].map(({ name }) => name);
      };
      const [outdated, current] = [setRule(hourMs), setRule(9 * hourMs)];
      assert.deepEqual(listStreamsAfterTrim(outdated), ['orders/1']);
      assert.deepEqual(listStreamsAfterTrim(current), []);
    },
  },
  {
    title: 'the trims of groups purge the log once a day, and at once on a full disk',
    async run() {
      let isFull = false;
      const { server, retention, purges, passAfter } = await createRetention(
        server => {
          server.post(9);
        },
        { isDiskFull: () => isFull },
      );
      const trimAfter = async (before: number, elapsedMs: number) => {
        const trim = { group: '', before, ruleVersion: 0, isWholePrefix: false, unread: [] };
        server.runAsLeader({ op: 'journal.trimGroup', ...trim });
        retention.onTrimmed();
        await passAfter(elapsedMs);
        return purges.count;
      };
      const counts = [
        await trimAfter(2, 0),
        await trimAfter(3, 23 * hourMs),
        await trimAfter(4, hourMs),
      ];
      isFull = true;
      assert.deepEqual([...counts, await trimAfter(5, 5000)], [1, 1, 2, 3]);
    },
  },
  {
    title: 'a trim within an archived batch removes exactly the trimmed entries from the file',
    async run() {
      const { server, passAfter } = await createRetention(async server => {
        await server.save();
        server.trim(2);
      });
      await passAfter(0);
      assert.ok(!readFiles(server).includes('{"a":1}'));
      assert.ok(readFiles(server).includes('{"a":2}'));
    },
  },
  {
    title: 'purgeAll fails while a reader keeps trimmed entries in the archive',
    async run() {
      const { server, retention } = await createRetention(server => server.save());
      const release = server.archive.hold(1);
      server.trim(3);
      retention.onTrimmed();
      await assert.rejects(retention.purgeAll(), /still in the archive/);
      release();
      await retention.purgeAll();
      assert.equal(readFiles(server), '');
    },
  },
  {
    title: 'a lasting failure of retention is a condition until a purge succeeds',
    async run() {
      const { retention, purges, passAfter } = await createRetention(server => server.trim(2));
      const listCodes = () => retention.listConditions('n0').map(({ code }) => code);
      purges.failure = 'no space left';
      await passAfter(0);
      assert.deepEqual(listCodes(), []);
      await passAfter(180_000);
      assert.deepEqual(listCodes(), ['retentionFailing']);
      purges.failure = undefined;
      await passAfter(60_000);
      assert.deepEqual(listCodes(), []);
    },
  },
];
