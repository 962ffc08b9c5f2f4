import { isDeepStrictEqual } from 'node:util';
import { featureLevels } from '../../../src/common/feature-levels.ts';
import { getLeasesState } from '../../../src/machines/etcd/leases.ts';
import { toEtcdLeaseId } from '../../../src/machines/leases/aliases.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import { putKey } from '../../fixtures/commands.ts';
import { acquire, LogHarness } from '../runtime/log-harness.ts';

/* Leases that end in one operation must leave the same state as if they ended one by one. */

const grant: Operation = { op: 'leases.grant', ttlMs: 1000 };
const attach = (key: string, lease: number): Operation =>
  ({ ...putKey(key, ''), lease }) as Operation;

function createLog(...operations: Operation[]): LogHarness {
  const log = new LogHarness();
  log.open();
  log.do(...operations);
  return log;
}

/** Ends the leases in one operation, and returns the changed keys in the order of the history. */
function expire(log: LogHarness, ...leases: number[]): string[] {
  const firstIndex = log.keys.history.changes.end;
  log.tick([{ op: 'leases.expire', leases: leases.map(lease => ({ lease, renewals: 0 })) }]);
  return Array.from(log.keys.history.changes.from(firstIndex).items(), ({ key }) => key);
}

const compare = (subject: string, actual: unknown, expected: unknown): string | undefined =>
  isDeepStrictEqual(actual, expected)
    ? undefined
    : `${subject}: ${JSON.stringify(actual)}, expected ${JSON.stringify(expected)}`;

function checkOrder(): string | undefined {
  const leaseByKey = { e: 1, b: 1, d: 2, c: 3, a: 4 };
  const puts = Object.entries(leaseByKey).map(([key, lease]) => attach(key, lease));
  const log = createLog(grant, grant, grant, grant, ...puts);
  const changedKeys = expire(log, 4, 1, 2);
  const tombstoneKeys = Array.from(log.keys.deleted.entries(), ([key]) => key);
  const attachedKeys = log.keys.attached.values().map(({ key }) => key);
  return (
    compare('deletions', changedKeys, ['b', 'e', 'd', 'a']) ??
    compare('tombstones', tombstoneKeys, ['a', 'b', 'd', 'e']) ??
    compare('attached keys', attachedKeys, ['c'])
  );
}

function checkLockHandover(): string | undefined {
  const wait = { ...acquire('l', 'second'), waits: true } as Operation;
  const log = createLog(grant, attach('a', 1), acquire('l', 'first'), wait);
  const [granted] = log.do(grant);
  const lastLease = granted?.op === 'leases.grant' ? granted.lease : 0;
  log.do(attach('b', lastLease));
  const prefixes = expire(log, 1, 2, lastLease).map(key => key.replaceAll('\0', '').slice(0, 4));
  return compare('changes around a lock', prefixes, ['a', 'lock', 'wait', 'b']);
}

function checkAlias(): string | undefined {
  const log = createLog(grant, attach('a', 1));
  log.run({ type: 'raiseLevel', level: featureLevels.etcdApi });
  log.do({ op: 'etcd.grant', id: toEtcdLeaseId(-1n), ttlMs: 1000 });
  expire(log, 1, 2);
  return compare('retained aliases', getLeasesState(log.state.states).aliases.ended.size, 1);
}

export const checkBatchExpiry = (): string | undefined =>
  checkOrder() ?? checkLockHandover() ?? checkAlias();
