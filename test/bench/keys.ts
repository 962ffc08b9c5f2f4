import { type ByteString, endOfKey, utf8BytesOf } from '../../src/common/codec/byte-string.ts';
import type { Draft } from '../../src/machines/contract/draft.ts';
import { keyRange } from '../../src/machines/kv/key-range.ts';
import { keys } from '../../src/machines/kv/machine.ts';
import { leases } from '../../src/machines/leases/machine.ts';
import { blindView, Stage } from '../machines/stage.ts';
import { cpuOf, few, measured, print, told } from './measured.ts';

/* Measures the CPU cost of key writes, historical reads and lease revocation, without the log. */

const { operations, queries } = keys;
const revisions = 10_000;
const hangingKeys = 100_000;
const hot = utf8BytesOf('hot');

/**
 * Returns keys in scattered order, so that consecutive writes touch different parts of the tree.
 */
const nameOf = (number: number, count: number): ByteString =>
  utf8BytesOf(`key-${String((number * 7919) % count).padStart(9, '0')}`);
/** Allocates a new string each time, as decoding a log entry does. */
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

/** Calls `run` `count` times and returns the mean CPU time in microseconds. */
function each(count: number, run: (number: number) => void): number {
  const sum = cpuOf(() => {
    for (let number = 0; number < count; number += 1) run(number);
  });
  return sum / count;
}

export function measureKeys(count: number): void {
  const writes = measured(() => roundOfWrites(count), few);
  print(`${count} keys of 256 bytes, us of CPU each`, `create ${told(writes.made)}`);
  print('', `overwrite ${told(writes.written)}, delete ${told(writes.deleted)}`);
  const past = stageWithPast();
  const { oldest } = measured(() => ({ oldest: each(1000, () => readOldest(past)) }));
  print(`read the oldest of ${revisions} revisions, us of CPU`, told(oldest));
  const { end } = measured(() => ({ end: endOfLease() / 1000 }), few);
  print(`revoke a lease with ${hangingKeys} keys, ms of CPU`, told(end, 0));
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
