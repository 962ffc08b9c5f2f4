import { sourceMaxBytes } from '../../machines/services/state.ts';

const endLine = /(?:^|\n)\.\.\.\r?\n/;
const endLineMaxBytes = 6;
/** Chunks are merged above this count, to bound the memory overhead of many tiny buffers. */
const piecesMax = 1000;

/** Buffers a YAML document up to its end marker, a line containing `...`. */
export class PiecedText {
  #pieces: Buffer[] = [];
  #end = '';
  bytes = 0;

  add(piece: Buffer): void {
    this.#pieces.push(piece);
    this.bytes += piece.length;
    this.#end = `${this.#end.slice(-endLineMaxBytes)}${piece.toString('latin1')}`;
    if (this.#pieces.length > piecesMax) this.#pieces = [Buffer.concat(this.#pieces)];
  }

  /** The document, without the end marker and anything after it. */
  get text(): Buffer {
    const text = Buffer.concat(this.#pieces);
    const end = this.hasEnded ? endLine.exec(text.toString('latin1')) : null;
    return end === null ? text : text.subarray(0, end.index);
  }

  get hasEnded(): boolean {
    return endLine.test(this.#end);
  }

  get isTooLong(): boolean {
    return this.bytes > sourceMaxBytes;
  }
}
