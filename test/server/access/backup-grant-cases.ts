import assert from 'node:assert/strict';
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
];
