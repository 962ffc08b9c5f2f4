import type { BufferHolder } from '../../common/memory/buffer-holder.ts';
import { finishUpload } from '../../common/memory/count-upload.ts';
import { requestMaxBytes, reserve } from '../core/call.ts';
import { EtcdError } from '../wire/errors.ts';
import { type Encoded, encodedBytes } from '../wire/messages.ts';

/** Each gRPC message is preceded by a compression flag and a 32-bit length. */
const prefixBytes = 5;

export function frameMessage(message: Encoded): Encoded {
  const prefix = Buffer.allocUnsafe(prefixBytes);
  prefix[0] = 0;
  prefix.writeUInt32BE(encodedBytes(message), 1);
  return [prefix, ...message];
}

/** Splits the body of a gRPC call into its messages. */
export class FrameReader {
  readonly #memory: BufferHolder;
  #chunks: Buffer[] = [];
  #bufferedBytes = 0;
  /** The number of bytes needed to read the next prefix or message. */
  #neededBytes = prefixBytes;

  constructor(memory: BufferHolder) {
    this.#memory = memory;
  }

  get hasPartialMessage(): boolean {
    return this.#bufferedBytes > 0;
  }

  /** Returns the messages that `chunk` completes. Throws an EtcdError. */
  add(chunk: Buffer): Buffer[] {
    // Pausing the stream would not save memory: its flow-control window is almost a whole request.
    this.#memory.setStage('upload');
    this.#memory.setState('awaitsClient');
    reserve(this.#memory, chunk.length);
    this.#chunks.push(chunk);
    this.#bufferedBytes += chunk.length;
    if (this.#bufferedBytes < this.#neededBytes) return [];
    let bytes = this.#chunks.length === 1 ? chunk : Buffer.concat(this.#chunks);
    const messages: Buffer[] = [];
    for (;;) {
      this.#neededBytes = prefixBytes + (bytes.length < prefixBytes ? 0 : readLength(bytes));
      if (bytes.length < this.#neededBytes) break;
      messages.push(bytes.subarray(prefixBytes, this.#neededBytes));
      bytes = bytes.subarray(this.#neededBytes);
    }
    this.#chunks = bytes.length === 0 ? [] : [bytes];
    this.#bufferedBytes = bytes.length;
    return messages;
  }

  /** Yields the messages of a streaming call, and frees the memory of each after its use. */
  async *read(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    for await (const chunk of chunks) {
      for (const message of this.add(chunk)) {
        finishUpload(this.#memory, this.#memory.bytes);
        yield message;
        this.#memory.add(-prefixBytes - message.length);
      }
      if (this.hasPartialMessage) this.#memory.setState('awaitsClient');
    }
  }
}

function readLength(bytes: Buffer): number {
  if (bytes[0] !== 0)
    throw new EtcdError('unimplemented', 'grpc: compressed requests are not supported');
  const length = bytes.readUInt32BE(1);
  if (length <= requestMaxBytes) return length;
  const message = `grpc: received message larger than max (${length} vs. ${requestMaxBytes})`;
  throw new EtcdError('resourceExhausted', message);
}
