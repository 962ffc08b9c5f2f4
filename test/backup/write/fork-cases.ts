import assert from 'node:assert/strict';
import { verifyCatalog } from '../../../src/backup/restore/verify.ts';
import { ObjectWriter } from '../../../src/backup/target/objects.ts';
import { ForkedLogError } from '../../../src/backup/write/history-guard.ts';
import { LogBuffer } from '../../../src/backup/write/log-buffer.ts';
import { dayMs } from '../../../src/common/units.ts';
import type { Case } from '../../fixtures/cases.ts';
import { until } from '../../fixtures/until.ts';
import { BackedUpLog, createHistory, whileFollowing } from '../harness.ts';

const expectFork = (log: BackedUpLog): Promise<void> =>
  assert.rejects(log.backUp(), ForkedLogError);

const rollbacks: Record<string, (log: BackedUpLog) => BackedUpLog> = {
  'repeats the stored index and term': log => log.rollBack(10).write(5),
  'has compacted its log, and has another journal': log => log.rollBack(6).write(9).compact(),
  'has compacted exactly the stored entries': log => log.rollBack(10).write().compact().write(),
  'is idle at the stored index, without a log': log => log.rollBack(11).compact(),
};

export const forkCases: readonly Case[] = [
  ...Object.entries(rollbacks).map(([condition, rollBack]) => ({
    title: `a backup refuses a rolled-back cluster that ${condition}`,
    async run() {
      const log = await createHistory();
      const stored = log.points.get(12) ?? assert.fail();
      await expectFork(rollBack(log));
      log.points.set(12, stored);
      await log.expectRestore({}, 12);
      assert.match(log.reports.join(), /was refused after log entry 12/);
    },
  })),
  {
    title: 'a backup refuses a cluster whose rollback has undone a trim of the stored objects',
    async run() {
      const log = new BackedUpLog().write(1, 'orders/1').write();
      const { index } = log;
      await log.trim('orders/').backUp();
      await expectFork(log.rollBack(index).write(3).compact());
    },
  },
  {
    title: 'verification warns of a fork object, whatever its content',
    async run() {
      const log = await createHistory();
      await expectFork(log.rollBack(10));
      log.store.damage(log.store.listKeys('fork')[0]);
      const { problems, warnings } = await verifyCatalog(log.options, await log.readCatalog());
      assert.deepEqual(problems, []);
      assert.match(warnings.join(), /was refused after log entry 12/);
    },
  },
  {
    title: 'a compacted rollback to the newest base leaves a gap between two unmixed histories',
    async run() {
      const log = await createHistory();
      const stored = log.points.get(12) ?? assert.fail();
      await log.rollBack(8).write(6).compact().backUp();
      assert.match(log.reports.join(), /gap: .* after entry 12/);
      await log.expectRestore({});
      log.points.set(12, stored);
      await log.expectRestore({ index: 12 });
    },
  },
  {
    title: 'a rolled-back cluster is refused without reading objects, and without summaries',
    async run() {
      for (const rollBack of Object.values(rollbacks).slice(0, 2)) {
        const [unreadable, old] = [await createHistory(), await createHistory()];
        await unreadable.store.withoutReads(() => expectFork(rollBack(unreadable)));
        for (const key of old.store.listKeys('summary')) old.store.objects.delete(key);
        await expectFork(rollBack(old));
      }
    },
  },
  {
    title: 'a page that follows an entry of another term is not added',
    async run() {
      const log = await createHistory();
      const buffer = new LogBuffer(new ObjectWriter(log.store, 'a'), {
        index: 10,
        term: 2,
        wallMs: 0,
      });
      assert.equal(buffer.add(await log.readLog(10)), false);
    },
  },
  {
    title: 'a refusal outlives its evidence, and does not stop the original cluster',
    async run() {
      const [original, copy] = [await createHistory(), await createHistory()];
      await expectFork(copy.rollBack(10));
      await expectFork(copy.write(5).compact());
      for (const [key, bytes] of copy.store.objects) original.store.objects.set(key, bytes);
      await original.write().backUp();
      await original.expectRestore({});
    },
  },
  {
    title: 'the journal of an interrupted base is not reused by another history',
    async run() {
      const log = await createHistory();
      const keys = new Set(log.store.objects.keys());
      await log.write(2).compact().backUp();
      for (const key of log.store.objects.keys())
        if (!keys.has(key) && !key.includes('journal')) log.store.objects.delete(key);
      log.rollBack(12).write(3).compactedIndex = 0;
      log.wallMs += dayMs;
      await expectFork(log.write());
    },
  },
  {
    title: 'a log that begins right after the stored one is continued across steps and elections',
    async run() {
      const log = await createHistory();
      await log.elect().backUp();
      await log.compact().stepClock(-5000).elect(9000).write(4).backUp();
      assert.equal((await log.readCatalog()).ranges.length, 1);
    },
  },
  {
    title: 'a log that cannot be compared with the stored one begins a new range',
    async run() {
      const log = await createHistory();
      await log.store.withoutReads(() => log.rollBack(11).compact().write(2).backUp());
      await log.expectRefusal({ index: 13 }, /--index 12/);
      await log.expectRestore({});
    },
  },
  {
    title: 'a running backup refuses a cluster that was rolled back during an outage',
    async run() {
      const log = await createHistory();
      const { readLog } = log;
      const following = whileFollowing(log.write(3), async () => {
        log.readLog = () => Promise.reject(new Error('the cluster is down'));
        await until('the outage', () => /cannot read/.test(log.reports.join()));
        const { index } = log;
        log.rollBack(13).write(index).readLog = readLog;
        await until('a decision', async () => {
          const { fork, lastIndex } = await log.readCatalog();
          return fork !== undefined || lastIndex > index;
        });
      });
      await assert.rejects(following, ForkedLogError);
    },
  },
  {
    title: 'a restore refuses the overlapping logs of two copies of a cluster',
    async run() {
      const [log, copy] = [await createHistory(), await createHistory()];
      await log.write(2).backUp();
      await copy.rollBack(12).write(3).backUp();
      for (const key of copy.store.listKeys('log'))
        log.store.objects.set(key, copy.store.objects.get(key) ?? assert.fail());
      await log.expectRefusal({}, /two different log entries 13/);
      await log.expectRestore({ index: 12 });
    },
  },
];
