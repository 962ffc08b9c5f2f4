import assert from 'node:assert/strict';
import { dayMs } from '../../../src/common/units.ts';
import type { Case } from '../../fixtures/cases.ts';
import { BackedUpLog, expectAllPoints, listIntervals } from '../harness.ts';
import { listRestored } from '../restore/list-restored.ts';

/* A continuous backup of a cluster in which no server can read some journal entries. */

const lose = (log: BackedUpLog, firstSeq: number, lastSeq: number): BackedUpLog =>
  Object.assign(log, { missing: [{ firstSeq, lastSeq }] });

export const missingEntryCases: readonly Case[] = [
  {
    title: 'bases and pruning continue while the cluster lacks entries that the target has',
    async run() {
      const log = new BackedUpLog();
      await log.write(3).backUp();
      const firstIndex = log.index;
      lose(log, 3, 6).write(2);
      await log.outlast(dayMs);
      await log.outlast(dayMs);
      assert.ok(((await log.readCatalog()).bases[0]?.index ?? 0) > firstIndex);
      assert.deepEqual(await log.verify(), []);
      assert.doesNotMatch(log.reports.join(), /warning/);
      await expectAllPoints(log);
    },
  },
  {
    title:
      'pruning keeps the log that has the last copy of entries, until the cluster has them again',
    async run() {
      const log = new BackedUpLog();
      await log.write(1).backUp();
      const firstIndex = log.index;
      await log.write(3).backUp();
      lose(log, 5, 6);
      await log.outlast(dayMs);
      await log.outlast(dayMs);
      assert.match(log.reports.join(), /warning: the base lacks journal entries 5 to 6, which no/);
      assert.equal((await log.readCatalog()).bases[0]?.index, firstIndex);
      assert.deepEqual(await log.verify(), []);
      await expectAllPoints(log);

      log.missing = [];
      await log.outlast(dayMs);
      assert.ok(((await log.readCatalog()).bases[0]?.index ?? 0) > firstIndex);
      await expectAllPoints(log);
    },
  },
  {
    title:
      'a new target records the entries that the cluster lacks, and a restore leaves them missing',
    async run() {
      for (const [firstSeq, restored] of [
        [1, '1-2? 3 5'],
        [3, '1 3-4? 5'],
        [5, '1 3 5-6?'],
      ] as const) {
        const log = lose(new BackedUpLog().write(3), firstSeq, firstSeq + 1);
        await log.backUp();
        const problem = `journal entries ${firstSeq} to ${firstSeq + 1} are missing, because no server could read them`;
        assert.deepEqual(await log.verify(), [problem]);
        await log.expectRefusal(
          {},
          /no server could read them.*except for journal entries.*--allow-journal-loss/s,
        );
        assert.equal(await listRestored(log), restored);
      }
    },
  },
  {
    title: 'bases that lack the same entries are stored and pruned at the usual times',
    async run() {
      const log = lose(new BackedUpLog().write(3), 3, 4);
      await log.backUp();
      const firstIndex = log.index;
      await log.write().backUp();
      assert.equal(log.store.listKeys('base').length, 1);
      await log.outlast(dayMs);
      assert.ok(((await log.readCatalog()).bases[0]?.index ?? 0) > firstIndex);
      assert.equal(await listRestored(log), '1 3-4? 5 7');
    },
  },
  {
    title: 'the next backup after a repair of the cluster completes the earlier bases',
    async run() {
      const log = lose(new BackedUpLog().write(1, 'a').write(1, 'b').write(2, 'a').trim('b'), 3, 6);
      await log.backUp();
      log.missing = [];
      await log.write().backUp();
      assert.deepEqual(await log.verify(), []);
      await expectAllPoints(log);
    },
  },
  {
    title: 'the hole of entries that were declared lost does not complete an earlier base',
    async run() {
      const log = lose(new BackedUpLog().write(3), 3, 4);
      await log.backUp();
      const { index } = log;
      await log.declareLost(3, 4).backUp();
      assert.equal(await listRestored(log), '1 (3-4) 5');
      await log.expectRefusal({ index }, /journal entries 3 to 4 are missing/);
    },
  },
  {
    title:
      'pruning keeps stored entries that the cluster lacks and that a gap in the log leaves unproven',
    async run() {
      const log = new BackedUpLog();
      await log.write(3).backUp();
      const { index } = log;
      lose(log, 5, 6).write(2).compact();
      await log.outlast(dayMs);
      await log.outlast(dayMs);
      assert.equal(listIntervals((await log.readCatalog()).breaks), '1-6');
      await log.expectRestore({ index });
    },
  },
  {
    title: 'a damaged object stays while the cluster lacks some of its entries',
    async run() {
      const log = new BackedUpLog();
      await log.write(3).backUp();
      const [key = ''] = log.store.listKeys('journal');
      log.store.damage(key);
      await lose(log, 3, 4).write().addBase();
      assert.ok(log.store.objects.has(key));
    },
  },
];
