import assert from 'node:assert/strict';
import type { BackupKind } from '../../../src/common/backup-kinds.ts';
import { featureLevels } from '../../../src/common/feature-levels.ts';
import { hourMs } from '../../../src/common/units.ts';
import { listBackupConditions, listBackupFigures } from '../../../src/host/time/backup-age.ts';
import { getAuthState } from '../../../src/machines/auth/state.ts';
import {
  captureBackup,
  captureState,
} from '../../../src/machines/runtime/encoding/snapshot-records.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import {
  requiredFeatureLevel,
  singleOperation,
} from '../../../src/machines/runtime/transaction.ts';
import type { Case } from '../../fixtures/cases.ts';
import { grants, SecuredLog } from '../../machines/auth/secured-log.ts';

const contains = (records: Iterable<Uint8Array>, text: string): boolean =>
  Buffer.concat([...records]).includes(text);

/** Lists the overdue backups after some hours, without their ages. */
const listOverdue = (log: SecuredLog, hours: number): string[] =>
  listBackupConditions({
    applyLoop: log,
    host: { wallNow: () => log.wallMs + hours * hourMs, view: () => ({ role: 'leader' }) },
  } as never).map(({ cause }) => cause.replace(/ is .* old, and the limit is/, ':'));

function createLogWithKinds() {
  const log = new SecuredLog();
  log.run({ type: 'raiseLevel', level: featureLevels.backupKinds });
  const record = (kind: BackupKind, hours?: number) =>
    log.tick([{ op: 'auth.recordBackupKind', kind, maxAgeMs: hours && hours * hourMs }]);
  return { log, record };
}

export const backupGrantCases: readonly Case[] = [
  {
    title: 'the backup grant and the record of a backup need feature level 9',
    run: () => {
      const granted = grants('machines:read', 'cluster:backup');
      const operations: Operation[] = [
        { op: 'auth.putRole', name: 'r', grants: granted },
        { op: 'auth.changeRole', name: 'r', add: granted, remove: [] },
        { op: 'auth.recordBackup', maxAgeMs: undefined },
      ];
      for (const operation of operations)
        assert.equal(requiredFeatureLevel(singleOperation(operation)), featureLevels.backupGrant);
    },
  },
  {
    title: 'a snapshot mentions the last backup only once one is recorded, and restores it',
    run: () => {
      const log = new SecuredLog();
      // An older member could not read the section.
      assert.ok(!contains(captureState(log.state), 'lastBackup'));
      log.run({ type: 'raiseLevel', level: featureLevels.backupGrant });
      log.tick([{ op: 'auth.recordBackup', maxAgeMs: 5 }]);
      assert.ok(contains(captureBackup(log.state), 'lastBackup'));
      log.restart();
      assert.deepEqual(getAuthState(log.state.states).lastBackup, {
        atMs: log.wallMs,
        maxAgeMs: 5,
      });
    },
  },
  {
    title: 'only the leader reports an overdue backup, and a clock that steps back gives age 0',
    run: () => {
      const log = new SecuredLog();
      log.run({ type: 'raiseLevel', level: featureLevels.backupGrant });
      const after = (hours: number, role = 'leader') =>
        ({
          applyLoop: log,
          host: { wallNow: () => log.wallMs + hours * hourMs, view: () => ({ role }) },
        }) as never;
      assert.deepEqual([listBackupConditions(after(99)), listBackupFigures(after(99))], [[], []]);
      log.tick([{ op: 'auth.recordBackup', maxAgeMs: undefined }]);
      assert.equal(listBackupConditions(after(25)).length, 0);
      assert.equal(listBackupConditions(after(27)).length, 1);
      assert.equal(listBackupConditions(after(27, 'follower')).length, 0);
      assert.equal(listBackupFigures(after(-1))[0]?.value, 0);
    },
  },
  {
    title: 'each kind of backup keeps its own age and limit, also through a restart',
    run: () => {
      const { log, record } = createLogWithKinds();
      record('follow', 1);
      log.wallMs += 2 * hourMs;
      record('file');
      record('target');
      log.restart();
      assert.deepEqual(listOverdue(log, 0), ['the continuous backup: 1 h']);
      record('follow', 0);
      record('target', 3);
      record('target');
      assert.deepEqual(listOverdue(log, 27), [
        'the last backup to a file: 26 h',
        'the last backup to a target without --follow: 3 h',
      ]);
    },
  },
  {
    title: 'one update of a target beside a following backup never becomes overdue',
    run: () => {
      const { log, record } = createLogWithKinds();
      record('follow', 0);
      record('target');
      assert.deepEqual(listOverdue(log, 99), []);
    },
  },
  {
    title: 'the record from before an upgrade stays until a backup with its limit replaces it',
    run: () => {
      const { log, record } = createLogWithKinds();
      log.tick([{ op: 'auth.recordBackup', maxAgeMs: hourMs }]);
      record('file', 26);
      assert.deepEqual(listOverdue(log, 2), ['the last backup: 1 h']);
      record('target');
      assert.deepEqual(listOverdue(log, 2), ['the last backup to a target without --follow: 1 h']);
    },
  },
];
