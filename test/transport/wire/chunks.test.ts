import test from 'ava';
import {
  Assembly,
  NoRoomForParts,
  partsOf,
  pieceMaxBytes,
  type Room,
  wholeMaxBytes,
} from '../../../src/transport/wire/chunks.ts';

const roomOf = (maxBytes = wholeMaxBytes): Room => ({ usedBytes: 0, maxBytes });
const whole = Buffer.alloc(2.5 * pieceMaxBytes).map((_, place) => place % 251);
const [first, second, third] = [...partsOf(whole)];
if (first === undefined || second === undefined || third === undefined) {
  throw new Error('expected the payload to split into three chunks');
}

test('the last chunk completes the payload and releases its memory budget', t => {
  const room = roomOf();
  const assembly = new Assembly(room);
  t.is(assembly.take('a', first.bytes, first.piece), undefined);
  t.is(assembly.take('a', second.bytes, second.piece), undefined);
  t.is(room.usedBytes, 2 * pieceMaxBytes);
  t.deepEqual(Buffer.from(assembly.take('a', third.bytes, third.piece) ?? []), whole);
  t.is(room.usedBytes, 0);
});

test('reassembly allocates memory for received bytes, not for the announced size', t => {
  const room = roomOf();
  const before = process.memoryUsage().arrayBuffers;
  const announced = { offset: 0, totalBytes: wholeMaxBytes };
  const assemblies = Array.from({ length: 50 }, () => new Assembly(room));
  for (const assembly of assemblies) assembly.take('a', first.bytes, announced);
  t.is(room.usedBytes, 50 * pieceMaxBytes);
  t.true(process.memoryUsage().arrayBuffers - before < wholeMaxBytes);
});

test('a chunk must start a new payload or continue the current one', t => {
  const assembly = new Assembly(roomOf());
  const refused = { name: 'MalformedMessage', message: /does not follow the previous chunk/ };
  t.throws(() => assembly.take('a', second.bytes, second.piece), refused);
  assembly.take('a', first.bytes, first.piece);
  t.throws(() => assembly.take('b', second.bytes, second.piece), refused);
  t.throws(() => assembly.take('a', third.bytes, third.piece), refused);
  const other = { ...second.piece, totalBytes: whole.length + 1 };
  t.throws(() => assembly.take('a', second.bytes, other), refused);
  assembly.take('b', first.bytes, first.piece);
  assembly.take('b', second.bytes, second.piece);
  t.deepEqual(Buffer.from(assembly.take('b', third.bytes, third.piece) ?? []), whole);
  assembly.take('c', first.bytes, first.piece);
  assembly.drop();
  t.throws(() => assembly.take('c', second.bytes, second.piece), refused);
});

test('chunks with an invalid size, offset or total are rejected', t => {
  const assembly = new Assembly(roomOf());
  const take = (length: number, offset: number, totalBytes: number) => () =>
    assembly.take('a', Buffer.alloc(length), { offset, totalBytes });
  t.throws(take(0, 0, 0), { message: /^invalid chunk size: 0 bytes/ });
  t.throws(take(1, 0, 1_000_000), { message: /^invalid chunk size: 1 bytes/ });
  t.throws(take(pieceMaxBytes + 1, 0, 1_000_000), { message: /^invalid chunk size: 262145 bytes/ });
  t.throws(take(20_000, 0, 19_999), { message: /^invalid chunk size: 20000 bytes/ });
  t.throws(take(20_000, 0, wholeMaxBytes + 1), { message: /exceeds the limit of 33554432/ });
  t.throws(take(20_000, 0.5, 40_000), { message: /piece.offset/ });
  t.throws(take(20_000, 0, 2 ** 60), { message: /piece.totalBytes/ });
});

test('senders share one reassembly budget, and a dropped payload frees its share', t => {
  const room = roomOf(3 * pieceMaxBytes);
  const assemblies = Array.from({ length: 4 }, () => new Assembly(room));
  const [one, , , last] = assemblies;
  for (const assembly of assemblies.slice(0, 3)) assembly.take('a', first.bytes, first.piece);
  t.throws(() => last?.take('a', first.bytes, first.piece), {
    instanceOf: NoRoomForParts,
  });
  one?.drop();
  t.is(last?.take('a', first.bytes, first.piece), undefined);
  t.is(room.usedBytes, 3 * pieceMaxBytes);
});
