import test from 'ava';
import {
  ChunkAssembler,
  chunkMaxBytes,
  NoRoomForChunk,
  reassembledMaxBytes,
  splitIntoChunks,
} from '../../../src/transport/wire/chunks.ts';
import { createOwner, TestBudget } from '../../common/memory/test-budget.ts';

const createAssembler = (budget: TestBudget['budget']): ChunkAssembler =>
  new ChunkAssembler(budget.open(createOwner(), 'upload'));
const payload = Buffer.alloc(2.5 * chunkMaxBytes).map((_, index) => index % 251);
const [first, second, third] = [...splitIntoChunks(payload)];
if (first === undefined || second === undefined || third === undefined) {
  throw new Error('expected the payload to split into three chunks');
}

test('ChunkAssembler returns the whole payload on the last chunk and stops counting its bytes against the memory limit', t => {
  const { budget } = new TestBudget();
  const assembler = createAssembler(budget);
  t.is(assembler.add('a', first.bytes, first.piece), undefined);
  t.is(assembler.add('a', second.bytes, second.piece), undefined);
  t.is(budget.usedBytes, 2 * chunkMaxBytes);
  t.deepEqual(Buffer.from(assembler.add('a', third.bytes, third.piece) ?? []), payload);
  t.is(budget.usedBytes, 0);
});

test('ChunkAssembler allocates memory for the bytes received, not for the total size that the sender announces', t => {
  const { budget } = new TestBudget();
  const bytesBefore = process.memoryUsage().arrayBuffers;
  const chunkHeader = { offset: 0, totalBytes: reassembledMaxBytes };
  const assemblers = Array.from({ length: 50 }, () => createAssembler(budget));
  for (const assembler of assemblers) assembler.add('a', first.bytes, chunkHeader);
  t.is(budget.usedBytes, 50 * chunkMaxBytes);
  t.true(process.memoryUsage().arrayBuffers - bytesBefore < reassembledMaxBytes);
});

test('ChunkAssembler rejects a chunk that neither starts a new payload nor directly follows the previous chunk', t => {
  const assembler = new ChunkAssembler();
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

test('ChunkAssembler rejects a chunk with an invalid length, offset or total payload size', t => {
  const assembler = new ChunkAssembler();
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

test('ChunkAssemblers that share a memory limit reject a chunk above it, and accept the chunk after one drops its partial payload', t => {
  const { budget } = new TestBudget(3 * chunkMaxBytes);
  const assemblers = Array.from({ length: 4 }, () => createAssembler(budget));
  const [firstAssembler, , , last] = assemblers;
  for (const assembler of assemblers.slice(0, 3)) assembler.add('a', first.bytes, first.piece);
  t.throws(() => last?.add('a', first.bytes, first.piece), {
    instanceOf: NoRoomForChunk,
  });
  firstAssembler?.drop();
  t.is(last?.add('a', first.bytes, first.piece), undefined);
  t.is(budget.usedBytes, 3 * chunkMaxBytes);
});

test('ChunkAssembler joins any number of chunks, also after it has dropped most of another payload', t => {
  const assembler = new ChunkAssembler();
  for (let count = 2; count <= 9; count += 1) {
    const whole = Buffer.alloc(count * chunkMaxBytes - 7, `payload ${count}`);
    const chunks = [...splitIntoChunks(whole)];
    for (const { bytes, piece } of chunks.slice(0, -1))
      assembler.add('a', bytes.toReversed(), piece);
    const results = chunks.map(({ bytes, piece }) => assembler.add('b', bytes, piece));
    t.true(whole.equals(results.pop() ?? Buffer.alloc(0)));
    t.true(results.every(result => result === undefined));
  }
});
