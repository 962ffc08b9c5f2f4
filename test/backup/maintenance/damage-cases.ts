import assert from 'node:assert/strict';
import { setTimeout as wait } from 'node:timers/promises';
import { adviseRepair, verifyCatalog } from '../../../src/backup/restore/verify.ts';
import {
  CredentialsError,
  NotRetrievedError,
  StoreError,
} from '../../../src/backup/stores/store.ts';
import { featureLevels } from '../../../src/common/feature-levels.ts';
import { formatRanges } from '../../../src/common/seq-range.ts';
import { dayMs } from '../../../src/common/units.ts';
import type { Case } from '../../fixtures/cases.ts';
import { until } from '../../fixtures/until.ts';
import {
  BackedUpLog,
  computeHash,
  createHistory,
  loadItems,
  readPoint,
  whileFollowing,
} from '../harness.ts';
import { listRestored } from '../restore/list-restored.ts';

/** Returns a log whose bases each add a journal object of two entries, with no log between them. */
async function createBases(count: number): Promise<BackedUpLog> {
  const log = new BackedUpLog();
  for (let round = 0; round < count; round += 1) await log.write().compact().backUp();
  return log;
}

/** Makes objects unreadable until they are overwritten. Returns the keys that still are. */
function archiveObjects(
  { store }: BackedUpLog,
  kind: string,
  listedClass: string | undefined,
): Set<string> {
  const keys = new Set(store.listKeys(kind));
  const { get, put, list } = store;
  store.get = key =>
    keys.has(key)
      ? Promise.reject(new NotRetrievedError('InvalidObjectState'))
      : get.call(store, key);
  store.put = (key, bytes) => {
    keys.delete(key);
    return put.call(store, key, bytes);
  };
  store.list = async prefix =>
    (await list.call(store, prefix)).map(object => ({
      ...object,
      ...(listedClass && keys.has(object.key) && { archiveClass: listedClass }),
    }));
  return keys;
}

export const damageCases: readonly Case[] = [
  {
    title: 'successive bases check all journal objects, and overwrite the damaged ones',
    async run() {
      const log = await createBases(36);
      for (const key of log.store.listKeys('journal')) log.store.damage(key);
      for (let round = 0; round < 2; round += 1) await log.write().compact().backUp();
      assert.deepEqual(await log.verify(), []);
      await log.expectRestore({});
    },
  },
  {
    title: 'credentials that cannot read continue the log, store bases and prune, with a warning',
    async run() {
      const log = await createHistory();
      log.wallMs += dayMs;
      await log.store.withoutReads(() => log.write().backUp(dayMs));
      assert.equal(log.reports.filter(report => /warning.*AccessDenied/.test(report)).length, 1);
      assert.deepEqual(
        (await log.readCatalog()).bases.map(({ index }) => index),
        [8, 13],
      );
      assert.doesNotMatch(log.reports.join(), /gap/);
      await log.expectRestore({});
    },
  },
  {
    title: 'a restore leaves out lost journal entries only on request, and names them',
    async run() {
      const log = await createBases(5);
      await log.write().backUp();
      const [first, , third = '', , fifth] = log.store.listKeys('journal');
      for (const key of [first, fifth]) log.store.damage(key);
      log.store.objects.delete(third);
      await log.expectRefusal({}, /pass --allow-journal-loss/);
      const { state, journal, lost } = await readPoint(
        { ...log.options, allowsJournalLoss: true },
        {},
        async point => ({ ...(await loadItems(point)), lost: point.lost }),
      );
      assert.equal(formatRanges(lost), '1 to 2, 5 to 6, 9 to 10');
      assert.equal(computeHash(state), computeHash(log.state));
      assert.deepEqual(
        journal,
        [3, 4, 7, 8, 11, 12].map(seq => ({ seq, history: 0 })),
      );
      assert.equal(await listRestored(log), '1-2? 3 5-6? 7 9-10? 11');
    },
  },
  {
    title:
      'a restore does not count the skipped numbers and declared losses of a lost object as missing',
    async run() {
      const log = new BackedUpLog().write(3).declareLost(3, 4);
      log.do({ op: 'journal.skipNumbers', through: 100 });
      await log.backUp();
      for (const key of log.store.listKeys('journal')) log.store.objects.delete(key);
      assert.equal(await listRestored(log), '1-2? (3-4) 5-6? (7-100)');
    },
  },
  {
    title: 'a restore without the oldest entries has a level at which they cannot count as expired',
    async run() {
      const { committedJournalStart: level } = featureLevels;
      for (const [offset, expected] of [level, level - 1].entries()) {
        const log = new BackedUpLog(undefined, 'a', level - 1);
        await log.write(3).backUp(undefined, 1);
        log.store.damage(log.store.listKeys('journal')[offset]);
        const { state } = await readPoint(
          { ...log.options, allowsJournalLoss: true },
          {},
          loadItems,
        );
        assert.equal(state.level, expected);
      }
    },
  },
  {
    title: 'verification names only the damaged object, and not the bases that need it',
    async run() {
      for (const kind of ['journal', 'state', 'log']) {
        const log = await createHistory();
        const [key] = log.store.listKeys(kind);
        log.store.damage(key);
        const { catalog, problems } = await verifyCatalog(log.options, await log.readCatalog());
        assert.deepEqual(problems.join().match(/a\/\S+\.gz/g), [key]);
        assert.equal(problems.length, 2);
        assert.match(adviseRepair(catalog), /keep the bases/);
        assert.equal(adviseRepair(catalog).includes('--allow-journal-loss'), kind === 'journal');
      }
    },
  },
  {
    title: 'verification does not call the objects of a renamed folder damaged',
    async run() {
      const renamed = new BackedUpLog(undefined, 'b');
      for (const [key, bytes] of (await createHistory()).store.objects)
        renamed.store.objects.set(key.replace('a/', 'b/'), bytes);
      const problems = (await renamed.verify()).join();
      assert.match(problems, /move it back to a\/base/);
      assert.doesNotMatch(problems, /damaged/);
    },
  },
  {
    title: 'a backup replaces a removed journal object at once, and copies the log without a gap',
    async run() {
      const log = await createHistory();
      // An older base and the log still cover the entries of the last object.
      for (const position of [0, -1]) {
        log.store.objects.delete((await log.readCatalog()).journal.at(position)?.key ?? '');
        await log.write(3).backUp();
        assert.deepEqual(await log.verify(), []);
        await log.expectRestore({ index: log.index - 2 });
      }
      log.store.objects.delete((await log.readCatalog()).journal[0]?.key ?? '');
      await whileFollowing(log.write(3), () => log.expectRestore({ index: 18 }));
      await log.expectRestore({ index: 19 });
      assert.doesNotMatch(log.reports.join(), /gap/);
    },
  },
  {
    title: 'a backup reports a gap although a journal object is missing',
    async run() {
      const log = await createHistory();
      log.store.objects.delete(log.store.listKeys('journal')[0] ?? '');
      await log.write(3).compact().backUp();
      assert.match(log.reports.join(), /gap: .* after entry 12/);
    },
  },
  {
    title: 'pruning keeps the base before a damaged one',
    async run() {
      const log = await createHistory();
      log.store.damage(log.store.listKeys('state')[1]);
      await log.backUp(3000);
      await log.expectRestore({ index: 10 });
    },
  },
  {
    title: 'pruning frees a full target of release 0.7.0 before the upload',
    async run() {
      for (const isCompacted of [false, true]) {
        const log = await createBases(6);
        const { objects } = log.store;
        for (const key of log.store.listKeys('summary')) objects.delete(key);
        const { size } = objects;
        log.store.put = async (key, bytes) => {
          if (objects.size >= size) throw new StoreError('QuotaExceeded', false);
          objects.set(key, bytes);
        };
        log.wallMs += 2 * dayMs;
        await (isCompacted ? log.write().compact() : log.write()).backUp(dayMs);
        await log.expectRestore({});
      }
    },
  },
  {
    title: 'a base that fails leaves no state behind',
    async run() {
      const log = new BackedUpLog().write();
      log.store.put = async (key, bytes) => {
        if (key.includes('journal')) throw new StoreError('QuotaExceeded', false);
        log.store.objects.set(key, bytes);
      };
      await assert.rejects(log.backUp(), StoreError);
      assert.equal(log.store.objects.size, 0);
    },
  },
  {
    title: 'a backup reports the objects that a listing shows as archived, and replaces them',
    async run() {
      const log = await createHistory();
      const archived = archiveObjects(log, 'journal', 'GLACIER');
      await log.backUp();
      assert.match(log.reports.join(), /2 archived objects, such as memory\/a\/journal.*GLACIER/);
      assert.equal(archived.size, 0);
      await log.expectRestore({});
    },
  },
  {
    title: 'a base that finds an archived journal object replaces all of them, and deletes none',
    async run() {
      const log = new BackedUpLog().write(1, 'logs/a').write(39);
      await log.backUp(undefined, 1);
      const { index } = log;
      const archived = archiveObjects(log, 'journal', undefined);
      await log.trim('logs/').compact().backUp();
      await log.expectRestore({});
      await log.expectRefusal({ index }, /later trim/);
      assert.match(log.reports.join(), /79-80.v1.gz is archived/);
      archived.clear();
      await log.expectRestore({ index });
    },
  },
  {
    title: 'pruning does not take an archived base for a damaged one',
    async run() {
      const log = await createHistory();
      archiveObjects(log, 'state', undefined);
      await log.backUp(3000);
      assert.equal((await log.readCatalog()).bases[0]?.index, 8);
    },
  },
  {
    title: 'a running backup ends once its credentials have been refused for the maximum age',
    async run() {
      const log = new BackedUpLog();
      const following = whileFollowing(
        log,
        ended => {
          log.write().store.put = () => Promise.reject(new CredentialsError('ExpiredToken'));
          return ended;
        },
        1,
      );
      await assert.rejects(following, /must be restarted: ExpiredToken/);
    },
  },
  {
    title: 'a running backup ends once it has failed to read or upload for the maximum age',
    async run() {
      const fail = () => Promise.reject(new Error('it is down'));
      for (const breakDown of [
        (log: BackedUpLog) => Object.assign(log, { readLog: fail }),
        (log: BackedUpLog) => Object.assign(log.write().store, { put: fail }),
      ]) {
        const log = new BackedUpLog();
        const endsSoon = (ended: Promise<void>): Promise<void> => {
          breakDown(log);
          return Promise.race([ended, wait(5000, undefined, { ref: false })]);
        };
        await assert.rejects(whileFollowing(log, endsSoon, 1), /must be restarted: it is down/);
      }
    },
  },
  {
    title: 'a running backup outlasts the maximum age if only its reports fail',
    async run() {
      const log = new BackedUpLog();
      let failureCount = 0;
      const failReports = async (): Promise<void> => {
        log.record = () => Promise.reject(new Error(`failure ${++failureCount}`));
        await until('three failed reports', () => failureCount >= 3);
      };
      await whileFollowing(log, failReports, 1);
    },
  },
];
