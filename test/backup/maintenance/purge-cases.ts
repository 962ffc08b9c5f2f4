import assert from 'node:assert/strict';
import { StoreError } from '../../../src/backup/stores/store.ts';
import { featureLevels } from '../../../src/common/feature-levels.ts';
import { hourMs } from '../../../src/common/units.ts';
import type { Case } from '../../fixtures/cases.ts';
import { BackedUpLog, expectAllPoints, interrupt, listIntervals } from '../harness.ts';

const keepMs = hourMs;

/** Lets a period pass, appends an order and logs, expires the earlier logs, and backs up. */
async function runPeriod(log: BackedUpLog, logCount = 2): Promise<void> {
  log.wallMs += keepMs;
  log.write(1, 'orders/1').trim('logs/').write(logCount, 'logs/a');
  await log.backUp(keepMs);
}

/** Returns a log with three bases of six entries each. The logs are trimmed, and all is still stored. */
async function createTrimmed(): Promise<BackedUpLog> {
  const log = new BackedUpLog();
  for (let round = 0; round < 4; round += 1) {
    log.wallMs += 24 * hourMs;
    await (round < 3 ? log.write(1, 'orders/1').write(2, 'logs/a') : log.trim('logs/')).backUp();
  }
  log.wallMs += keepMs;
  log.tick();
  return log;
}

/**
 * Returns a log whose base at entry 6 shows the middle of a stream, which is trimmed since. Its objects
 * name no state, and the ends of the stream do not reveal a hole.
 */
async function createTrimmedInMiddle(): Promise<BackedUpLog> {
  const log = new BackedUpLog(undefined, 'a', featureLevels.journalObjectStates - 1);
  await log.write(3, 'logs/a').trim('logs/a', 3).backUp();
  log.wallMs += 24 * hourMs;
  await log.trim('logs/a', 5).backUp();
  log.wallMs += keepMs;
  log.tick();
  return log;
}

/** Returns the keys of the journal objects that `run` requests. */
async function listRequests(
  { store }: BackedUpLog,
  method: 'get' | 'put',
  run: () => Promise<unknown>,
): Promise<string[]> {
  const keys: string[] = [];
  const original = store[method] as (key: string, bytes?: Buffer) => Promise<never>;
  store[method] = (key: string, bytes?: Buffer) => {
    if (key.includes('journal')) keys.push(key.replace(/.*journal-0*|\.v1.*/g, ''));
    return original.call(store, key, bytes);
  };
  await run().finally(() => Object.assign(store, { [method]: original }));
  return keys;
}

export const purgeCases: readonly Case[] = [
  {
    title: 'trimmed entries stay while a point within --keep shows them, and then leave the target',
    async run() {
      const log = new BackedUpLog().write(2).write(2, 'orders/1').write(2, 'customers/17');
      await log.backUp();
      await log.outlast(keepMs);
      const { index } = log;
      log.trim('customers/17').trim('orders/1', 6).do({ op: 'journal.trim', before: 2 });
      log.wallMs += keepMs / 2;
      await log.write().backUp(keepMs);
      await log.expectRestore({ index });
      await log.outlast(keepMs);
      assert.deepEqual(log.listLeftovers(), []);
      assert.match(log.reports.join(), /removed 6 journal entries/);
      log.do({ op: 'journal.setRule', prefix: 'orders/', maxAgeMs: keepMs });
      await log.expireGroup('').outlast(keepMs);
      assert.deepEqual(log.listLeftovers(), []);
      await expectAllPoints(log);
      assert.deepEqual(await log.verify(), []);
    },
  },
  {
    title: 'expiring logs leave few objects, and cause few uploads of each order',
    async run() {
      const log = new BackedUpLog();
      const uploads = await listRequests(log, 'put', async () => {
        for (let period = 0; period < 24; period += 1) await runPeriod(log, 1);
      });
      assert.ok(uploads.filter(key => key.startsWith('1-')).length <= 8, uploads.join());
      const { journal, objects, bases } = await log.readCatalog();
      assert.ok(journal.length <= 9, listIntervals(journal));
      assert.equal(objects.filter(({ kind }) => kind === 'state').length, bases.length);
      assert.equal(log.store.listKeys('purge').length, 1);
      await expectAllPoints(log);
    },
  },
  {
    title: 'a purge reads only the objects in which entries have been hidden since the last one',
    async run() {
      const log = new BackedUpLog();
      for (const stream of ['a', 'b', 'c']) await log.write(1, stream).outlast(keepMs);
      log.trim('b').wallMs += keepMs;
      log.tick();
      await log.backUp();
      await log.compact().write().compact().backUp();
      log.wallMs += keepMs;
      log.tick();
      await log.compact().backUp();
      const backUp = () => log.backUp(keepMs);
      assert.deepEqual(await listRequests(log, 'get', backUp), ['3-4', '1-2', '7-8']);
      assert.deepEqual(log.listLeftovers(), []);
      assert.deepEqual(await listRequests(log, 'get', backUp), []);
    },
  },
  {
    title: 'a purge that is killed at any request keeps every point, and the next one completes it',
    async run() {
      for (let count = 1, isComplete = false; !isComplete; count += 1) {
        const log = await createTrimmed();
        for (let round = 0; round < 2; round += 1) {
          log.store.failsFrom = log.store.requestCount + count;
          isComplete = await log.backUp(keepMs).then(Boolean, () => false);
          log.store.failsFrom = Number.POSITIVE_INFINITY;
          await log.expectRestore({ index: (await log.readCatalog()).ranges[0]?.first });
          log.wallMs += keepMs;
          log.tick();
        }
        await log.backUp(keepMs);
        assert.deepEqual([...log.listLeftovers(), ...(await log.verify())], []);
      }
    },
  },
  {
    title: 'a restore fails if its point expires while it reads the journal',
    async run() {
      for (const log of [await createTrimmed(), await createTrimmedInMiddle()]) {
        const index = (await log.readCatalog()).bases[0]?.index;
        interrupt(log, 'get', /journal/, () => log.backUp(keepMs));
        await log.expectRefusal({ index }, new RegExp(`cannot restore log entry ${index}`));
      }
    },
  },
  {
    title: 'a base that is completed after a later one was purged cannot be restored',
    async run() {
      const log = await createTrimmedInMiddle();
      const late = [...log.store.objects].filter(([key]) => /(base|state)-0*6-/.test(key));
      await log.backUp(keepMs);
      for (const [key, bytes] of late) log.store.objects.set(key, bytes);
      await log.expectRefusal({ index: 6 }, /cannot restore log entry 6/);
    },
  },
  {
    title: 'a purge spares the entries that a slower writer needs for a base within --keep',
    async run() {
      const log = new BackedUpLog().write(2, 'logs/a');
      const { index } = log;
      interrupt(log, 'put', /state/, () => log.trim('logs/').backUp(keepMs));
      await log.backUp(keepMs);
      await log.expectRestore({ index });
    },
  },
  {
    title: 'a restore, a verification and a base continue if their objects are merged and deleted',
    async run() {
      const readers: ((log: BackedUpLog) => Promise<unknown>)[] = [
        log => log.expectRestore({}),
        async log => assert.deepEqual(await log.verify(), []),
        log => log.trim('orders/1').addBase(),
      ];
      for (const read of readers) {
        const log = await createTrimmed();
        await log.backUp(keepMs);
        const { objects } = log.store;
        const { index } = log;
        const key = log.store.listKeys('journal').at(-1) ?? '';
        const merged = objects.get(key) ?? assert.fail();
        objects.delete(key);
        interrupt(log, 'get', /journal/, async () => {
          for (const part of log.store.listKeys('journal')) objects.delete(part);
          objects.set(key, merged);
        });
        await read(log);
        assert.equal(listIntervals((await log.readCatalog()).journal), '1-18');
        await log.expectRestore({ index });
      }
    },
  },
  {
    title: 'merged objects stay until the next purge, and as long as their replacement is damaged',
    async run() {
      const log = await createTrimmed();
      await log.backUp(keepMs);
      const listJournal = async () => listIntervals((await log.readCatalog()).journal);
      assert.equal(await listJournal(), '1-6 1-18 7-12 13-18');
      log.store.damage(log.store.listKeys('journal').find(key => key.includes('01-18-')));
      await log.outlast(keepMs);
      assert.equal(await listJournal(), '1-6 7-12 13-18');
      await log.expectRestore({});
    },
  },
  {
    title: 'a purge removes entries that a slower purge has put back',
    async run() {
      const log = await createTrimmed();
      const [key = ''] = log.store.listKeys('journal');
      const bytes = log.store.objects.get(key) ?? assert.fail();
      await log.backUp(keepMs);
      log.store.objects.set(key, bytes);
      await log.backUp(keepMs);
      assert.deepEqual(log.listLeftovers(), []);
    },
  },
  {
    title: 'a purge deletes the temporary file of a journal object that a killed backup has left',
    async run() {
      const log = await createTrimmed();
      const [key = ''] = log.store.listKeys('journal');
      log.store.objects.set(`${key}.1.part`, log.store.objects.get(key) ?? assert.fail());
      await log.backUp(keepMs);
      assert.deepEqual(log.listLeftovers(), []);
    },
  },
  {
    title: 'a purge keeps the entries that an undetected rollback has brought back',
    async run() {
      const log = new BackedUpLog().write(2, 'orders/1').write();
      await log.backUp();
      const { index } = log;
      await log.trim('orders/1').compact().backUp();
      log.rollBack(index).write(3).wallMs += keepMs;
      log.tick();
      await log.compact().backUp(keepMs);
      assert.equal((await log.readCatalog()).bases[0]?.index, index + 1);
      await log.expectRestore({});
    },
  },
  {
    title: 'a purge does not decide by a state that lacks a part',
    async run() {
      const log = await createTrimmed();
      await log.backUp(keepMs);
      // The key of the record says that the state has two parts.
      const [key = ''] = log.store.listKeys('purge');
      log.store.objects.set(key.replace(/1\.v1/, '2.v1'), Buffer.alloc(0));
      log.store.objects.delete(key);
      assert.deepEqual(await listRequests(log, 'get', () => log.backUp(keepMs)), []);
    },
  },
  {
    title: 'credentials that cannot read, overwrite or delete leave every point, and say so',
    async run() {
      for (const method of ['get', 'put', 'remove'] as const) {
        const log = await createTrimmed();
        const { store } = log;
        const original = store[method] as (key: string, bytes?: Buffer) => Promise<never>;
        store[method] = (key: string, bytes?: Buffer) =>
          store.objects.has(key)
            ? Promise.reject<never>(new StoreError('AccessDenied', false))
            : original.call(store, key, bytes);
        const backUp = log.backUp(keepMs);
        if (method === 'remove') await assert.rejects(backUp, /AccessDenied/);
        else await backUp.then(() => assert.match(log.reports.join(), /remove trimmed .*Denied/));
        Object.assign(store, { [method]: original });
        await expectAllPoints(log);
        await log.backUp(keepMs);
        assert.deepEqual(log.listLeftovers(), []);
      }
    },
  },
  {
    title: 'a purge reports a damaged object, which the backup replaces without the hidden entries',
    async run() {
      const log = await createTrimmed();
      await log.backUp();
      log.store.damage(log.store.listKeys('journal')[1]);
      await log.backUp(keepMs);
      assert.match(log.reports.join(), /07-12.v1.gz is damaged/);
      assert.deepEqual([...log.listLeftovers(), ...(await log.verify())], []);
      await log.expectRestore({});
    },
  },
];
