import { MalformedBytes } from '../../common/codec/byte-reader.ts';
import { requireWellFormed } from '../../common/codec/codec.ts';
import { count, fields, flag, oneOf, text } from '../../common/codec/codecs.ts';
import { PersistentMap } from '../../common/collections/persistent-map.ts';
import { persisted } from '../contract/machine.ts';
import { customLimits } from './limits.ts';
import type { MachineState } from './run.ts';
import { type Checkpoint, listRecords, type MachineRecord } from './state.ts';
import {
  createArray,
  createObject,
  isContainer,
  type Property,
  type StoredValue,
} from './stored-value.ts';

/*
 * A snapshot has a row for each machine, followed by a row for each value of its state in
 * pre-order. So a large state is written in small steps, and restoring it needs no user code.
 * Consecutive small items of an array share a row: all rows are held in memory during a restore, and
 * a row for each number would need many times the memory that the quota counts.
 */

/** A value's place in its parent object. The key is JSON text, which preserves lone surrogates. */
type Place = { readonly key: string; readonly order: number };
type MachineRow = Omit<MachineRecord, 'state' | 'checkpoint' | 'stamp'> & {
  readonly checkpoint: Checkpoint;
  readonly hasState: boolean;
};
export type Row =
  | ({ readonly type: 'machine' } & MachineRow)
  /** Precedes a machine whose stamp is not 0, so older versions can read a lower level. */
  | { readonly type: 'stamp'; readonly stamp: number }
  | ({ readonly type: 'scalar'; readonly json: string } & Place)
  | { readonly type: 'items'; readonly json: string }
  | ({ readonly type: 'array'; readonly size: number } & Place)
  | ({ readonly type: 'object'; readonly size: number; readonly nextOrder: number } & Place);

const itemsPerRowMax = 1000;
const smallStringMaxLength = 256;

const json = text({ max: Number.MAX_SAFE_INTEGER });
const place = { key: json, order: count() };
const noPlace: Place = { key: '', order: 0 };

const rowCodec = oneOf<Row>('type', {
  machine: {
    code: 1,
    shape: fields({
      name: text({ min: 1, max: customLimits.nameLength }),
      version: count({ min: 1 }),
      revision: count(),
      checkpoint: fields({ index: count(), revision: count(), hash: count() }),
      hasState: flag,
    }),
  },
  scalar: { code: 2, shape: fields({ ...place, json }) },
  array: { code: 3, shape: fields({ ...place, size: count() }) },
  object: { code: 4, shape: fields({ ...place, size: count(), nextOrder: count() }) },
  items: { code: 5, shape: fields({ json }) },
  stamp: { code: 6, shape: fields({ stamp: count() }) },
});

export const recordsSection = persisted({
  row: rowCodec,
  *capture(records: PersistentMap<MachineRecord>): Generator<Row> {
    for (const { state, stamp, ...record } of listRecords({ records })) {
      if (stamp > 0) yield { type: 'stamp', stamp };
      yield { type: 'machine', ...record, hasState: state !== undefined };
      if (state !== undefined) yield* writeState(state);
    }
  },
  // Removing a nondeterministic machine must end the difference that it has caused.
  toCompared: (row): Row =>
    row.type === 'machine' && !row.hasState
      ? { ...row, revision: 0, checkpoint: { index: 0, revision: 0, hash: 0 } }
      : row,
  restore: rows => {
    let records = PersistentMap.empty<MachineRecord>();
    const remainingRows = rows.values();
    for (const firstRow of remainingRows) {
      const stamp = firstRow.type === 'stamp' ? firstRow.stamp : 0;
      const row = firstRow.type === 'stamp' ? remainingRows.next().value : firstRow;
      if (row?.type !== 'machine') throw new MalformedBytes('expected a custom state machine');
      const { name, version, revision, checkpoint, hasState } = row;
      const state = hasState ? readValue(remainingRows, 0).value : undefined;
      if (state !== undefined && !isContainer(state)) {
        throw new MalformedBytes(`the state of "${name}" is not an object or array`);
      }
      records = records.with(name, { name, version, revision, stamp, state, checkpoint });
    }
    return records;
  },
});

export const stagedSection = persisted({
  row: json,
  capture: (staged: readonly string[]) => staged,
  restore: rows => rows,
});

export const writeState = (state: MachineState): Generator<Row> => writeValue(state, noPlace);

/** Reads the rows from `writeState`. */
export const readState = (rows: readonly Row[]): MachineState =>
  readValue(rows.values(), 0).value as MachineState;

function* writeValue(value: StoredValue, { key, order }: Place): Generator<Row> {
  if (!isContainer(value)) yield { type: 'scalar', key, order, json: JSON.stringify(value) };
  else if (value.properties === undefined) {
    yield { type: 'array', key, order, size: value.items.length };
    yield* writeItems(value.items);
  } else {
    yield { type: 'object', key, order, size: value.properties.size, nextOrder: value.nextOrder };
    for (const [name, property] of value.properties.entries()) {
      yield* writeValue(property.value, { key: JSON.stringify(name), order: property.order });
    }
  }
}

const isSmallScalar = (value: StoredValue): boolean =>
  typeof value === 'string' ? value.length <= smallStringMaxLength : !isContainer(value);

function* writeItems(items: readonly StoredValue[]): Generator<Row> {
  const pending: StoredValue[] = [];
  const takePending = (): Row => ({ type: 'items', json: JSON.stringify(pending.splice(0)) });
  for (const item of items) {
    if (isSmallScalar(item)) {
      if (pending.push(item) === itemsPerRowMax) yield takePending();
      continue;
    }
    if (pending.length > 0) yield takePending();
    yield* writeValue(item, noPlace);
  }
  if (pending.length > 0) yield takePending();
}

type Rows = Iterator<Row, undefined>;

function readValue(rows: Rows, depth: number, row = rows.next().value): Property {
  if (
    row === undefined ||
    row.type === 'machine' ||
    row.type === 'stamp' ||
    row.type === 'items' ||
    depth > customLimits.depth
  ) {
    throw new MalformedBytes('the state of a custom state machine is incomplete or too deep');
  }
  const key = row.key === '' ? '' : String(parseScalar(row.key));
  const { order } = row;
  if (row.type === 'scalar') return { key, order, value: parseScalar(row.json) };
  if (row.type === 'array') {
    return { key, order, value: createArray(readItems(rows, row.size, depth + 1)) };
  }
  const children: Property[] = [];
  while (children.length < row.size) children.push(readValue(rows, depth + 1));
  const isSorted = children.every(
    (child, i) => i === 0 || (children[i - 1]?.key ?? '') < child.key,
  );
  requireWellFormed(isSorted, 'the keys of an object are not sorted');
  return { key, order, value: createObject(children, row.nextOrder) };
}

function readItems(rows: Rows, size: number, depth: number): StoredValue[] {
  const items: StoredValue[] = [];
  while (items.length < size) {
    const row = rows.next().value;
    if (row?.type === 'items') items.push(...parseScalars(row.json));
    else items.push(readValue(rows, depth, row).value);
  }
  requireWellFormed(items.length === size, 'an array has more items than it declares');
  return items;
}

function parseScalar(source: string): StoredValue {
  const [value, ...rest] = parseScalars(`[${source}]`);
  if (value !== undefined && rest.length === 0) return value;
  throw new MalformedBytes('a value of a custom state machine is not a JSON scalar');
}

function parseScalars(source: string): StoredValue[] {
  try {
    const values: unknown = JSON.parse(source);
    const isScalar = (value: unknown): boolean => value === null || typeof value !== 'object';
    if (Array.isArray(values) && values.length <= itemsPerRowMax && values.every(isScalar))
      return values;
  } catch {
    // Reported below.
  }
  throw new MalformedBytes('values of a custom state machine are not JSON scalars');
}
