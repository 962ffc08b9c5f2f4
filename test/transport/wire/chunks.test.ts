import test from 'ava';
import {
  ChunkAssembler,
  chunkMaxBytes,
  type ReassemblyBudget,
  ReassemblyBudgetExceeded,
  reassembledMaxBytes,
  splitIntoChunks,
} from '../../../src/transport/wire/chunks.ts';

const createBudget = (maxBytes = reassembledMaxBytes): ReassemblyBudget => ({
  usedBytes: 0,
  maxBytes,
});
const payload = Buffer.alloc(2.5 * chunkMaxBytes).map((_, index) => index % 251);
const [first, second, third] = [...splitIntoChunks(payload)];
if (first === undefined || second === undefined || third === undefined) {
  throw new Error('expected the payload to split into three chunks');
}

test('the last chunk completes the payload and releases its memory budget', t => {
  const budget = createBudget();
  const assembler = new ChunkAssembler(budget);
  t.is(assembler.add('a', first.bytes, first.piece), undefined);
  t.is(assembler.add('a', second.bytes, second.piece), undefined);
  t.is(budget.usedBytes, 2 * chunkMaxBytes);
  t.deepEqual(Buffer.from(assembler.add('a', third.bytes, third.piece) ?? []), payload);
  t.is(budget.usedBytes, 0);
});

test('reassembly allocates memory for received bytes, not for the announced size', t => {
  const budget = createBudget();
  const bytesBefore = process.memoryUsage().arrayBuffers;
  const chunkHeader = { offset: 0, totalBytes: reassembledMaxBytes };
  const assemblers = Array.from({ length: 50 }, () => new ChunkAssembler(budget));
  for (const assembler of assemblers) assembler.add('a', first.bytes, chunkHeader);
  t.is(budget.usedBytes, 50 * chunkMaxBytes);
  t.true(process.memoryUsage().arrayBuffers - bytesBefore < reassembledMaxBytes);
});

test('a chunk must start a new payload or continue the current one', t => {
  const assembler = new ChunkAssembler(createBudget());
  const expectedError = { name: 'MalformedMessage', message: /does not follow the previous chunk/ };
  t.throws(() => assembler.add('a', second.bytes, second.piece), expectedError);
  assembler.add('a', first.bytes, first.piece);
  t.throws(() => assembler.add('b', second.bytes, second.piece), expectedError);
  t.throws(() => assembler.add('a', third.bytes, third.piece), expectedError);
  const other = { ...second.piece, totalBytes: payload.length + 1 };
  t.throws(() => assembler.add('a', second.bytes, other), expectedError);
  assembler.add('b', first.bytes, first.piece);
  assembler.add('b', second.bytes, second.piece);
  t.deepEqual(Buffer.from(assembler.add('b', third.bytes, third.piece) ?? []), payload);
  assembler.add('c', first.bytes, first.piece);
  assembler.drop();
  t.throws(() => assembler.add('c', second.bytes, second.piece), expectedError);
});

test('chunks with an invalid size, offset or total are rejected', t => {
  const assembler = new ChunkAssembler(createBudget());
  const addChunk = (length: number, offset: number, totalBytes: number) => () =>
    assembler.add('a', Buffer.alloc(length), { offset, totalBytes });
  t.throws(addChunk(0, 0, 0), { message: /^invalid chunk size: 0 bytes/ });
  t.throws(addChunk(1, 0, 1_000_000), { message: /^invalid chunk size: 1 bytes/ });
  t.throws(addChunk(chunkMaxBytes + 1, 0, 1_000_000), {
    message: /^invalid chunk size: 262145 bytes/,
  });
  t.throws(addChunk(20_000, 0, 19_999), { message: /^invalid chunk size: 20000 bytes/ });
  t.throws(addChunk(20_000, 0, reassembledMaxBytes + 1), {
    message: /exceeds the limit of 33554432/,
  });
  t.throws(addChunk(20_000, 0.5, 40_000), { message: /piece.offset/ });
  t.throws(addChunk(20_000, 0, 2 ** 60), { message: /piece.totalBytes/ });
});

test('all senders share one memory limit for chunk reassembly, and dropping a payload frees its memory', t => {
  const budget = createBudget(3 * chunkMaxBytes);
  const assemblers = Array.from({ length: 4 }, () => new ChunkAssembler(budget));
  const [firstAssembler, , , last] = assemblers;
  for (const assembler of assemblers.slice(0, 3)) assembler.add('a', first.bytes, first.piece);
  t.throws(() => last?.add('a', first.bytes, first.piece), {
    instanceOf: ReassemblyBudgetExceeded,
  });
  firstAssembler?.drop();
  t.is(last?.add('a', first.bytes, first.piece), undefined);
  t.is(budget.usedBytes, 3 * chunkMaxBytes);
});
