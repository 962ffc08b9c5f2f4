import assert from 'node:assert/strict';
import { featureLevels } from '../../../src/common/feature-levels.ts';
import { hourMs } from '../../../src/common/units.ts';
import type { Case } from '../../fixtures/cases.ts';
import { BackedUpLog, expectAllPoints } from '../harness.ts';
import { listRestored } from '../restore/list-restored.ts';

const keepMs = hourMs;

/** Each leaves a copy of the entries 3 to 6 in the target, and some lose them in the cluster. */
const copies: Record<string, (log: BackedUpLog) => Promise<unknown>> = {
  'the cluster has them': log => log.outlast(keepMs),
  'only a journal object has them': async log => {
    await log.outlast(keepMs);
    log.missing = [{ firstSeq: 3, lastSeq: 6 }];
    await log.outlast(keepMs);
  },
  'only the stored log has them': async log => {
    await log.backUp();
    log.missing = [{ firstSeq: 3, lastSeq: 6 }];
    await log.outlast(keepMs);
  },
};

async function createLog(): Promise<BackedUpLog> {
  const log = new BackedUpLog();
  await log.write(1, 'orders/1').backUp();
  return log.write(2, 'customers/17').write(1, 'orders/1');
}

async function expectPurged(log: BackedUpLog): Promise<void> {
  await log.outlast(keepMs);
  assert.deepEqual([...log.listLeftovers(), ...(await log.verify())], []);
  await expectAllPoints(log);
}

/** A target that has entries which an operator has declared lost. */
export const lostRangeCases: readonly Case[] = [
  ...Object.entries(copies).flatMap(([condition, store]) => [
    {
      title: `a purge removes the lost entries of a deleted stream if ${condition}`,
      async run() {
        // The stream is deleted before or after the loss has been purged.
        for (const isPurged of [false, true]) {
          const log = await createLog();
          await store(log);
          log.declareLost(3, 6);
          if (isPurged) await log.outlast(keepMs);
          log.deleteStream('customers/17').run({ type: 'erase' });
          await expectPurged(log);
        }
      },
    },
    {
      title: `entries that were declared lost leave the target after --keep if ${condition}`,
      async run() {
        const log = await createLog();
        await store(log);
        await log.backUp();
        const { index } = log;
        await log.declareLost(3, 6).backUp(keepMs);
        await log.expectRestore({ index });
        await expectPurged(log);
      },
    },
  ]),
  {
    title: 'a purge keeps the other entries of a batch that is partly lost',
    async run() {
      const log = await createLog();
      await log.outlast(keepMs);
      await expectPurged(log.declareLost(2, 3).declareLost(8, 8));
      assert.equal(await listRestored(log), '1 (2-3) 4 5 7 (8-8)');
      assert.match(log.reports.join(), /removed 3 journal entries/);
    },
  },
  {
    title: 'an object that names no state stays usable with a hole for the lost end of a stream',
    async run() {
      const log = new BackedUpLog(undefined, 'a', featureLevels.journalObjectStates - 1);
      await log.write(1, 'logs/a').write(2, 'orders/1').trim('logs/').backUp();
      log.run({ type: 'raiseLevel', level: featureLevels.lostRanges });
      await expectPurged(log.declareLost(5, 6));
    },
  },
  {
    title:
      'a purge keeps a lost entry that a rollback has brought back, although another of its batch is lost',
    async run() {
      const log = new BackedUpLog();
      await log.write(2, 'orders/1').backUp();
      const { index } = log;
      await log.declareLost(1, 1).compact().backUp();
      log.rollBack(index).declareLost(2, 2).write(3).wallMs += keepMs;
      log.tick();
      await log.compact().backUp(keepMs);
      assert.equal((await log.readCatalog()).bases[0]?.index, index + 1);
      await log.expectRestore({});
    },
  },
  {
    title: 'a backup does not take a lost range that a trim has superseded for a rollback',
    async run() {
      const log = new BackedUpLog().write(4).declareLost(1, 2);
      await log.backUp();
      log.do({ op: 'journal.trim', before: 3 });
      await log.declareLost(5, 6).compact().backUp();
      await expectAllPoints(log);
    },
  },
  {
    title: 'after a gap, the entries before a lost end of a batch prove the stored journal',
    async run() {
      const log = new BackedUpLog();
      await log.write(2, 'orders/1').backUp();
      await log.declareLost(4, 4).write().compact().backUp();
      assert.match(log.reports.join(), /cannot prove .* entry 4 on/);
      await expectAllPoints(log);
    },
  },
];
