import { runToEnd, type Steps } from '../steps.ts';
import { byteAt, skipPlainMembers, skipScalar, skipSpace, skipString } from './json-tokens.ts';

type Elements = {
  readonly isArray: boolean;
  /** Values directly inside the array or object. */
  readonly elementCount: number;
  /** Index of the first of them that is not a JSON object. */
  readonly firstNonObject: number | undefined;
};

/** The structure of a valid JSON text, or the position of its first error. */
export type JsonScan =
  | { readonly isValid: false; readonly errorOffset: number }
  | (Elements & {
      readonly isValid: true;
      /** Deepest nesting of arrays and objects; 0 for a scalar. */
      readonly depth: number;
    });

/** An array or object. `memberStart` is the offset of its name if it has one, or else `start`. */
export type JsonContainer = Elements & Readonly<Record<'memberStart' | 'start' | 'end', number>>;

/** Receives the containers at one depth. The result then describes the last of them, not the outermost. */
type Observer = { readonly depth: number; onContainer(container: JsonContainer): void };

const stepBytes = 128 * 1024;
/** For less, creating a DataView costs more than it saves. */
const wordScanMinBytes = 128;

/**
 * Validates UTF-8 JSON (RFC 8259) in one pass without building its values. `JSON.parse` needs up
 * to twenty times the size of its input on the heap, so one large request could crash a leader.
 */
export function* scanJsonInSteps(bytes: Uint8Array, observer?: Observer): Steps<JsonScan> {
  const scanner = new JsonScanner(bytes, observer);
  for (let offset = stepBytes; ; offset += stepBytes) {
    const scan = scanner.scanUntil(offset);
    if (scan !== undefined) return scan;
    yield;
  }
}

export const scanJson = (bytes: Uint8Array): JsonScan => runToEnd(scanJsonInSteps(bytes));

const [quote, comma, colon] = [0x22, 0x2c, 0x3a];
const [openBrace, closeBrace, openBracket, closeBracket] = [0x7b, 0x7d, 0x5b, 0x5d];

/** Its private methods take and return offsets like the functions of `json-tokens.ts`. */
class JsonScanner {
  readonly #bytes: Uint8Array;
  readonly #observer: Observer | undefined;
  readonly #countedDepth: number;
  #offset = 0;
  /**
   * A stack with the expected `]` or `}` of each open array or object. An explicit stack is used
   * because recursion would overflow on deeply nested input.
   */
  #closingBrackets = new Uint8Array(16);
  #depth = 0;
  #maxDepth = 0;
  /** The latest container at the counted depth. */
  #counted = createContainer(false, 0, 0);

  constructor(bytes: Uint8Array, observer: Observer | undefined) {
    this.#bytes = bytes;
    this.#observer = observer;
    this.#countedDepth = observer?.depth ?? 1;
  }

  /** Returns undefined if a value starts after `pauseOffset`. Call it again to continue. */
  scanUntil(pauseOffset: number): JsonScan | undefined {
    const bytes = this.#bytes;
    const words =
      bytes.length < wordScanMinBytes
        ? undefined
        : new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    for (let offset = this.#offset; offset <= pauseOffset; this.#offset = offset) {
      if (words !== undefined && this.#isInUncountedObject())
        offset = skipPlainMembers(bytes, words, offset, pauseOffset);
      offset = this.#descendToValue(offset);
      if (offset < 0) return { isValid: false, errorOffset: ~offset };
      if (byteAt(bytes, offset) !== comma) offset = this.#closeContainers(offset);
      if (this.#depth === 0 || byteAt(bytes, offset) !== comma) return this.#finish(offset);
      offset += 1;
    }
    return undefined;
  }

  #isInUncountedObject(): boolean {
    return this.#depth !== this.#countedDepth && this.#closingBrackets[this.#depth] === closeBrace;
  }

  #finish(offset: number): JsonScan {
    if (this.#depth > 0 || offset < this.#bytes.length)
      return { isValid: false, errorOffset: offset };
    const { isArray, elementCount, firstNonObject } = this.#counted;
    return { isValid: true, isArray, depth: this.#maxDepth, elementCount, firstNonObject };
  }

  /** Enters nested arrays and objects until it has passed a scalar, or is inside `[]` or `{}`. */
  #descendToValue(from: number): number {
    const bytes = this.#bytes;
    let offset = skipSpace(bytes, from);
    do {
      const hasName = this.#closingBrackets[this.#depth] === closeBrace;
      const start = hasName ? skipMemberName(bytes, offset) : offset;
      if (start < 0) return start;
      const firstByte = byteAt(bytes, start);
      if (this.#depth === this.#countedDepth) this.#countElement(firstByte);
      if (firstByte !== openBrace && firstByte !== openBracket) return skipScalar(bytes, start);
      this.#openContainer(firstByte === openBracket, offset, start);
      offset = skipSpace(bytes, start + 1);
    } while (byteAt(bytes, offset) !== this.#closingBrackets[this.#depth]);
    return offset;
  }

  #countElement(firstByte: number): void {
    if (firstByte !== openBrace) this.#counted.firstNonObject ??= this.#counted.elementCount;
    this.#counted.elementCount += 1;
  }

  #openContainer(isArray: boolean, memberStart: number, start: number): void {
    this.#depth += 1;
    this.#maxDepth = Math.max(this.#maxDepth, this.#depth);
    if (this.#depth === this.#closingBrackets.length) {
      const largerStack = new Uint8Array(2 * this.#depth);
      largerStack.set(this.#closingBrackets);
      this.#closingBrackets = largerStack;
    }
    this.#closingBrackets[this.#depth] = isArray ? closeBracket : closeBrace;
    if (this.#depth === this.#countedDepth)
      this.#counted = createContainer(isArray, memberStart, start);
  }

  #closeContainers(from: number): number {
    const bytes = this.#bytes;
    let offset = skipSpace(bytes, from);
    while (this.#depth > 0 && byteAt(bytes, offset) === this.#closingBrackets[this.#depth]) {
      if (this.#depth === this.#countedDepth) {
        this.#counted.end = offset + 1;
        this.#observer?.onContainer(this.#counted);
      }
      this.#depth -= 1;
      offset = skipSpace(bytes, offset + 1);
    }
    return offset;
  }
}

const createContainer = (
  isArray: boolean,
  memberStart: number,
  start: number,
): { -readonly [Field in keyof JsonContainer]: JsonContainer[Field] } => ({
  isArray,
  memberStart,
  start,
  end: start,
  elementCount: 0,
  firstNonObject: undefined,
});

/** Also skips the colon, and the whitespace around it. */
function skipMemberName(bytes: Uint8Array, start: number): number {
  const nameEnd = byteAt(bytes, start) === quote ? skipString(bytes, start) : ~start;
  if (nameEnd < 0) return nameEnd;
  const offset = skipSpace(bytes, nameEnd);
  return byteAt(bytes, offset) === colon ? skipSpace(bytes, offset + 1) : ~offset;
}
