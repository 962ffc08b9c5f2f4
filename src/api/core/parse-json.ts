import { isUtf8 } from 'node:buffer';
import { parseJsonInSteps } from '../../common/codec/parse-json-steps.ts';
import { endOfString, isSpace, jsonStepBytes } from '../../common/codec/split-json-array.ts';
import { getBOMEncoding } from '../../common/platform/byte-order-mark.ts';
import type { Steps } from '../../common/steps.ts';
import { jsonDepthMax } from '../../machines/runtime/input-rules.ts';
import { RequestProblem } from './problem.ts';

const openBrace = 0x7b;
const openBracket = 0x5b;
const closeBrace = 0x7d;
const closeBracket = 0x5d;
const quote = 0x22;
const comma = 0x2c;
const space = 0x20;

/** A valid JSON body: the bytes to store and the parsed value. */
export type ParsedBody = {
  readonly bytes: Uint8Array;
  readonly value: unknown;
  /** True if trailing commas were removed from `bytes`. */
  readonly wasRepaired: boolean;
};

/** Parses a JSON body. Valid JSON keeps its exact bytes; trailing commas are removed. */
export function* parseJsonBodyInSteps(body: Uint8Array): Steps<ParsedBody> {
  const structure: Structure = { offset: 0, depth: 0, trailingCommas: [] };
  while (!scanStructure(body, structure)) yield;
  if (body.length <= jsonStepBytes) return parseWhole(body, structure);
  const { depth, trailingCommas } = structure;
  const wasRepaired = trailingCommas.length > 0;
  const bytes = wasRepaired ? removeBytes(body, trailingCommas) : body;
  yield;
  try {
    if (depth <= jsonDepthMax && isUtf8(bytes))
      return { bytes, value: yield* parseJsonInSteps(bytes), wasRepaired };
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
  }
  yield;
  // This throws the error with its position.
  return parseWhole(body, structure);
}

function parseWhole(body: Uint8Array, { depth, trailingCommas }: Structure): ParsedBody {
  const wasRepaired = trailingCommas.length > 0;
  // Spaces in place of the commas keep the position in a syntax error true to the client's text.
  const text = decode(wasRepaired ? blankBytes(body, trailingCommas) : body);
  if (text.trim() === '') {
    throw new RequestProblem('badJson', 'the body is empty', 'Send a JSON body.');
  }
  // RFC 8259 forbids the mark. The parser's own message would quote an invisible character.
  if (getBOMEncoding(body) !== null) {
    const detail = 'the body is not JSON: it begins with a byte order mark';
    throw new RequestProblem('badJson', detail, 'Save it as UTF-8 without the mark.');
  }
  if (depth > jsonDepthMax) {
    const detail = `the body is nested deeper than ${jsonDepthMax} levels`;
    throw new RequestProblem('wrongShape', detail, 'Flatten the objects.');
  }
  const value = parse(text);
  return { bytes: wasRepaired ? removeBytes(body, trailingCommas) : body, value, wasRepaired };
}

const strictUtf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

function decode(body: Uint8Array): string {
  try {
    return strictUtf8.decode(body);
  } catch {
    throw new RequestProblem('badBody', 'the body is not valid UTF-8', 'Encode it as UTF-8.');
  }
}

function parse(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch (error) {
    throw new RequestProblem(
      'badJson',
      `the body is not JSON: ${(error as Error).message}`,
      'Fix the JSON syntax. Trailing commas are the only extension accepted.',
    );
  }
}

type Structure = { offset: number; depth: number; readonly trailingCommas: number[] };

/**
 * Finds the offsets of commas before closing brackets, so that any body is parsed only once. It
 * stops at deep nesting, which would burden every future reader of the entry. Each call does one
 * step, and the last returns true.
 */
function scanStructure(body: Uint8Array, structure: Structure): boolean {
  let { offset: index, depth, trailingCommas } = structure;
  const stepEnd = Math.min(body.length, index + jsonStepBytes);
  for (; index < stepEnd && depth <= jsonDepthMax; index += 1) {
    const byte = body[index];
    if (byte === quote) index = endOfString(body, index);
    else if (byte === openBrace || byte === openBracket) depth += 1;
    else if (byte === closeBrace || byte === closeBracket) {
      depth -= 1;
      const previous = skipSpaceBackwards(body, index - 1);
      if (body[previous] === comma) trailingCommas.push(previous);
    }
  }
  structure.offset = index;
  structure.depth = depth;
  return index >= body.length || depth > jsonDepthMax;
}

function skipSpaceBackwards(body: Uint8Array, start: number): number {
  let index = start;
  while (isSpace(body[index])) index -= 1;
  return index;
}

function blankBytes(body: Uint8Array, offsets: readonly number[]): Uint8Array {
  const copy = Buffer.from(body);
  for (const offset of offsets) copy[offset] = space;
  return copy;
}

/** `offsets` must be in ascending order. */
function removeBytes(body: Uint8Array, offsets: readonly number[]): Uint8Array {
  const copy = Buffer.from(body);
  for (const [index, offset] of offsets.entries())
    copy.copyWithin(offset - index, offset + 1, offsets[index + 1]);
  return copy.subarray(0, body.length - offsets.length);
}

const isObject = (value: unknown): boolean =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

const describeType = (value: unknown): string => {
  if (value === null) return 'null';
  if (Array.isArray(value)) return 'an array';
  return typeof value === 'object' ? 'an object' : `a ${typeof value}`;
};

/** Returns the length of a non-empty array of objects. Throws for any other value. */
export function countObjects(value: unknown): number {
  const hint = 'Send a JSON array of objects, for example [{"hello":"world"}].';
  if (!Array.isArray(value)) {
    throw new RequestProblem('wrongShape', `expected an array, got ${describeType(value)}`, hint);
  }
  if (value.length === 0) {
    throw new RequestProblem('wrongShape', 'the array is empty; send at least one object', hint);
  }
  // A body can have millions of elements, for which a callback is several times slower.
  for (let index = 0; index < value.length; index += 1) {
    if (isObject(value[index])) continue;
    const detail = `element ${index} (counted from 0) is ${describeType(value[index])}, not an object`;
    throw new RequestProblem('wrongShape', detail, hint);
  }
  return value.length;
}

export function requireObject(value: unknown): void {
  if (isObject(value)) return;
  throw new RequestProblem(
    'wrongShape',
    `expected one object, got ${describeType(value)}`,
    'Send one JSON object, for example {"hello":"world"}; arrays go to /put_all.',
  );
}
