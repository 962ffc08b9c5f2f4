/** The text of one object, not yet validated, and the line on which it starts. */
export type ObjectText = {
  readonly bytes: Buffer;
  readonly line: number;
  /** For `--from-log`: whether it belongs to the same append as the object before it. */
  readonly continuesAppend?: boolean;
};

/** Input that cannot be stored. */
export class InputError extends Error {
  override readonly name = 'InputError';
  readonly line: number;

  constructor(line: number, problem: string) {
    super(problem);
    this.line = line;
  }
}

const [tab, lineFeed, carriageReturn, space] = [0x09, 0x0a, 0x0d, 0x20];
const [quote, comma, colon, backslash] = [0x22, 0x2c, 0x3a, 0x5c];
const [openBracket, closeBracket, openBrace, closeBrace] = [0x5b, 0x5d, 0x7b, 0x7d];
const gzipMagic = '1f8b';

const isSpace = (byte: number): boolean =>
  byte === space || byte === lineFeed || byte === carriageReturn || byte === tab;

/** The position between objects: outside an array, or in one before or after an element. */
type Position = 'top' | 'beforeElement' | 'afterElement';

/**
 * Finds the objects in a stream of JSON objects and arrays of objects, which covers NDJSON and
 * indented JSON. It holds one object at a time, and leaves the syntax within it to a parser.
 */
export class ObjectSplitter {
  readonly #objectMaxBytes: number;
  #position: Position = 'top';
  #line = 1;
  #previousByte = 0;
  /** The last byte outside strings that is not white space. */
  #lastToken = 0;
  #depth = 0;
  #isInString = false;
  #isEscaped = false;
  #objectLine = 1;
  /** The start of the current object, from earlier chunks. */
  #parts: Buffer[] = [];
  #partsBytes = 0;

  constructor(objectMaxBytes: number) {
    this.#objectMaxBytes = objectMaxBytes;
  }

  /** Yields the objects that end in this chunk. Throws an InputError for text between objects. */
  *push(chunk: Buffer): Generator<ObjectText> {
    let start = 0;
    for (let offset = 0; offset < chunk.length; offset += 1) {
      const byte = chunk[offset] ?? 0;
      if (this.#depth === 0) {
        start = offset;
        this.#readBetweenObjects(byte, chunk, offset);
      } else if (this.#isObjectEnd(byte)) {
        // A truncated object ends at a byte that is not part of it.
        yield this.#takeObject(chunk.subarray(start, byte === closeBrace ? offset + 1 : offset));
      }
      this.#countLine(byte);
    }
    if (this.#depth > 0) this.#keep(chunk.subarray(start));
  }

  /** Yields a truncated last object. Throws an InputError if an array is still open. */
  *end(): Generator<ObjectText> {
    if (this.#depth > 0) yield this.#takeObject(Buffer.of());
    if (this.#position === 'top') return;
    throw new InputError(this.#line, 'the input ends before the "]" of the array');
  }

  #countLine(byte: number): void {
    const isSecondOfPair = byte === lineFeed && this.#previousByte === carriageReturn;
    if ((byte === lineFeed || byte === carriageReturn) && !isSecondOfPair) this.#line += 1;
    this.#previousByte = byte;
  }

  #readBetweenObjects(byte: number, chunk: Buffer, offset: number): void {
    if (isSpace(byte)) return;
    const position = this.#position;
    if (byte === openBrace && position !== 'afterElement') {
      this.#depth = 1;
      this.#lastToken = byte;
      this.#objectLine = this.#line;
      if (position === 'beforeElement') this.#position = 'afterElement';
    } else if (byte === openBracket && position === 'top') this.#position = 'beforeElement';
    else if (byte === comma && position === 'afterElement') this.#position = 'beforeElement';
    else if (byte === closeBracket && position !== 'top') this.#position = 'top';
    else if (chunk.toString('hex', offset, offset + 2) === gzipMagic)
      throw new InputError(this.#line, 'the input is gzip; pipe it through gunzip');
    else {
      const expected = position === 'afterElement' ? '"," or "]"' : 'a JSON object';
      const [excerpt] = chunk.toString('utf8', offset, offset + 20).split(/[\r\n]/);
      throw new InputError(this.#line, `expected ${expected}, got ${JSON.stringify(excerpt)}`);
    }
  }

  /**
   * A truncated line of NDJSON must not swallow the lines after it, so an object also ends at a
   * line break within a string, and at a "{" where no value can start.
   */
  #isObjectEnd(byte: number): boolean {
    if (this.#isInString) return this.#readString(byte);
    if (isSpace(byte)) return false;
    const previous = this.#lastToken;
    this.#lastToken = byte;
    if (byte === quote) this.#isInString = true;
    else if (byte === closeBrace || byte === closeBracket) this.#depth -= 1;
    else if (byte === openBrace || byte === openBracket) {
      this.#depth += 1;
      return previous !== colon && previous !== comma && previous !== openBracket;
    }
    return this.#depth === 0;
  }

  /** Returns true at a line break, which no string may contain. */
  #readString(byte: number): boolean {
    if (byte === quote && !this.#isEscaped) this.#isInString = false;
    this.#isEscaped = byte === backslash && !this.#isEscaped;
    return byte === lineFeed || byte === carriageReturn;
  }

  #keep(part: Buffer): void {
    this.#parts.push(part);
    this.#partsBytes += part.length;
    if (this.#partsBytes <= this.#objectMaxBytes) return;
    throw new InputError(
      this.#objectLine,
      `the object has more than ${this.#objectMaxBytes} bytes`,
    );
  }

  #takeObject(lastPart: Buffer): ObjectText {
    this.#keep(lastPart);
    const bytes = this.#parts.length === 1 ? lastPart : Buffer.concat(this.#parts);
    this.#parts = [];
    this.#partsBytes = 0;
    this.#depth = 0;
    return { bytes, line: this.#objectLine };
  }
}
