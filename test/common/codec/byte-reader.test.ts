import test from 'ava';
import { ByteReader, MalformedBytes } from '../../../src/common/codec/byte-reader.ts';
import { ByteWriter } from '../../../src/common/codec/byte-writer.ts';

function createReader(texts: readonly string[]): ByteReader {
  const writer = new ByteWriter();
  for (const text of texts) writer.utf8(text);
  return new ByteReader(writer.finish());
}

test('ByteReader tells a repeated string from similar ones', t => {
  const texts = ['', 'abc', 'abc', 'abd', 'bbd', 'bb', 'bbd', 'é', 'Ã©', 'é', '', 'bbd'];
  const reader = createReader(texts);
  t.deepEqual(
    texts.map(() => reader.utf8(10)),
    texts,
  );
  t.true(reader.isAtEnd);
});

test('ByteReader tells apart strings that share a slot in its cache', t => {
  // 'Aa' and 'BB' have equal hashes, and so do '' and NUL.
  const texts = ['Aa', 'BB', 'Aa', 'AaAa', 'BBBB', 'AaBB', '\0', '', '\0\0', '\0'];
  for (const text of [...texts, ...texts]) t.is(createReader([text]).utf8(10), text);
});

test('ByteReader applies the size limit to a repeated string', t => {
  const reader = createReader(['abc', 'abc']);
  reader.utf8(3);
  t.throws(() => reader.utf8(2), { instanceOf: MalformedBytes });
});

test('ByteWriter hands over a large value without a copy, and never writes to it again', t => {
  const writer = new ByteWriter();
  const value = Buffer.alloc(2_000_000, 'a');
  writer.raw(value);
  const { buffer } = writer.finish();
  writer.utf8('type');
  const taken = writer.take();
  writer.raw(Buffer.alloc(2_000_000, 'b'));
  t.true(taken.buffer === buffer);
  t.true(taken.equals(Buffer.concat([value, Buffer.from('\x04type')])));
});
