import assert from 'node:assert/strict';
import type { ByteString } from '../../src/common/codec/byte-string.ts';
import { keyRange } from '../../src/machines/kv/key-range.ts';
import { keys } from '../../src/machines/kv/machine.ts';
import type { KeyBounds } from '../../src/machines/kv/reserved.ts';
import { leases } from '../../src/machines/leases/machine.ts';
import type { Operation } from '../../src/machines/runtime/registry.ts';
import { itemOf, rowsIn } from '../../src/simulation/models/keys-data.ts';
import { grantedIn } from '../../src/simulation/models/leases-model.ts';
import { operate } from '../../src/simulation/models/model-transaction.ts';
import { lockNames } from './key-plans.ts';
import type { ModelStage } from './model-stage.ts';
import { blindView, type Stage } from './stage.ts';

export const plain = keyRange({ limit: 1000 });

/** Checks range reads at every retained revision against the model. */
export function checkReads(stage: Stage, model: ModelStage, bounds: KeyBounds): void {
  const { revision: newest, oldest } = model.keys;
  for (let revision = Math.max(oldest, 1); revision <= newest; revision += 1) {
    const rows = rowsIn(model.past.get(revision) ?? new Map(), bounds);
    const page = keys.queries.range.answer?.(
      stage.keys,
      { ...plain, ...bounds, revision },
      blindView,
    );
    const items = rows.map(row => itemOf(row, true));
    assert.deepEqual(page?.items, items, `at revision ${revision}`);
    assert.equal(page?.count, rows.length, `count at revision ${revision}`);
  }
  checkSorts(stage, model, bounds);
}

const sorts = ['key', 'version', 'createRevision', 'modRevision', 'value'] as const;

function checkSorts(stage: Stage, model: ModelStage, bounds: KeyBounds): void {
  const rows = rowsIn(model.keys.keys, bounds).map(row => itemOf(row, true));
  const half = Math.ceil(model.keys.revision / 2);
  for (const sort of sorts) {
    for (const isDescending of [false, true]) {
      const wanted = { ...plain, ...bounds, sort, isDescending, modifiedFrom: half, limit: 3 };
      const page = keys.queries.range.answer?.(stage.keys, wanted, blindView);
      const sign = isDescending ? -1 : 1;
      const expected = rows
        .filter(({ modRevision }) => modRevision >= half)
        .sort((a, b) => sign * compared(a[sort], b[sort]));
      assert.deepEqual(page?.items, expected.slice(0, 3), `${sort} ${isDescending}`);
      assert.equal(page?.count, rows.length);
      assert.equal(page?.isMore, expected.length > 3);
    }
  }
}

const compared = (a: string | number = '', b: string | number = ''): number =>
  a === b ? 0 : a < b ? -1 : 1;

/** Checks the change feed against the model, reading it in very small pages. */
export function checkChanges(
  stage: Stage,
  model: ModelStage,
  bounds: KeyBounds,
  wants: { readonly puts: boolean; readonly deletes: boolean; readonly withPrevious: boolean },
): void {
  const { oldest } = model.keys;
  const told: object[] = [];
  let place = oldest;
  while (place < keys.changes.place(stage.keys)) {
    const from = { place, maxBytes: 3 };
    const { changes, through } = keys.changes.after(
      stage.keys,
      from,
      { ...bounds, ...wants },
      blindView,
    );
    assert.ok(through > place);
    told.push(...changes);
    place = through;
  }
  const isWanted = ({ key, after }: ModelStage['changes'][number]): boolean =>
    key >= bounds.start &&
    (bounds.end === '' || key < bounds.end) &&
    (after === undefined ? wants.deletes : wants.puts);
  const expected = model.changes
    .filter(change => change.revision > oldest && isWanted(change))
    .map(({ key, revision, before, after }) => ({
      key,
      revision,
      item: after && itemOf([key, after], true),
      previous: wants.withPrevious && before ? itemOf([key, before], true) : undefined,
    }));
  assert.deepEqual(told, expected);
}

/** Checks leases, locks and lock waiters against the model. */
export function checkLocks(stage: Stage, model: ModelStage): void {
  const { keys: known, locks, lines } = model.keys;
  const there = grantedIn(model.draft);
  const granted = leases.queries.list.answer?.(stage.leases, { start: 0, limit: 1000 }, blindView);
  const expected = [...there].map(([lease, { ttlMs, isPrivate }]) => ({
    lease,
    ttlMs,
    isPrivate,
    remainingMs: undefined,
  }));
  assert.deepEqual(granted?.leases, expected);
  for (const name of lockNames) {
    const { found, waiters } =
      keys.queries.lock.answer?.(stage.keys, { lock: name, limit: 100 }, blindView) ?? {};
    const held = locks.get(name);
    assert.deepEqual(
      found && { holder: found.holder, token: found.token, lease: found.lease },
      held && { holder: held.holder, token: held.token, lease: held.lease },
    );
    const line = lines.get(name) ?? [];
    assert.equal(found?.waiting ?? 0, line.length);
    assert.deepEqual(
      waiters?.map(({ holder, ticket, lease }) => ({ holder, ticket, lease })),
      line.map(({ holder, ticket, lease }) => ({ holder, ticket, lease })),
    );
  }
  for (const lease of there.keys()) checkAttached(stage, model, lease);
  assert.equal(keys.figures(stage.keys).locks, locks.size);
  assert.equal(keys.figures(stage.keys).keys, known.size);
}

function checkAttached(stage: Stage, model: ModelStage, lease: number): void {
  const { keys: known, locks: held, lines } = model.keys;
  const query = { lease, start: '' as ByteString, limit: 100 };
  const attached = keys.queries.attached.answer?.(stage.keys, query, blindView);
  const hanging = [...known].filter(([, key]) => key.lease === lease).map(([key]) => key);
  const locks = [...held].filter(([, lock]) => lock.lease === lease).map(([name]) => name);
  const waiting = [...lines.values()].flat().filter(waiter => waiter.lease === lease);
  assert.deepEqual(attached?.keys, hanging.sort(compared));
  assert.deepEqual(attached?.locks, locks.sort(compared));
  assert.equal(attached?.count, hanging.length + locks.length + waiting.length);
}

/**
 * Compacts the model's history or sets its limit. Returns the operation and its expected result.
 */
export function forget(
  model: ModelStage,
  how: { readonly share: number } | { readonly setsMax: number },
): { readonly operations: Operation[]; readonly expected: object[] | string } {
  const operation: Operation =
    'share' in how
      ? { op: 'keys.compact', revision: Math.floor(how.share * model.keys.revision) }
      : { op: 'keys.limit', setsMax: how.setsMax, bytesMax: 1_000_000, ageMs: 0 };
  const expected = model.run(draft => [operate(draft, operation)]);
  return { operations: [operation], expected };
}

/** Checks that the machine and the model retain the same oldest revision. */
export function checkOldest(stage: Stage, model: ModelStage): void {
  assert.equal(stage.keys.history.sets.first - 1, model.keys.oldest);
}
