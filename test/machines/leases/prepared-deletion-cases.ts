import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import { featureLevels } from '../../../src/common/feature-levels.ts';
import { keysPerStep } from '../../../src/machines/kv/prepared-deletion.ts';
import { toEtcdLeaseId } from '../../../src/machines/leases/aliases.ts';
import { PendingEntry } from '../../../src/machines/runtime/apply/pending-entry.ts';
import { type Command, encodeCommand } from '../../../src/machines/runtime/command.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import type { Case } from '../../fixtures/cases.ts';
import { deleteKey, putKey, txn } from '../../fixtures/commands.ts';
import {
  acquire,
  captureRecords,
  LogHarness,
  restoreState,
  serializeState,
} from '../runtime/log-harness.ts';

const stepCount = 2;
const keyCount = stepCount * keysPerStep;
const chosenId = toEtcdLeaseId(-7n);

const keyName = (number: number): string => `key-${10_000 + number}`;
const put = (number: number, lease: number): Operation =>
  ({ ...putKey(keyName(number), 'value'), lease: lease || undefined }) as Operation;
const revoke = (...leases: number[]): Operation => ({ op: 'leases.revoke', leases });
const expire = (...leases: number[]): Operation => ({
  op: 'leases.expire',
  leases: leases.map(lease => ({ lease, renewals: 0 })),
});
const etcdRevoke: Operation = { op: 'etcd.revoke', id: chosenId };

/**
 * Leases 1 and 2 have `keyCount` interleaved keys each, and lease 2 has an etcd ID. Lease 3 is
 * empty. The first keys have several versions, and some before them have been deleted.
 */
export function createLeasedLog(): LogHarness {
  const log = new LogHarness();
  log.open();
  log.run({ type: 'raiseLevel', level: featureLevels.etcdApi });
  const grant: Operation = { op: 'leases.grant', ttlMs: 1000 };
  log.do(grant, { op: 'etcd.grant', id: chosenId, ttlMs: 1000 }, grant);
  for (let version = 0; version < 6; version += 1)
    log.do(...Array.from({ length: 12 - version }, (_, number) => put(number - 4, 0)));
  log.do(deleteKey(keyName(-1)), deleteKey(keyName(-2)));
  for (const lease of [1, 2])
    log.do(...Array.from({ length: keyCount }, (_, number) => put(2 * number + lease - 1, lease)));
  return log;
}

const toCommand = (session: number, transactions: readonly Operation[][]): Command => ({
  type: 'transact',
  session,
  ackedBelow: 0,
  items: transactions.map((operations, index) => ({
    sequence: 1000 + index,
    idempotency: undefined,
    transaction: txn(...operations),
  })),
});

function createPendingEntry({ state, term, wallMs }: LogHarness, command: Command): PendingEntry {
  const [index, payload] = [state.appliedIndex + 1, encodeCommand(command)];
  return new PendingEntry(state, { index, term, wallMs, kind: 'command', payload });
}

function countSteps(entry: PendingEntry): number {
  let count = 0;
  while (entry.prepareStep()) count += 1;
  return count;
}

/** Counts the keys that the entry itself removes from the tree, which is what blocks a server. */
function countExtractedKeys({ keys: { keys } }: LogHarness, entry: PendingEntry): number {
  const prototype = Object.getPrototypeOf(keys) as typeof keys;
  const { extract } = prototype;
  let count = 0;
  prototype.extract = function countAndExtract(this: typeof keys, removedKeys) {
    count += removedKeys.length;
    return extract.call(this, removedKeys);
  };
  try {
    entry.apply();
  } finally {
    prototype.extract = extract;
  }
  return count;
}

const tick = (...operations: Operation[]): Command => ({
  type: 'tick',
  idempotencyMaxBytes: undefined,
  operations,
});

const endings: Readonly<Record<string, (session: number) => Command>> = {
  expires: () => tick(expire(2)),
  'is revoked': session => toCommand(session, [[revoke(2)]]),
  'is revoked through the etcd API': session => toCommand(session, [[etcdRevoke]]),
  'is revoked after writes in the same entry': session =>
    toCommand(session, [[put(-3, 2)], [put(1, 0), put(3, 2), etcdRevoke]]),
};

const keyNumber = fc.integer({ min: -4, max: 7 });
const anyOperation = fc.oneof(
  { weight: 5, arbitrary: fc.tuple(keyNumber, fc.nat(3)).map(args => put(...args)) },
  { weight: 2, arbitrary: keyNumber.map(number => deleteKey(keyName(number))) },
  { weight: 3, arbitrary: fc.constantFrom(revoke(1), revoke(3, 2, 1), expire(1, 2), etcdRevoke) },
  fc.constantFrom<Operation>(
    { op: 'keys.compact', revision: 3 },
    { op: 'keys.compact', revision: 8 },
    { op: 'keys.delete', start: 'key-', end: 'key.', wantsPrevious: false } as Operation,
    // It aborts its transaction, because the lease does not exist.
    put(0, 99),
  ),
);

async function checkSameResult(): Promise<void> {
  const original = createLeasedLog();
  const lock = { ...acquire('lock', 'holder'), ttlMs: undefined, lease: 1 };
  original.do(lock as Operation, { ...lock, holder: 'waiter', waits: true, lease: 2 } as Operation);
  const records = captureRecords(original.state);
  const describe = ({ state, keys }: LogHarness) => ({
    snapshot: serializeState(state),
    derived: [keys.liveBytes, keys.history.bytes, keys.attached.values()],
  });
  const anyEntry = fc.array(fc.array(anyOperation, { maxLength: 5 }), { maxLength: 5 });
  const property = fc.property(anyEntry, transactions => {
    const command = toCommand(original.session, [...transactions, [revoke(1)]]);
    const plain = new LogHarness(restoreState(records, original.state));
    const prepared = new LogHarness(restoreState(records, original.state));
    const entry = createPendingEntry(prepared, command);
    assert(countSteps(entry) >= stepCount);
    assert.deepEqual(entry.apply(), plain.run(command));
    assert.deepEqual(describe(prepared), describe(plain));
  });
  await fc.assert(property, { numRuns: 100, endOnFailure: true });
}

export const preparedDeletionCases: readonly Case[] = [
  ...Object.entries(endings).map(([ending, createCommand]) => ({
    title: `the keys of a large lease that ${ending} are removed in bounded steps, and vanish together`,
    run: () => {
      const log = createLeasedLog();
      const before = serializeState(log.state);
      const entry = createPendingEntry(log, createCommand(log.session));
      assert.equal(countSteps(entry), stepCount);
      assert(serializeState(log.state) === before, 'the steps must not change the state');
      assert.equal(countExtractedKeys(log, entry), 0);
      assert.equal(log.keys.attached.size, keyCount);
      assert.equal(log.value(keyName(2 * keyCount - 1)), undefined);
    },
  })),
  {
    title: 'an entry that ends no large lease needs no preparation',
    run: () => {
      const log = createLeasedLog();
      assert.equal(countSteps(createPendingEntry(log, tick(put(0, 1), expire(3)))), 0);
    },
  },
  {
    title:
      'a prepared deletion has the same result as an unprepared one, whatever precedes it in the entry',
    run: checkSameResult,
  },
];
