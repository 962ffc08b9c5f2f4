import assert from 'node:assert/strict';
import { featureLevels } from '../../../src/common/feature-levels.ts';
import { listTableConditions } from '../../../src/host/core/table-conditions.ts';
import { authLimits } from '../../../src/machines/auth/state.ts';
import type { JobsState } from '../../../src/machines/jobs/state.ts';
import { isRemedy } from '../../../src/machines/runtime/quota/remedies.ts';
import { machines, type Operation } from '../../../src/machines/runtime/registry.ts';
import { schedulesMax } from '../../../src/machines/schedules/machine.ts';
import type { Case } from '../../fixtures/cases.ts';
import { txn } from '../../fixtures/commands.ts';
import { addJob, claimJobs, jsonOfSize, putSchedule } from '../../fixtures/state-fillers.ts';
import { admin, createToken, SecuredLog } from '../../machines/auth/secured-log.ts';

const farFutureMs = 2 ** 45;

class TableLog extends SecuredLog {
  constructor(level = featureLevels.maintenanceRemedies) {
    super();
    this.run({ type: 'raiseLevel', level });
  }

  /** Applies `create` for each number from `from` up to, but not including, `to`. */
  fill(from: number, to: number, create: (id: string) => Operation): void {
    for (let start = from; start < to; start += 1000) {
      const length = Math.min(1000, to - start);
      this.expect(
        'done',
        admin,
        ...Array.from({ length }, (_, index) => create(String(start + index))),
      );
    }
  }

  accepts(operation: Operation): boolean {
    return this.send(admin, txn(operation)).type === 'done';
  }

  get codes(): string[] {
    return listTableConditions(this.state.states, 0).map(({ code }) => code);
  }
}

type Table = {
  readonly max: number;
  readonly create: (id: string) => Operation;
  readonly remove: (id: string) => Operation;
};

const hash = 'a'.repeat(64);
const addUser = (name: string): Operation => ({ op: 'auth.addUser', name, roles: [] });
const tables: Readonly<Record<string, Table>> = {
  users: {
    max: authLimits.users,
    create: addUser,
    remove: name => ({ op: 'auth.removeUser', name }),
  },
  roles: {
    max: authLimits.roles,
    create: name => ({ op: 'auth.putRole', name, grants: [] }),
    remove: name => ({ op: 'auth.removeRole', name }),
  },
  tokens: {
    max: authLimits.tokens,
    create: id => createToken(id, 'admin'),
    remove: id => ({ op: 'auth.revokeToken', id }),
  },
  invitations: {
    max: authLimits.invitations,
    create: name => ({
      op: 'auth.invite',
      name,
      proofHash: hash,
      sealed: jsonOfSize(2),
      ttlMs: 1e8,
    }),
    remove: name => ({ op: 'auth.removeInvitation', name }),
  },
  schedules: {
    max: schedulesMax,
    create: id => putSchedule(id, 2),
    remove: id => ({ op: 'schedules.remove', id }),
  },
};

function fillAndRemove(name: string, { max, create, remove }: Table): void {
  const log = new TableLog();
  // The user admin and its token take one place.
  log.fill(['users', 'tokens'].includes(name) ? 1 : 0, max / 2, create);
  assert.deepEqual(log.codes, []);
  log.fill(max / 2, max - 1, create);
  assert.deepEqual(log.codes, ['tableLow']);
  assert.deepEqual([log.accepts(create('last')), log.accepts(create('excess'))], [true, false]);
  assert.deepEqual(log.codes, ['tableFull']);
  assert.ok(isRemedy(remove('1')) && log.accepts(remove('1')));
  assert.deepEqual(log.codes, ['tableLow']);
  assert.ok(log.accepts(create('excess')));
}

const revoke = (serial: string): Operation => ({
  op: 'auth.revokeCertificate',
  serial,
  name: 'n9',
  expiresAtMs: farFutureMs,
});

export const tableCases: readonly Case[] = [
  ...Object.entries(tables).map(([name, table]) => ({
    title: `a table of ${name} is reported before and when it is full, and still allows removal`,
    run: () => fillAndRemove(name, table),
  })),
  {
    title: 'a full table of certificates accepts a revocation, from feature level 9 on',
    run: () => {
      const log = new TableLog(featureLevels.maintenanceRemedies - 1);
      log.fill(0, authLimits.certificates, revoke);
      assert.deepEqual([log.codes, log.accepts(revoke('ff'))], [['tableFull'], false]);
      log.run({ type: 'raiseLevel', level: featureLevels.maintenanceRemedies });
      assert.ok(log.accepts(revoke('ff')));
    },
  },
  {
    title: 'full job storage is reported, and jobs still complete with a result and are removed',
    run: () => {
      const log = new TableLog();
      log.tick([{ op: 'jobs.limit', bytesMax: 200_000 }]);
      for (let count = 0; log.accepts(addJob(`job${count}`)); count += 1) assert.ok(count < 5000);
      assert.deepEqual(log.codes, ['tableFull']);
      log.tick([claimJobs('claim', 1)]);
      const { table } = log.state.states['jobs'] as JobsState;
      const { token = 0 } = table.find('job0')?.run ?? {};
      const result = jsonOfSize(60_000);
      log.expect('done', admin, {
        op: 'jobs.settle',
        words: [{ type: 'complete', id: 'job0', token, result }],
      });
      assert.equal(table.countOf('done'), 1);
      assert.ok(log.accepts({ op: 'jobs.delete', id: 'job0' }));
    },
  },
  {
    title: 'every operation that deletes, revokes, renews or releases is a remedy',
    run: () => {
      const pattern = /\.(delete|remove|revoke|clean|trim|compact|expire|renew|release|leave)/;
      const missing = machines
        .flatMap(({ name, operations }) => Object.keys(operations).map(op => `${name}.${op}`))
        .filter(op => pattern.test(op) && !isRemedy({ op } as Operation));
      assert.deepEqual(missing, []);
    },
  },
  {
    title: 'a remedy of feature level 9 is not exempt from the memory quota at a lower level',
    run: () => {
      const operation = { op: 'custom.remove', machine: 'bank' } as const;
      assert.deepEqual([isRemedy(operation, 8), isRemedy(operation, 9)], [false, true]);
    },
  },
];
