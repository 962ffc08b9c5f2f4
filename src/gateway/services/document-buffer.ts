import { sourceMaxBytes } from '../../machines/services/state.ts';

const endMarkerPattern = /\n\.\.\.\r?\n/;
const endMarkerMaxBytes = 6;
/** Chunks are merged above this count, to bound the memory overhead of many tiny buffers. */
const chunksMax = 1000;

/** Buffers a YAML document up to its end marker, a line containing `...`. */
export class DocumentBuffer {
  #chunks: Buffer[] = [];
  /** The latest chunk and the bytes just before it. The document starts at a line start. */
  #recentText = '\n';
  bytes = 0;

  add(chunk: Buffer): void {
    this.#chunks.push(chunk);
    this.bytes += chunk.length;
    this.#recentText = `${this.#recentText.slice(-endMarkerMaxBytes)}${chunk.toString('latin1')}`;
    if (this.#chunks.length > chunksMax) this.#chunks = [Buffer.concat(this.#chunks)];
  }

  /** The document, without the end marker and anything after it. */
  get text(): Buffer {
    const text = Buffer.concat(this.#chunks);
    const end = this.hasEnded ? endMarkerPattern.exec(`\n${text.toString('latin1')}`) : null;
    return end === null ? text : text.subarray(0, Math.max(0, end.index - 1));
  }

  get hasEnded(): boolean {
    return endMarkerPattern.test(this.#recentText);
  }

  get isTooLong(): boolean {
    return this.bytes > sourceMaxBytes;
  }
}
