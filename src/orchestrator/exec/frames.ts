import { mebibyte } from '../../common/types.ts';

/*
 * The frames of an exec session and of a container's log. The format and the three stream numbers
 * are those of the Docker Engine API: the type, three zeros, a 32-bit length and the payload.
 * The `demuxStream` of dockerode reads them too, but without backpressure or a size limit.
 */

export const frameTypes = {
  /** An empty payload ends the input. */
  stdin: 0,
  /** An empty payload is a keep-alive. */
  stdout: 1,
  stderr: 2,
  request: 16,
  resize: 17,
  started: 18,
  exited: 19,
  failed: 20,
} as const;
export type Frame = { readonly type: number; readonly payload: Buffer };

const headerBytes = 8;
const lengthOffset = 4;
export const payloadMaxBytes = mebibyte;

export function encodeFrame(type: keyof typeof frameTypes, payload: Uint8Array): Buffer {
  const header = Buffer.alloc(headerBytes);
  header[0] = frameTypes[type];
  header.writeUInt32BE(payload.length, lengthOffset);
  return Buffer.concat([header, payload]);
}

export const encodeJsonFrame = (type: keyof typeof frameTypes, value: unknown): Buffer =>
  encodeFrame(type, Buffer.from(JSON.stringify(value)));

/** Reassembles frames from chunks. */
export class FrameSplitter {
  #unread: Buffer = Buffer.alloc(0);

  /** Yields the frames that this chunk completes. Throws if one is too large. */
  *push(chunk: Buffer): Generator<Frame, void> {
    this.#unread = Buffer.concat([this.#unread, chunk]);
    while (this.#unread.length >= headerBytes) {
      const bytes = this.#unread;
      const length = bytes.readUInt32BE(lengthOffset);
      if (length > payloadMaxBytes)
        throw new Error(`a message has ${length} bytes, the limit is ${payloadMaxBytes}`);
      const end = headerBytes + length;
      if (bytes.length < end) return;
      this.#unread = bytes.subarray(end);
      yield { type: bytes.readUInt8(0), payload: bytes.subarray(headerBytes, end) };
    }
  }
}

/** Splits a stream into frames. Throws if one is too large. */
export async function* readFrames(stream: AsyncIterable<Buffer>): AsyncGenerator<Frame, void> {
  const splitter = new FrameSplitter();
  for await (const chunk of stream) yield* splitter.push(chunk);
}
