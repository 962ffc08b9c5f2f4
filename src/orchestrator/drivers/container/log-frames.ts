import { LineSplitter } from '../../logs/line-writer.ts';

/** A frame starts with the stream (1 is stdout, 2 stderr), three zeros and a 32-bit length. */
const headerBytes = 8;
const lengthOffset = 4;

/**
 * Turns the engine's log stream into lines. A frame may hold several lines or part of one, and the
 * frames of stdout and stderr interleave. A container with a terminal sends no frames.
 */
export class LogFrameDecoder {
  readonly #hasFrames: boolean;
  readonly #stdout = new LineSplitter();
  readonly #stderr = new LineSplitter();
  #unread: Buffer = Buffer.alloc(0);

  constructor({ hasTty }: { readonly hasTty?: boolean | undefined }) {
    this.#hasFrames = hasTty !== true;
  }

  push(chunk: Buffer): string[] {
    if (!this.#hasFrames) return this.#stdout.push(chunk);
    const lines: string[][] = [];
    let bytes = Buffer.concat([this.#unread, chunk]);
    while (bytes.length >= headerBytes) {
      const end = headerBytes + bytes.readUInt32BE(lengthOffset);
      if (bytes.length < end) break;
      const splitter = bytes[0] === 1 ? this.#stdout : this.#stderr;
      lines.push(splitter.push(bytes.subarray(headerBytes, end)));
      bytes = bytes.subarray(end);
    }
    this.#unread = bytes;
    return lines.flat();
  }

  /** Discards the incomplete frame of a broken connection. Unfinished lines are kept. */
  restart(): void {
    this.#unread = Buffer.alloc(0);
  }

  /** Returns the unfinished lines, once the container has exited. */
  flush(): string[] {
    return [...this.#stdout.flush(), ...this.#stderr.flush()];
  }
}
