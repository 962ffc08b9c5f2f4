import test from 'ava';
import { FrameWriter, frameHeaderBytes, joinPayloads } from '../../../src/storage/fs/frames.ts';

const payloads = ['the first', 'b', 'the last of them'];

async function writeFrames(): Promise<Buffer> {
  const parts: Buffer[] = [];
  const file = { write: async (bytes: Uint8Array) => void parts.push(Buffer.from(bytes)) };
  const writer = new FrameWriter(file, new Uint8Array());
  for (const payload of payloads) writer.add(Buffer.from(payload));
  await writer.flush();
  return Buffer.concat(parts);
}

function readPayloads(frames: Buffer, count = payloads.length, previousCrc = 0) {
  const bounds = joinPayloads(frames, count, previousCrc);
  return bounds?.slice(1).map((end, at) => frames.toString('utf8', bounds[at], end));
}

test('joinPayloads returns the payloads of adjacent frames', async t => {
  t.deepEqual(readPayloads(await writeFrames()), payloads);
});

test('joinPayloads rejects another count, another predecessor, a short read and zeros', async t => {
  for (const count of [2, 4]) t.is(readPayloads(await writeFrames(), count), undefined);
  t.is(readPayloads(await writeFrames(), 3, 1), undefined);
  t.is(readPayloads((await writeFrames()).subarray(0, -1)), undefined);
  t.is(readPayloads(Buffer.alloc(10 * frameHeaderBytes)), undefined);
});

test('joinPayloads returns no wrong payload, whichever bit is flipped', async t => {
  const intact = await writeFrames();
  for (let bit = 0; bit < 8 * intact.length; bit += 1) {
    const frames = Buffer.from(intact);
    frames.writeUInt8(frames.readUInt8(bit >> 3) ^ (1 << (bit % 8)), bit >> 3);
    t.deepEqual(readPayloads(frames) ?? payloads, payloads);
  }
});
