import { MalformedBytes } from '../../common/codec/byte-reader.ts';
import { requireWellFormed } from '../../common/codec/codec.ts';
import { count, fields, flag, oneOf, text } from '../../common/codec/codecs.ts';
import { PersistentMap } from '../../common/collections/persistent-map.ts';
import { persisted } from '../contract/machine.ts';
import { customLimits } from './limits.ts';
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
 */

/** A value's place in its parent object. The key is JSON text, which preserves lone surrogates. */
type Place = { readonly key: string; readonly order: number };
type MachineRow = Omit<MachineRecord, 'state' | 'checkpoint'> & {
  readonly checkpoint: Checkpoint;
  readonly hasState: boolean;
};
type Row =
  | ({ readonly type: 'machine' } & MachineRow)
  | ({ readonly type: 'scalar'; readonly json: string } & Place)
  | ({ readonly type: 'array'; readonly size: number } & Place)
  | ({ readonly type: 'object'; readonly size: number; readonly nextOrder: number } & Place);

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
});

export const recordsSection = persisted({
  row: rowCodec,
  *capture(records: PersistentMap<MachineRecord>): Generator<Row> {
    for (const { state, ...record } of listRecords({ records })) {
      yield { type: 'machine', ...record, hasState: state !== undefined };
      if (state !== undefined) yield* writeValue(state, noPlace);
    }
  },
  restore: rows => {
    let records = PersistentMap.empty<MachineRecord>();
    const remainingRows = rows.values();
    for (const row of remainingRows) {
      if (row.type !== 'machine') throw new MalformedBytes('expected a custom state machine');
      const { name, version, revision, checkpoint, hasState } = row;
      const state = hasState ? readValue(remainingRows, 0).value : undefined;
      if (state !== undefined && !isContainer(state)) {
        throw new MalformedBytes(`the state of "${name}" is not an object or array`);
      }
      records = records.with(name, { name, version, revision, state, checkpoint });
    }
    return records;
  },
});

function* writeValue(value: StoredValue, { key, order }: Place): Generator<Row> {
  if (!isContainer(value)) yield { type: 'scalar', key, order, json: JSON.stringify(value) };
  else if (value.properties === undefined) {
    yield { type: 'array', key, order, size: value.items.length };
    for (const item of value.items) yield* writeValue(item, noPlace);
  } else {
    yield { type: 'object', key, order, size: value.properties.size, nextOrder: value.nextOrder };
    for (const [name, property] of value.properties.entries()) {
      yield* writeValue(property.value, { key: JSON.stringify(name), order: property.order });
    }
  }
}

function readValue(rows: Iterator<Row, undefined>, depth: number): Property {
  const row = rows.next().value;
  if (row === undefined || row.type === 'machine' || depth > customLimits.depth) {
    throw new MalformedBytes('the state of a custom state machine is incomplete or too deep');
  }
  const key = row.key === '' ? '' : String(parseScalar(row.key));
  const { order } = row;
  if (row.type === 'scalar') return { key, order, value: parseScalar(row.json) };
  const children: Property[] = [];
  while (children.length < row.size) children.push(readValue(rows, depth + 1));
  if (row.type === 'array') {
    return { key, order, value: createArray(children.map(({ value }) => value)) };
  }
  const isSorted = children.every(
    (child, i) => i === 0 || (children[i - 1]?.key ?? '') < child.key,
  );
  requireWellFormed(isSorted, 'the keys of an object are not sorted');
  return { key, order, value: createObject(children, row.nextOrder) };
}

function parseScalar(source: string): StoredValue {
  try {
    const value: unknown = JSON.parse(source);
    if (value === null || typeof value !== 'object') return value as StoredValue;
  } catch {
    // Reported below.
  }
  throw new MalformedBytes('a value of a custom state machine is not a JSON scalar');
}
