import assert from 'node:assert/strict';
import type { ByteString } from '../../../src/common/codec/byte-string.ts';
import { keyRange } from '../../../src/machines/kv/key-range.ts';
import { keys } from '../../../src/machines/kv/machine.ts';
import type { KeyBounds } from '../../../src/machines/kv/reserved.ts';
import { leases } from '../../../src/machines/leases/machine.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import { listRows, toItem } from '../../../src/simulation/models/keys/data.ts';
import { getLeases } from '../../../src/simulation/models/keys/leases-model.ts';
import { runModelOperation } from '../../../src/simulation/models/model-transaction.ts';
import { followerContext, type MachineHarness, readRange } from '../machine-harness.ts';
import type { ModelHarness } from './model-harness.ts';
import { lockNames } from './transaction-generators.ts';

export const defaultQuery = keyRange({ limit: 1000 });

/** Checks range reads at every retained revision against the model. */
export function checkReads(harness: MachineHarness, model: ModelHarness, bounds: KeyBounds): void {
  const { revision: newest, oldestRevision } = model.keys;
  for (let revision = Math.max(oldestRevision, 1); revision <= newest; revision += 1) {
    const rows = listRows(model.keysByRevision.get(revision) ?? new Map(), bounds);
    const page = readRange(harness.keys, { ...defaultQuery, ...bounds, revision }, followerContext);
    const items = rows.map(row => toItem(row, true));
    assert.deepEqual(page?.items, items, `at revision ${revision}`);
    assert.equal(page?.count, rows.length, `count at revision ${revision}`);
  }
  checkSorts(harness, model, bounds);
}

const sorts = ['key', 'version', 'createRevision', 'modRevision', 'value'] as const;

function checkSorts(harness: MachineHarness, model: ModelHarness, bounds: KeyBounds): void {
  const rows = listRows(model.keys.keys, bounds).map(row => toItem(row, true));
  const half = Math.ceil(model.keys.revision / 2);
  for (const sort of sorts) {
    for (const isDescending of [false, true]) {
      const query = {
        ...defaultQuery,
        ...bounds,
        sort,
        isDescending,
        modifiedFrom: half,
        limit: 3,
      };
      const page = readRange(harness.keys, query, followerContext);
      const sign = isDescending ? -1 : 1;
      const expected = rows
        .filter(({ modRevision }) => modRevision >= half)
        .sort((a, b) => sign * compare(a[sort], b[sort]));
      assert.deepEqual(page?.items, expected.slice(0, 3), `${sort} ${isDescending}`);
      assert.equal(page?.count, rows.length);
      assert.equal(page?.isMore, expected.length > 3);
    }
  }
}

const compare = (a: string | number = '', b: string | number = ''): number =>
  a === b ? 0 : a < b ? -1 : 1;

/** Checks the change feed against the model, reading it in very small pages. */
export function checkChanges(
  harness: MachineHarness,
  model: ModelHarness,
  bounds: KeyBounds,
  options: { readonly puts: boolean; readonly deletes: boolean; readonly withPrevious: boolean },
): void {
  const { oldestRevision } = model.keys;
  const actual: object[] = [];
  let cursor = oldestRevision;
  while (cursor < keys.changes.cursor(harness.keys)) {
    const from = { cursor, maxBytes: 3 };
    const { changes, through } = keys.changes.after(
      harness.keys,
      from,
      { ...bounds, ...options },
      followerContext,
    );
    assert.ok(through > cursor);
    actual.push(...changes);
    cursor = through;
  }
  const matchesFilter = ({ key, after }: ModelHarness['changes'][number]): boolean =>
    key >= bounds.start &&
    (bounds.end === '' || key < bounds.end) &&
    (after === undefined ? options.deletes : options.puts);
  const expected = model.changes
    .filter(change => change.revision > oldestRevision && matchesFilter(change))
    .map(({ key, revision, before, after }) => ({
      key,
      revision,
      item: after && toItem([key, after], true),
      previous: options.withPrevious && before ? toItem([key, before], true) : undefined,
    }));
  assert.deepEqual(actual, expected);
}

/** Checks leases, locks and lock waiters against the model. */
export function checkLocks(harness: MachineHarness, model: ModelHarness): void {
  const { keys: modelKeys, locks, waitQueues } = model.keys;
  const modelLeases = getLeases(model.draft);
  const granted = leases.queries.list.execute?.(
    harness.leases,
    { start: 0, limit: 1000 },
    followerContext,
  );
  const expected = [...modelLeases].map(([lease, { ttlMs, isPrivate }]) => ({
    lease,
    ttlMs,
    isPrivate,
    remainingMs: undefined,
  }));
  assert.deepEqual(granted?.leases, expected);
  for (const name of lockNames) {
    const { found, waiters } =
      keys.queries.lock.execute?.(harness.keys, { lock: name, limit: 100 }, followerContext) ?? {};
    const held = locks.get(name);
    assert.deepEqual(
      found && { holder: found.holder, token: found.token, lease: found.lease },
      held && { holder: held.holder, token: held.token, lease: held.lease },
    );
    const waitQueue = waitQueues.get(name) ?? [];
    assert.equal(found?.waiting ?? 0, waitQueue.length);
    assert.deepEqual(
      waiters?.map(({ holder, ticket, lease }) => ({ holder, ticket, lease })),
      waitQueue.map(({ holder, ticket, lease }) => ({ holder, ticket, lease })),
    );
  }
  for (const lease of modelLeases.keys()) checkAttached(harness, model, lease);
  assert.equal(keys.metrics(harness.keys).locks, locks.size);
  assert.equal(keys.metrics(harness.keys).keys, modelKeys.size);
}

function checkAttached(harness: MachineHarness, model: ModelHarness, lease: number): void {
  const { keys: modelKeys, locks: held, waitQueues } = model.keys;
  const query = { lease, start: '' as ByteString, limit: 100 };
  const attached = keys.queries.attached.execute?.(harness.keys, query, followerContext);
  const attachedKeys = [...modelKeys].filter(([, key]) => key.lease === lease).map(([key]) => key);
  const locks = [...held].filter(([, lock]) => lock.lease === lease).map(([name]) => name);
  const leaseWaiters = [...waitQueues.values()].flat().filter(waiter => waiter.lease === lease);
  assert.deepEqual(attached?.keys, attachedKeys.sort(compare));
  assert.deepEqual(attached?.locks, locks.sort(compare));
  assert.equal(attached?.count, attachedKeys.length + locks.length + leaseWaiters.length);
}

/**
 * Compacts the model's history or sets its limit. Returns the operation and its expected result.
 */
export function compactModel(
  model: ModelHarness,
  action: { readonly share: number } | { readonly setsMax: number },
): { readonly operations: Operation[]; readonly expected: object[] | string } {
  const operation: Operation =
    'share' in action
      ? { op: 'keys.compact', revision: Math.floor(action.share * model.keys.revision) }
      : { op: 'keys.limit', setsMax: action.setsMax, bytesMax: 1_000_000, ageMs: 0 };
  const expected = model.run(draft => [runModelOperation(draft, operation)]);
  return { operations: [operation], expected };
}

/** Checks that the machine and the model retain the same oldest revision. */
export function checkOldest(harness: MachineHarness, model: ModelHarness): void {
  assert.equal(harness.keys.history.changeSets.first - 1, model.keys.oldestRevision);
}
