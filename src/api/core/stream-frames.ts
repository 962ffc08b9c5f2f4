import { frameKinds } from './call-frames.ts';

/*
 * Event streams on the SDK's socket. A call of a stream's route opens it, and gives it its ID. The
 * call's body is the Last-Event-ID. Its result matters only if the route refuses the stream.
 *
 * - `chunks`: for each chunk, the ID (a double) and the length (32 bits), little-endian, and then that
 *   many bytes of the route's response. An empty chunk ends the stream.
 * - `credits`: a JSON array of pairs. Each has an ID, and the number of further bytes that the gateway
 *   may send for that stream. A credit of 0 cancels the stream.
 */

export const streamRoutes: readonly string[] = [
  'GET /v1/entries/tail',
  'GET /v1/watch',
  'GET /v1/jobs/events',
  'GET /v1/locks/{name}/watch',
];

/** The chunks with this ID are keep-alive comments for all streams. They need no credit. */
export const keepAliveId = 0;
/** The credit with which a stream starts. */
export const firstCreditBytes = 16 * 1024;
export const creditsPerFrameMax = 1024;

export type Chunk = { readonly id: number; readonly bytes: Uint8Array };
export type Credit = readonly [id: number, bytes: number];

export const chunkHeaderBytes = 12;

export function encodeChunks(chunks: readonly Chunk[]): Buffer {
  const length = chunks.reduce((sum, { bytes }) => sum + chunkHeaderBytes + bytes.length, 1);
  const frame = Buffer.allocUnsafe(length);
  let offset = frame.writeUInt8(frameKinds.chunks);
  for (const { id, bytes } of chunks) {
    offset = frame.writeUInt32LE(bytes.length, frame.writeDoubleLE(id, offset));
    frame.set(bytes, offset);
    offset += bytes.length;
  }
  return frame;
}

/** Throws if the frame is malformed. The chunks are views of it. */
export function* decodeChunks(frame: Buffer): Generator<Chunk & { readonly bytes: Buffer }> {
  for (let offset = 1; offset < frame.length;) {
    const start = offset + chunkHeaderBytes;
    const end = start + frame.readUInt32LE(start - 4);
    if (end > frame.length) throw new Error('a chunk does not have the declared length');
    yield { id: frame.readDoubleLE(offset), bytes: frame.subarray(start, end) };
    offset = end;
  }
}

export const encodeCredits = (credits: readonly Credit[]): Buffer =>
  Buffer.from(String.fromCharCode(frameKinds.credits) + JSON.stringify(credits));

/** Throws if the frame is malformed. */
export function decodeCredits(frame: Buffer): readonly Credit[] {
  const credits: unknown = JSON.parse(frame.toString('utf8', 1));
  if (Array.isArray(credits) && credits.length <= creditsPerFrameMax && credits.every(isCredit))
    return credits;
  throw new Error(`a frame needs up to ${creditsPerFrameMax} pairs of an ID and a credit`);
}

const isCredit = (pair: unknown): pair is Credit =>
  Array.isArray(pair) && pair.length === 2 && pair.every(Number.isSafeInteger) && pair[1] >= 0;
