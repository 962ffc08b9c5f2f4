import type { Steps } from '../steps.ts';

/** The structure of a valid JSON text, or the position of its first error. */
export type JsonScan =
  | { readonly isValid: false; readonly errorOffset: number }
  | {
      readonly isValid: true;
      readonly isArray: boolean;
      /** Deepest nesting of arrays and objects; 0 for a scalar. */
      readonly depth: number;
      /** Values directly inside the outermost array or object. */
      readonly elementCount: number;
      /** Index of the first element of the outermost container that is not a JSON object. */
      readonly firstNonObject: number | undefined;
    };

/**
 * Validates UTF-8 JSON (RFC 8259) in one pass without building its values. `JSON.parse` needs up
 * to twenty times the size of its input on the heap, so one large request could crash a leader.
 */
export const scanJson = (bytes: Uint8Array): JsonScan =>
  new JsonScanner(bytes).scanUntil(Number.POSITIVE_INFINITY) as JsonScan;

const stepBytes = 128 * 1024;

/** Like `scanJson`. It yields between two values. */
export function* scanJsonInSteps(bytes: Uint8Array): Steps<JsonScan> {
  const scanner = new JsonScanner(bytes);
  for (let offset = stepBytes; ; offset += stepBytes) {
    const scan = scanner.scanUntil(offset);
    if (scan !== undefined) return scan;
    yield;
  }
}

const charCode = (character: string): number => character.charCodeAt(0);
const quote = charCode('"');
const backslash = charCode('\\');
const comma = charCode(',');
const colon = charCode(':');
const openBrace = charCode('{');
const closeBrace = charCode('}');
const openBracket = charCode('[');
const closeBracket = charCode(']');
const endOfInput = -1;
const literalsByFirstByte = new Map(['true', 'false', 'null'].map(word => [charCode(word), word]));
const escapeCharCodes = new Set([...'"\\/bfnrt'].map(charCode));
const hexDigits = new Set([...'0123456789abcdefABCDEF'].map(charCode));

/**
 * A JSON syntax checker. Each parsing method consumes one grammar element, such as a string or a
 * number, and returns whether it was valid.
 */
class JsonScanner {
  readonly #bytes: Uint8Array;
  readonly #isArray: boolean;
  #offset = 0;
  /**
   * A stack with the expected `]` or `}` of each open array or object. An explicit stack is used
   * because recursion would overflow on deeply nested input.
   */
  #closingBrackets = new Uint8Array(16);
  #depth = 0;
  #maxDepth = 0;
  #elementCount = 0;
  #firstNonObject: number | undefined;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
    this.#isArray = this.#skipSpace() === openBracket;
  }

  /** Returns undefined if a value starts after `pauseOffset`. Call it again to continue. */
  scanUntil(pauseOffset: number): JsonScan | undefined {
    const isValid = this.#scanDocument(pauseOffset);
    if (isValid === undefined) return undefined;
    if (!isValid) return { isValid: false, errorOffset: this.#offset };
    return {
      isValid: true,
      isArray: this.#isArray,
      depth: this.#maxDepth,
      elementCount: this.#elementCount,
      firstNonObject: this.#firstNonObject,
    };
  }

  #scanDocument(pauseOffset: number): boolean | undefined {
    while (this.#descendToValue()) {
      while (this.#depth > 0 && this.#consumeToken(this.#closingBracket())) this.#depth -= 1;
      if (this.#depth === 0) return this.#skipSpace() === endOfInput;
      if (!this.#consumeToken(comma)) return false;
      if (this.#offset > pauseOffset) return undefined;
    }
    return false;
  }

  /** Enters nested arrays and objects until it has consumed a scalar, `[]` or `{}`. */
  #descendToValue(): boolean {
    for (;;) {
      if (this.#closingBracket() === closeBrace && !this.#scanMemberName()) return false;
      const firstByte = this.#skipSpace();
      this.#countElement(firstByte);
      if (firstByte !== openBrace && firstByte !== openBracket) return this.#scanScalar(firstByte);
      this.#openContainer(firstByte);
      if (this.#skipSpace() === this.#closingBracket()) return true;
    }
  }

  #countElement(firstByte: number): void {
    if (this.#depth !== 1) return;
    if (firstByte !== openBrace) this.#firstNonObject ??= this.#elementCount;
    this.#elementCount += 1;
  }

  #openContainer(openingBracket: number): void {
    this.#offset += 1;
    this.#depth += 1;
    this.#maxDepth = Math.max(this.#maxDepth, this.#depth);
    if (this.#depth === this.#closingBrackets.length) {
      const largerStack = new Uint8Array(2 * this.#depth);
      largerStack.set(this.#closingBrackets);
      this.#closingBrackets = largerStack;
    }
    this.#closingBrackets[this.#depth] = openingBracket === openBrace ? closeBrace : closeBracket;
  }

  #closingBracket(): number {
    return this.#closingBrackets[this.#depth] ?? 0;
  }

  #scanMemberName(): boolean {
    return this.#consumeToken(quote) && this.#scanStringBody() && this.#consumeToken(colon);
  }

  #scanScalar(firstByte: number): boolean {
    if (this.#consumeByte(quote)) return this.#scanStringBody();
    const literal = literalsByFirstByte.get(firstByte);
    if (literal === undefined) return this.#scanNumber();
    for (const character of literal) if (!this.#consumeByte(charCode(character))) return false;
    return true;
  }

  #scanNumber(): boolean {
    this.#consumeByte(charCode('-'));
    if (!this.#consumeByte(charCode('0')) && !this.#scanDigits()) return false;
    if (this.#consumeByte(charCode('.')) && !this.#scanDigits()) return false;
    if (!this.#consumeByte(charCode('e')) && !this.#consumeByte(charCode('E'))) return true;
    if (!this.#consumeByte(charCode('+'))) this.#consumeByte(charCode('-'));
    return this.#scanDigits();
  }

  #scanDigits(): boolean {
    const start = this.#offset;
    while (this.#peek() >= charCode('0') && this.#peek() <= charCode('9')) this.#offset += 1;
    return this.#offset > start;
  }

  #scanStringBody(): boolean {
    for (;;) {
      this.#offset = skipPlainAscii(this.#bytes, this.#offset);
      if (this.#consumeByte(quote)) return true;
      if (!(this.#consumeByte(backslash) ? this.#scanEscape() : this.#scanMultiByteCharacter()))
        return false;
    }
  }

  #scanEscape(): boolean {
    if (!this.#consumeByte(charCode('u'))) return this.#consumeOneOf(escapeCharCodes);
    for (let digit = 0; digit < 4; digit += 1) if (!this.#consumeOneOf(hexDigits)) return false;
    return true;
  }

  /** RFC 3629 §4: no overlong forms, no surrogates, nothing above U+10FFFF. */
  #scanMultiByteCharacter(): boolean {
    const leadByte = this.#peek();
    if (!this.#consumeInRange(0xc2, 0xf4)) return false;
    if (leadByte < 0xe0) return this.#consumeContinuationByte();
    if (leadByte < 0xf0) {
      return (
        this.#consumeInRange(leadByte === 0xe0 ? 0xa0 : 0x80, leadByte === 0xed ? 0x9f : 0xbf) &&
        this.#consumeContinuationByte()
      );
    }
    return (
      this.#consumeInRange(leadByte === 0xf0 ? 0x90 : 0x80, leadByte === 0xf4 ? 0x8f : 0xbf) &&
      this.#consumeContinuationByte() &&
      this.#consumeContinuationByte()
    );
  }

  #consumeContinuationByte(): boolean {
    return this.#consumeInRange(0x80, 0xbf);
  }

  #consumeToken(byte: number): boolean {
    return this.#advanceIf(this.#skipSpace() === byte);
  }

  #consumeByte(byte: number): boolean {
    return this.#advanceIf(this.#peek() === byte);
  }

  #consumeOneOf(bytes: ReadonlySet<number>): boolean {
    return this.#advanceIf(bytes.has(this.#peek()));
  }

  #consumeInRange(min: number, max: number): boolean {
    const byte = this.#peek();
    return this.#advanceIf(byte >= min && byte <= max);
  }

  #advanceIf(isMatch: boolean): boolean {
    if (isMatch) this.#offset += 1;
    return isMatch;
  }

  /** Returns the first byte after the whitespace, without consuming it. */
  #skipSpace(): number {
    for (; ; this.#offset += 1) {
      const byte = this.#peek();
      if (byte !== 0x20 && byte !== 0x0a && byte !== 0x0d && byte !== 0x09) return byte;
    }
  }

  #peek(): number {
    return this.#offset < this.#bytes.length ? (this.#bytes[this.#offset] ?? 0) : endOfInput;
  }
}

/** Lookup table by byte value: 1 for ASCII characters that need no escaping in a JSON string. */
const plainAsciiTable = Uint8Array.from({ length: 256 }, (_, byte) =>
  Number(byte >= 0x20 && byte < 0x80 && byte !== quote && byte !== backslash),
);

function skipPlainAscii(bytes: Uint8Array, start: number): number {
  const { length } = bytes;
  const table = plainAsciiTable;
  let offset = start;
  while (offset < length && table[bytes[offset] ?? 0] === 1) offset += 1;
  return offset;
}
