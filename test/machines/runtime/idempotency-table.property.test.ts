import test from 'ava';
import { murmur3 } from '../../../src/common/codec/murmur3.ts';
import {
  bytesPerRecord,
  IdempotencyTable,
} from '../../../src/machines/contract/idempotency-table.ts';
import { checkIdempotencyTable } from './idempotency-table-check.ts';

test('the idempotency table keeps its records across snapshots and evicts the oldest record first', async t => {
  t.is(await checkIdempotencyTable(50), undefined);
});

test('murmur3 returns the reference MurmurHash3 (x86, 128-bit) values for UTF-16 encoded strings', t => {
  const vectors: readonly (readonly [string, readonly number[]])[] = [
    ['', [0, 0, 0, 0]],
    ['a', [0x033bb196, 0xccef4fe1, 0xccef4fe1, 0xccef4fe1]],
    ['order', [0xb5b86698, 0x019cf487, 0x391df8a1, 0x73d40d25]],
    ['59e5ad7d-a72d-406f-a48e-284752af9e81', [0x3c721bff, 0x32f1d253, 0xd35165a5, 0x3904a4fe]],
    ['äöü€ key 8ch', [0x59e1eb0a, 0x94c800a1, 0xe45d13fc, 0x3e27f5e7]],
  ];
  for (const [text, hash] of vectors) t.deepEqual([...murmur3(text)], hash, text);
});

test('IdempotencyTable.sizeBytes drops by the size of each evicted record, and is the same after a snapshot restore', t => {
  const createFilledTable = (from: number): IdempotencyTable => {
    const table = new IdempotencyTable();
    for (let index = 1; index <= 100; index += 1) {
      const encodedResult = Buffer.alloc(index < 50 ? 2000 : 10);
      table.add(`${index}`, 'use', { term: 1, index, atMs: index, encodedResult });
    }
    for (let count = 1; count < from; count += 1) table.dropOldest();
    return table;
  };
  t.is(createFilledTable(50).sizeBytes, 51 * (bytesPerRecord + 10));
  t.is(createFilledTable(1).sizeBytes - createFilledTable(2).sizeBytes, bytesPerRecord + 2000);
  const restored = new IdempotencyTable();
  for (const page of createFilledTable(20).capture()) restored.restore(page);
  t.is(restored.sizeBytes, createFilledTable(20).sizeBytes);
});

test('IdempotencyTable.capture splits large cached results into snapshot pages of at most 128 KiB of results each', t => {
  const table = new IdempotencyTable();
  const encodedResult = Buffer.alloc(60_000);
  for (let index = 1; index <= 100; index += 1) {
    table.add(`${index}`, 'use', { term: 1, index, atMs: index, encodedResult });
  }
  for (const { answersBytes } of table.capture()) t.true(answersBytes <= 2 * 65_536);
});
