import assert from 'node:assert/strict';
import { verifyCatalog } from '../../../src/backup/restore/verify.ts';
import { StoreError } from '../../../src/backup/stores/store.ts';
import { ObjectWriter } from '../../../src/backup/target/objects.ts';
import { ForkedLogError } from '../../../src/backup/write/history-guard.ts';
import { storeBase } from '../../../src/backup/write/store-base.ts';
import type { Case } from '../../fixtures/cases.ts';
import { BackedUpLog, expectAllPoints, interrupt, listIntervals } from '../harness.ts';

/** Each batch becomes an object of its own. */
const tinyBytes = 1;
const keepMs = 20_000;

/** Stores entries 1 to 6, and rolls back to entry 2. Of the new entries, only 3 and 4 are not trimmed. */
async function rollBackAndTrim(discardedStream: string) {
  const log = new BackedUpLog().write(1, 'orders/1');
  const copyIndex = log.index;
  await log.write(1, discardedStream).write(1, 'logs/a').backUp(undefined, tinyBytes);
  const { index } = log;
  const point = log.points.get(index) ?? assert.fail();
  log.rollBack(copyIndex).write(1, 'orders/1').write(5, 'logs/a').trim('logs/').compact();
  log.points.set(index, point);
  return { log, discardedIndex: index };
}

const interruptBase = (log: BackedUpLog, pattern: RegExp): Promise<void> => {
  interrupt(log, 'put', pattern, () => Promise.reject(new StoreError('killed', true)));
  return assert.rejects(log.backUp(undefined, tinyBytes), StoreError);
};

export const breakCases: readonly Case[] = [
  {
    title: 'a rolled-back cluster is refused although it has trimmed the newest stored entry',
    async run() {
      const { log } = await rollBackAndTrim('orders/1');
      await assert.rejects(log.backUp(), { message: /journal entry 4 that is not the cluster's/ });
    },
  },
  {
    title: 'a base stores the entries again that it cannot compare, and both histories restore',
    async run() {
      const { log } = await rollBackAndTrim('logs/a');
      await log.backUp();
      assert.equal(listIntervals((await log.readCatalog()).breaks), '3-6');
      await expectAllPoints(log);
      assert.deepEqual(await log.verify(), []);
    },
  },
  {
    title: 'a backup that cannot read objects uses none of them after a gap and a trim',
    async run() {
      const { log } = await rollBackAndTrim('orders/1');
      await log.store.withoutReads(() => log.backUp());
      assert.equal(listIntervals((await log.readCatalog()).breaks), '1-6');
      await expectAllPoints(log);
    },
  },
  {
    title: 'the objects of one side of a break do not replace lost ones of the other',
    async run() {
      for (const pattern of [/journal-0*3-4\.v/, /journal-0*3-\d+-/]) {
        const { log, discardedIndex } = await rollBackAndTrim('logs/a');
        await log.backUp(undefined, tinyBytes);
        log.store.objects.delete(
          log.store.listKeys('journal').find(key => pattern.test(key)) ?? '',
        );
        const isOldLost = pattern.test('journal-3-4.v');
        const index = isOldLost ? discardedIndex : log.index;
        await log.expectRefusal({ index }, /journal entries 3 to 4 are missing/);
        await log.backUp();
        await log.expectRestore({});
        if (isOldLost) await log.expectRefusal({ index }, /are missing/);
      }
    },
  },
  {
    title: 'a base that was interrupted after its break is completed without the old objects',
    async run() {
      const { log } = await rollBackAndTrim('logs/a');
      await interruptBase(log, /journal-0*5-/);
      await log.write().compact().backUp();
      await expectAllPoints(log);
    },
  },
  {
    title: 'pruning deletes the superseded objects, and only then their break',
    async run() {
      const { log } = await rollBackAndTrim('logs/a');
      const remove = log.store.remove.bind(log.store);
      log.store.remove = async key => {
        await remove(key);
        if (key.includes('break')) await log.expectRestore({}, (await log.readCatalog()).lastIndex);
      };
      await log.outlast(keepMs);
      await log.outlast(keepMs);
      assert.deepEqual([log.store.listKeys('break'), log.listLeftovers()], [[], []]);
      await expectAllPoints(log);
    },
  },
  {
    title:
      'the objects of an interrupted base are reused, unless a rollback has filled their holes',
    async run() {
      for (const isRolledBack of [false, true]) {
        const log = new BackedUpLog().write(1, 'logs/a').write(1, 'orders/1');
        const copyIndex = log.index;
        await interruptBase(log.trim('logs/'), /summary/);
        if (isRolledBack) log.rollBack(copyIndex);
        const backup = log.write(2).compact().backUp();
        await (isRolledBack ? assert.rejects(backup, ForkedLogError) : backup);
        assert.deepEqual(log.store.listKeys('break'), []);
      }
    },
  },
  {
    title: 'verification fails for a target in which an earlier release has mixed two histories',
    async run() {
      const { log, discardedIndex } = await rollBackAndTrim('orders/1');
      await storeBase({
        ...log.options,
        writer: new ObjectWriter(log.store, log.clusterId),
        catalog: await log.readCatalog(),
        unusableKeys: new Set(),
        unprovenSeq: undefined,
        checkedSeq: 0,
        onStart: () => undefined,
      });
      const { problems, catalog } = await verifyCatalog(log.options, await log.readCatalog());
      assert.match(problems.join(), /disks were rolled back before log entry/);
      assert.equal(listIntervals(catalog.ranges), `${discardedIndex}-${discardedIndex}`);
    },
  },
];
