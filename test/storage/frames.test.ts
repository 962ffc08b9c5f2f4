import { crc32 } from 'node:zlib';
import test from 'ava';
import { FrameWriter } from '../../src/storage/fs/frames.ts';

test('an empty part, such as the data of a hole, leaves the checksum of its frame unchanged', t => {
  const header = Buffer.from('header');
  for (const empty of [Buffer.alloc(0), new Uint8Array(new ArrayBuffer(0))]) {
    const frames = new FrameWriter({ write: () => Promise.resolve() }, Buffer.alloc(8));
    frames.add(header, empty);
    t.is(frames.position.crc, crc32(header));
  }
});
