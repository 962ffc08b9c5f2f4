import assert from 'node:assert/strict';
import { StoreError } from '../../src/backup/stores/store.ts';
import { ForkedLogError } from '../../src/backup/write/history-guard.ts';
import { encodeUtf8 } from '../../src/common/codec/byte-string.ts';
import { runToEnd } from '../../src/common/steps.ts';
import { dayMs } from '../../src/common/units.ts';
import {
  blankInvitationsInEntry,
  blankInvitationsInState,
} from '../../src/machines/runtime/access/blank-invitations.ts';
import { Random } from '../../src/simulation/core/random.ts';
import type { Case } from '../fixtures/cases.ts';
import { putKey, txn } from '../fixtures/commands.ts';
import { until } from '../fixtures/until.ts';
import { admin, SecuredLog } from '../machines/auth/secured-log.ts';
import { serializeState } from '../machines/runtime/log-harness.ts';
import { fillCases } from './fill/fill-cases.ts';
import { BackedUpLog, createHistory, listIntervals, whileFollowing } from './harness.ts';
import { damageCases } from './maintenance/damage-cases.ts';
import { lostRangeCases } from './maintenance/lost-range-cases.ts';
import { purgeCases } from './maintenance/purge-cases.ts';
import { clockCases } from './restore/clock-cases.ts';
import { holeCases } from './restore/hole-cases.ts';
import { laterRevocationCases } from './restore/revocation-cases.ts';
import { s3Cases } from './stores/s3-cases.ts';
import { breakCases } from './write/break-cases.ts';
import { forkCases } from './write/fork-cases.ts';
import { missingEntryCases } from './write/missing-cases.ts';
import { silenceCases } from './write/silence-cases.ts';

function waitForMore(log: BackedUpLog, counter: 'recordCount' | 'pullCount', count: number) {
  const goal = log[counter] + count;
  return until(counter, () => log[counter] >= goal);
}

/** Two writers crash at random requests while the cluster writes, trims and changes its leader. */
async function checkRandomHistory(seed: number): Promise<void> {
  const [random, log, keepMs] = [new Random(seed), new BackedUpLog(), 14_000];
  const backUp = () =>
    log
      .write(random.below(3))
      .backUp(keepMs)
      .catch(error => assert.ok(error instanceof StoreError, error));
  await log.backUp();
  for (let round = 0; round < 22; round += 1) {
    log.term += random.below(2);
    if (random.below(3) === 0)
      log.do({ op: 'journal.trim', before: 1 + random.below(log.journal.lastSeq + 1) });
    log.store.failsFrom = log.store.requestCount + random.below(30);
    await Promise.all([backUp(), new Promise(setImmediate).then(backUp)]);
  }
  log.store.failsFrom = Number.POSITIVE_INFINITY;
  await log.backUp(keepMs);
  for (const { index, wallMs } of log.entries)
    if (wallMs >= log.wallMs - keepMs) await log.expectRestore({ atMs: wallMs }, index);
  assert.deepEqual(await log.verify(), []);
  // The writers race, and may have crashed in every later base. Then the first one is still needed.
  await log.write(keepMs / 1000 + 1).backUp(keepMs);
  await log.expectRefusal({ index: 2 }, /ranges are stored/);
}

export const continuousBackupCases: readonly Case[] = [
  ...clockCases,
  ...forkCases,
  ...breakCases,
  ...missingEntryCases,
  ...fillCases,
  ...damageCases,
  ...holeCases,
  ...laterRevocationCases,
  ...purgeCases,
  ...lostRangeCases,
  ...s3Cases,
  ...silenceCases,
  {
    title: 'every stored index and time restores the state and the journal of that point',
    async run() {
      const log = await createHistory();
      await log.expectRestore({});
      for (const { index, wallMs } of log.entries.slice(4)) {
        await log.expectRestore({ index });
        await log.expectRestore({ atMs: wallMs - 1 }, index - 1);
      }
      for (const point of [{ index: 3 }, { index: 13 }, { atMs: 0 }, { atMs: log.wallMs + 1 }])
        await log.expectRefusal(point, /log entries 4 to 12/);
      await log.expectRefusal({ atMs: Date.now() + dayMs }, /in the future.*local\); these/);
    },
  },
  {
    title: 'a base uploads only new journal entries',
    async run() {
      const { journal } = await (await createHistory()).readCatalog();
      assert.equal(listIntervals(journal), '1-4 5-12');
    },
  },
  {
    title: 'a backup that has fallen behind compaction reports the gap and stores a base',
    async run() {
      const log = await createHistory();
      log.compactedIndex = log.write(3).index;
      await log.backUp();
      assert.match(log.reports.join(), /gap: .* after entry 12/);
      assert.equal(listIntervals((await log.readCatalog()).ranges), '4-12 15-15');
      await log.expectRefusal({ index: 14 }, /--index 12/);
      await log.expectRefusal({ atMs: log.wallMs - 1 }, /--index 12/);
      await log.expectRestore({});
      assert.deepEqual(await log.verify(), []);
    },
  },
  {
    title: 'a base that is ahead of the stored log leaves no gap, unless the log is compacted',
    async run() {
      for (const isCompacted of [false, true]) {
        const log = await createHistory();
        const { readBase } = log;
        log.readBase = (fromSeq, save) => {
          log.write(2);
          return readBase(fromSeq, save);
        };
        log.wallMs += dayMs;
        await log.write().backUp();
        log.readBase = readBase;
        if (isCompacted) log.compactedIndex = log.index;
        await log.write().backUp();
        const { ranges } = await log.readCatalog();
        assert.equal(listIntervals(ranges), isCompacted ? '4-13 15-16' : '4-16');
        await log.expectRestore({ index: isCompacted ? 16 : 14 });
      }
    },
  },
  {
    title: 'verification finds any damaged object, and the next backup replaces a deleted one',
    async run() {
      for (let number = 0; number < 12; number += 1) {
        const log = await createHistory();
        const [key, bytes] = [...log.store.objects][number] ?? assert.fail();
        bytes.writeUInt8(bytes.readUInt8(30) ^ 1, 30);
        assert.match((await log.verify()).join(), new RegExp(`${key} is damaged`));
        log.store.objects.delete(key);
        await log.backUp();
        await log.expectRestore({});
      }
    },
  },
  {
    title: 'a restore names the last good point if a segment is missing, truncated or misplaced',
    async run() {
      const log = await createHistory();
      const { objects } = log.store;
      const [other = '', , key = ''] = (await log.readCatalog()).log.map(segment => segment.key);
      for (const bytes of [objects.get(key)?.subarray(0, -1), objects.get(other), undefined]) {
        if (bytes === undefined) objects.delete(key);
        else objects.set(key, bytes);
        await log.expectRefusal({}, /entries 9 to 10 are missing.*--index 8/);
        await log.expectRestore({ index: 8 });
      }
    },
  },
  {
    title: 'a restore replays from an older base if the newest is damaged',
    async run() {
      const log = await createHistory();
      const key = [...log.store.objects.keys()].findLast(name => name.includes('state'));
      log.store.objects.set(key ?? '', Buffer.alloc(0));
      await log.expectRestore({});
    },
  },
  {
    title: "a restore refuses a state whose hash differs from the cluster's",
    async run() {
      const log = await createHistory();
      log.state.token += 1;
      await log.write().backUp();
      await log.expectRefusal({}, /differs .* entry 13.*--index 12/);
    },
  },
  {
    title: 'another cluster neither changes nor hides the objects of the first',
    async run() {
      const log = await createHistory();
      const { objects } = await log.readCatalog();
      const other = new BackedUpLog(log.store, 'b');
      other.wallMs = 9 * dayMs;
      await other.write().backUp(1);
      assert.deepEqual((await log.readCatalog()).objects, objects);
      await log.expectRefusal({}, /2 clusters.*\n.*memory\/a\/\n.*memory\/b\//);
      await log.expectRestore({ atMs: log.wallMs });
      await other.expectRestore({ atMs: other.wallMs });
    },
  },
  {
    title: 'a cluster whose disks were rolled back cannot extend the stored log',
    async run() {
      const copy = new BackedUpLog((await createHistory()).store);
      copy.term = 2;
      await assert.rejects(copy.backUp(), ForkedLogError);
      await assert.rejects(copy.write(20).backUp(), ForkedLogError);
    },
  },
  ...[1, 2, 3].map(seed => ({
    title: `two crashing writers prune nothing that a kept point needs, with seed ${seed}`,
    run: () => checkRandomHistory(seed),
  })),
  {
    title: 'following an idle cluster sends no requests to the store, and a stop uploads the rest',
    async run() {
      const log = new BackedUpLog();
      await whileFollowing(log, async () => {
        const { requestCount } = log.store;
        await waitForMore(log, 'recordCount', 3);
        assert.equal(log.store.requestCount, requestCount);
        log.write();
      });
      await log.expectRestore({});
    },
  },
  {
    title: 'a target that is emptied while the backup follows gets a new base',
    async run() {
      const log = new BackedUpLog().write();
      await whileFollowing(log, async () => {
        log.store.objects.clear();
        log.write();
        await until('a new base', async () => (await log.readCatalog()).bases.length === 1);
      });
      assert.match(log.reports.join(), /objects are missing/);
      await log.expectRestore({});
    },
  },
  {
    title: 'while the store is down, the backup age grows and compaction causes no gap',
    async run() {
      const log = new BackedUpLog();
      await whileFollowing(log, async () => {
        log.store.failsFrom = 0;
        await waitForMore(log.write(), 'pullCount', 60);
        const { recordCount } = log;
        await waitForMore(log, 'pullCount', 60);
        // A wrong record adds an entry, and compacting that one would stop the pulls.
        assert.equal(log.recordCount, recordCount);
        log.compactedIndex = log.index;
        await waitForMore(log, 'pullCount', 60);
        log.store.failsFrom = Number.POSITIVE_INFINITY;
        assert.equal(log.recordCount, recordCount);
        await waitForMore(log, 'recordCount', 1);
        assert.equal((await log.readCatalog()).ranges.length, 1);
        log.compactedIndex = log.write(2).index;
        await until('a new range', async () => (await log.readCatalog()).ranges.length === 2);
      });
      await log.expectRestore({});
    },
  },
  {
    title: 'a backup reports no recovery while the cluster is down',
    async run() {
      const log = new BackedUpLog();
      await whileFollowing(log, async () => {
        log.record = () => Promise.reject(new Error('the cluster is down'));
        await until('the failure', () => /cannot reset/.test(log.reports.join()));
        log.readLog = () => {
          log.pullCount += 1;
          return Promise.reject(new Error('the cluster is down'));
        };
        await waitForMore(log, 'pullCount', 3);
      });
      assert.doesNotMatch(log.reports.join(), /again/);
    },
  },
  {
    title: "a blanked entry has no invitation's key, and leads to the blanked state",
    run() {
      const [log, replica] = [new SecuredLog(), new SecuredLog()];
      const invite = {
        op: 'auth.invite',
        name: 'n3',
        proofHash: 'h',
        sealed: encodeUtf8('SEALED'),
        ttlMs: 9,
      } as const;
      const payload = log.encode([
        [admin, { ...txn(putKey('k', 'v'), invite), failure: [invite] }],
      ]);
      const blanked = runToEnd(blankInvitationsInEntry(payload));
      assert.ok(!Buffer.from(blanked).includes('SEALED'));
      log.apply(payload);
      replica.apply(blanked);
      assert.match(serializeState(log.state), /SEALED/);
      assert.equal(
        serializeState(replica.state),
        serializeState(blankInvitationsInState(log.state)),
      );
    },
  },
];
