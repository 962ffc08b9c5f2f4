import assert from 'node:assert/strict';
import { verifyCatalog } from '../../../src/backup/restore/verify.ts';
import { featureLevels } from '../../../src/common/feature-levels.ts';
import { formatRanges } from '../../../src/common/seq-range.ts';
import { dayMs, hourMs } from '../../../src/common/units.ts';
import type { Case } from '../../fixtures/cases.ts';
import {
  BackedUpLog,
  expectAllPoints,
  interrupt,
  listIntervals,
  loadItems,
  readPoint,
} from '../harness.ts';

const keepMs = hourMs;
const namingLevel = featureLevels.journalObjectStates;
const levels = [namingLevel - 1, namingLevel];

const createLog = (level = namingLevel): BackedUpLog => new BackedUpLog(undefined, 'a', level);

const listNames = ({ store }: BackedUpLog): string[] =>
  store
    .listKeys('journal')
    .map(key => key.replace(/.*journal-0*|\.v1.*/g, ''))
    .sort((a, b) => a.localeCompare(b));

function loseJournal({ store }: BackedUpLog): void {
  for (const key of store.listKeys('journal')) store.objects.delete(key);
}

/** Returns a log whose base at entry 5 has lost its object, which was replaced after a trim. */
async function createReplaced(level: number): Promise<BackedUpLog> {
  const log = createLog(level).write(1, 'orders/1').write(1, 'invoices/1').write(1, 'orders/2');
  await log.backUp();
  loseJournal(log);
  await log.trim('orders/').write().backUp();
  return log;
}

/** Journal objects whose holes come from another state than the point that is restored. */
export const holeCases: readonly Case[] = [
  ...levels.flatMap(level => [
    {
      title: `at level ${level}, a restore and a verification refuse a point whose object was replaced after a trim`,
      async run() {
        const log = await createReplaced(level);
        await log.expectRefusal({ index: 5 }, /1 to 6 .* later trim.*--allow-journal-loss/s);
        const { catalog, problems } = await verifyCatalog(log.options, await log.readCatalog());
        assert.match(problems.join(), /^journal entries 1 to 6 .* later trim$/);
        assert.equal(listIntervals(catalog.ranges), '7-7');
        await log.expectRestore({});
      },
    },
    {
      title: `at level ${level}, a restore that allows a loss lists only the holes of a replaced object`,
      async run() {
        const { options } = await createReplaced(level);
        const { journal, lost } = await readPoint(
          { ...options, allowsJournalLoss: true },
          { index: 5 },
          async point => ({ ...(await loadItems(point)), lost: point.lost }),
        );
        assert.equal(formatRanges(lost), '1 to 2, 5 to 6');
        const invoices = [3, 4].map(seq => ({ seq, history: 0, stream: 'invoices/1' }));
        assert.deepEqual(journal, invoices);
      },
    },
    {
      title: `at level ${level}, a replaced object serves the points after its trim, even without its base`,
      async run() {
        const log = await createReplaced(level);
        log.store.damage(log.store.listKeys('state')[1]);
        await log.expectRestore({});
      },
    },
  ]),
  {
    title:
      'two writers whose bases lie on both sides of a trim keep every point, whichever ends first',
    async run() {
      for (const pattern of [/journal/, /summary/]) {
        const log = createLog().write(1, 'logs/a').write(3, 'orders/1').trim('logs/');
        const { index } = log;
        interrupt(log, 'put', pattern, () => log.trim('orders/1', 7).backUp(undefined, 150));
        await log.backUp();
        await log.expectRestore({ index });
        await expectAllPoints(log);
        assert.deepEqual(await log.verify(), []);
      }
    },
  },
  {
    title: 'a backup refuses a cluster that is behind the state of a stored journal object',
    async run() {
      const log = createLog().write(2, 'orders/1');
      await log.backUp();
      const copy = new BackedUpLog(log.store).write(2, 'orders/1');
      log.store.objects.clear();
      interrupt(log, 'put', /summary/, () => Promise.reject(new Error('killed')));
      await assert.rejects(log.trim('orders/1').backUp(), /killed/);
      await assert.rejects(copy.backUp(), /holds a log entry 5 that is not the cluster's/);
    },
  },
  {
    title: 'an object names a state only if it has holes, and only from its feature level on',
    async run() {
      for (const level of levels) {
        const log = createLog(level).write(1, 'orders/1').write(1, 'logs/a');
        await log.backUp();
        await log.write(1, 'audit/a').trim('audit/').compact().backUp();
        const isNamed = level === namingLevel;
        assert.deepEqual(listNames(log), ['1-4', isNamed ? '5-6-6' : '5-6']);
        await log.trim('logs/').outlast(keepMs);
        assert.deepEqual(listNames(log), isNamed ? ['1-4-8', '5-6-6'] : ['1-4', '5-6']);
      }
    },
  },
  {
    title: 'a replaced object serves the earlier points that hide the same entries, and no others',
    async run() {
      const log = createLog().write(1, 'logs/a').write(1, 'orders/1');
      await log.backUp();
      await log.trim('logs/').compact().backUp();
      log.store.damage(log.store.listKeys('journal')[0]);
      await log.write().compact().backUp();
      await log.expectRefusal({ index: 4 }, /later trim/);
      await log.expectRestore({ index: 5 });
      assert.deepEqual(await log.verify(), [
        'journal entries 1 to 4 are stored only as they were after a later trim',
      ]);
    },
  },
  {
    title: 'a purge names no state for holes that it has not made, even in a merged object',
    async run() {
      const log = createLog(namingLevel - 1)
        .write(1, 'audit/a')
        .write(1, 'logs/a');
      await log.trim('audit/').backUp();
      await log.write(1, 'logs/a').compact().backUp();
      log.run({ type: 'raiseLevel', level: namingLevel });
      await log.trim('logs/').outlast(keepMs);
      assert.deepEqual(listNames(log), ['1-4', '1-6', '5-6-9']);
      await expectAllPoints(log);
    },
  },
  {
    title: 'a purge neither merges nor prefers an object that its base cannot use',
    async run() {
      const log = createLog().write(1, 'orders/1').write(1, 'logs/a');
      await log.backUp();
      await log.write(1, 'logs/a').compact().backUp();
      await log.trim('logs/').addBase();
      const { index } = log;
      // A second writer that has listed the empty target stores the entries again, after a trim.
      const first = new Map(log.store.objects);
      log.store.objects.clear();
      log.wallMs += keepMs;
      await log.trim('orders/').backUp();
      for (const [key, bytes] of first) log.store.objects.set(key, bytes);
      await log.backUp(keepMs);
      await log.expectRestore({ index });
      assert.deepEqual(listNames(log), ['1-4-6', '1-6-6', '1-6-7', '5-6-6']);
    },
  },
  {
    title: 'a listing that has missed both keys of a purged object is repeated',
    async run() {
      const log = createLog().write();
      await log.backUp();
      const { list } = log.store;
      log.store.list = async prefix => {
        Object.assign(log.store, { list });
        return (await log.store.list(prefix)).filter(({ key }) => !key.includes('journal'));
      };
      await log.expectRestore({});
    },
  },
  {
    title:
      'a base from a server that lacks the oldest entries restores with a warning, until the next base has them',
    async run() {
      const log = createLog(namingLevel - 1).write(3, 'orders/1');
      log.archiveFirstSeq = 5;
      await log.backUp();
      const { index } = log;
      const { journal } = await readPoint(log.options, {}, loadItems);
      assert.equal(journal.length, 2);
      const { warnings } = await verifyCatalog(log.options, await log.readCatalog());
      for (const messages of [log.reports, warnings])
        assert.match(messages.join(), /lacked journal entries 1 to 4/);
      log.archiveFirstSeq = 1;
      log.wallMs += dayMs;
      await log.write().backUp();
      assert.deepEqual(listNames(log), ['1-4', '5-6', '7-8']);
      await log.expectRestore({});
      await log.expectRestore({ index });
    },
  },
  {
    title:
      'a restore has the stored entries that the server of its base had lost, but no expired ones',
    async run() {
      const log = createLog(namingLevel - 1).write(3);
      await log.backUp();
      log.archiveFirstSeq = 5;
      await log.write().compact().backUp();
      await log.expectRestore({});
      log.tick([{ op: 'journal.expire', before: 5 }]);
      await log.backUp();
      assert.equal((await readPoint(log.options, {}, loadItems)).journal.length, 4);
      assert.doesNotMatch(log.reports.join(), /warning/);
    },
  },
];
