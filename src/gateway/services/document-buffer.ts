import { sourceMaxBytes } from '../../machines/services/state.ts';

const endLine = /(?:^|\n)\.\.\.\r?\n/;
const endLineMaxBytes = 6;
/** Whoever sends single bytes must not take a hundred times as much room. */
const piecesMax = 1000;

/** A document that comes in pieces, up to the line `...` that ends one in YAML. */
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

  /** Without what comes behind its end. */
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
