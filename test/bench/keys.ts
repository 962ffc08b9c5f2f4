import { type ByteString, endOfKey, utf8BytesOf } from '../../src/common/codec/byte-string.ts';
import type { Draft } from '../../src/machines/contract/draft.ts';
import { keyRange } from '../../src/machines/kv/key-range.ts';
import { keys } from '../../src/machines/kv/machine.ts';
import { leases } from '../../src/machines/leases/machine.ts';
import { blindView, Stage } from '../machines/stage.ts';
import { cpuOf, few, measured, print, told } from './measured.ts';

/* What keys and leases cost without a log around them: writes, the past, and the end of a lease. */

const { operations, queries } = keys;
const revisions = 10_000;
const hangingKeys = 100_000;
const hot = utf8BytesOf('hot');

/** In an order that is none, so that neighbours in time are none in the tree. */
const nameOf = (number: number, count: number): ByteString =>
  utf8BytesOf(`key-${String((number * 7919) % count).padStart(9, '0')}`);
/** A new string each time, as it comes out of a log entry. */
const valueFor = (number: number): ByteString => utf8BytesOf(String(number).padEnd(256, 'v'));

const put = (draft: Draft, key: ByteString, number: number, lease?: number): object =>
  operations.put.apply(draft, {
    key,
    value: valueFor(number),
    type: 'text/plain',
    ttlMs: undefined,
    lease,
    wantsPrevious: false,
  });
const remove = (draft: Draft, key: ByteString): object =>
  operations.delete.apply(draft, { start: key, end: endOfKey(key), wantsPrevious: false });

/** Microseconds for each of so many. */
function each(count: number, run: (number: number) => void): number {
  const sum = cpuOf(() => {
    for (let number = 0; number < count; number += 1) run(number);
  });
  return sum / count;
}

export function measureKeys(count: number): void {
  const writes = measured(() => roundOfWrites(count), few);
  print(`${count} keys of 256 bytes, us of CPU each`, `put of a new one ${told(writes.made)}`);
  print('', `over one ${told(writes.written)}, delete ${told(writes.deleted)}`);
  const past = stageWithPast();
  const { oldest } = measured(() => ({ oldest: each(1000, () => readOldest(past)) }));
  print(`the oldest of ${revisions} revisions, us of CPU`, told(oldest));
  const { end } = measured(() => ({ end: endOfLease() / 1000 }), few);
  print(`the end of a lease with ${hangingKeys} keys, ms of CPU`, told(end, 0));
}

function roundOfWrites(count: number): Readonly<Record<'made' | 'written' | 'deleted', number>> {
  const stage = new Stage();
  const write = (number: number): void =>
    void stage.do(draft => put(draft, nameOf(number, count), number));
  return {
    made: each(count, write),
    written: each(count, write),
    deleted: each(count, number => void stage.do(draft => remove(draft, nameOf(number, count)))),
  };
}

function stageWithPast(): Stage {
  const stage = new Stage();
  for (let number = 0; number < revisions; number += 1) {
    stage.do(draft => put(draft, hot, number));
  }
  return stage;
}

function readOldest({ keys }: Stage): void {
  const wanted = keyRange({ start: hot, end: endOfKey(hot), limit: 1, revision: 1 });
  queries.range.answer?.(keys, wanted, blindView);
}

function endOfLease(): number {
  const stage = new Stage();
  const { lease } = stage.do(draft => leases.operations.grant.apply(draft, { ttlMs: 1000 }));
  for (let number = 0; number < hangingKeys; number += 1) {
    stage.do(draft => put(draft, nameOf(number, hangingKeys), number, lease));
  }
  return cpuOf(
    () => void stage.do(draft => leases.operations.revoke.apply(draft, { leases: [lease] })),
  );
}
