import { type ByteString, encodeUtf8, endOfKey } from '../../src/common/codec/byte-string.ts';
import { runToEnd } from '../../src/common/steps.ts';
import type { Draft } from '../../src/machines/contract/draft.ts';
import { keyRange } from '../../src/machines/kv/key-range.ts';
import { keys } from '../../src/machines/kv/machine.ts';
import { leases } from '../../src/machines/leases/machine.ts';
import { followerContext, MachineHarness, readRange } from '../machines/machine-harness.ts';
import { fewRounds, formatMedian, measureCpuUs, measureRounds, print } from './measure.ts';

/* Measures the CPU cost of key writes, historical reads and lease revocation, without the log. */

const { operations } = keys;
const revisions = 10_000;
const leasedKeyCount = 100_000;
const hotKey = encodeUtf8('hot');

/**
 * Returns keys in scattered order, so that consecutive writes touch different parts of the tree.
 */
const keyName = (number: number, count: number): ByteString =>
  encodeUtf8(`key-${String((number * 7919) % count).padStart(9, '0')}`);
/** Allocates a new string each time, as decoding a log entry does. */
const valueFor = (number: number): ByteString => encodeUtf8(String(number).padEnd(256, 'v'));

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
  runToEnd(
    operations.delete.apply(draft, { start: key, end: endOfKey(key), wantsPrevious: false }),
  );

/** Calls `run` `count` times and returns the mean CPU time in microseconds. */
function measureMeanUs(count: number, run: (number: number) => void): number {
  const sum = measureCpuUs(() => {
    for (let number = 0; number < count; number += 1) run(number);
  });
  return sum / count;
}

export function measureKeys(count: number): void {
  const writes = measureRounds(() => runWriteRound(count), fewRounds);
  print(`${count} keys of 256 bytes, us of CPU each`, `create ${formatMedian(writes.made)}`);
  print('', `overwrite ${formatMedian(writes.written)}, delete ${formatMedian(writes.deleted)}`);
  const history = createHistory();
  const { oldest } = measureRounds(() => ({
    oldest: measureMeanUs(1000, () => readOldest(history)),
  }));
  print(`read the oldest of ${revisions} revisions, us of CPU`, formatMedian(oldest));
  const { end } = measureRounds(() => ({ end: measureRevoke() / 1000 }), fewRounds);
  print(`revoke a lease with ${leasedKeyCount} keys, ms of CPU`, formatMedian(end, 0));
}

function runWriteRound(count: number): Readonly<Record<'made' | 'written' | 'deleted', number>> {
  const harness = new MachineHarness();
  const write = (number: number): void =>
    void harness.do(draft => put(draft, keyName(number, count), number));
  return {
    made: measureMeanUs(count, write),
    written: measureMeanUs(count, write),
    deleted: measureMeanUs(
      count,
      number => void harness.do(draft => remove(draft, keyName(number, count))),
    ),
  };
}

function createHistory(): MachineHarness {
  const harness = new MachineHarness();
  for (let number = 0; number < revisions; number += 1) {
    harness.do(draft => put(draft, hotKey, number));
  }
  return harness;
}

function readOldest({ keys }: MachineHarness): void {
  const request = keyRange({ start: hotKey, end: endOfKey(hotKey), limit: 1, revision: 1 });
  readRange(keys, request, followerContext);
}

function measureRevoke(): number {
  const harness = new MachineHarness();
  const { lease } = harness.do(draft => leases.operations.grant.apply(draft, { ttlMs: 1000 }));
  for (let number = 0; number < leasedKeyCount; number += 1) {
    harness.do(draft => put(draft, keyName(number, leasedKeyCount), number, lease));
  }
  return measureCpuUs(
    () => void harness.do(draft => leases.operations.revoke.apply(draft, { leases: [lease] })),
  );
}
