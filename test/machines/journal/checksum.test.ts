import test from 'ava';
import { extendChecksumByWords, initialChecksum } from '../../../src/machines/journal/checksum.ts';

const batch = Buffer.from('[{"hello":"world"}]');
const hash = (bytes: Uint8Array): number => extendChecksumByWords(initialChecksum, bytes, 0, 1024);

test('the checksum of level 15 is fixed, covers every byte, and ignores alignment and steps', t => {
  t.is(hash(batch), 0xff2f900e);
  t.is(hash(Uint8Array.of(0, ...batch).subarray(1)), hash(batch));
  t.is(
    extendChecksumByWords(extendChecksumByWords(initialChecksum, batch, 0, 8), batch, 8, 1024),
    hash(batch),
  );
  for (const [index, byte] of batch.entries())
    t.not(hash(batch.with(index, byte ^ 0x80)), hash(batch));
});
