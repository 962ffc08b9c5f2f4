import { createScanner } from '#jsonc-parser';
import { endOfString } from '../../common/codec/split-json-array.ts';
import { jsonDepthMax } from '../../machines/runtime/input-rules.ts';
import { RequestProblem } from './problem.ts';

const openBrace = 0x7b;
const openBracket = 0x5b;
const closeBrace = 0x7d;
const closeBracket = 0x5d;
const quote = 0x22;

/** A valid JSON body: the bytes to store and the parsed value. */
export type ParsedBody = {
  readonly bytes: Uint8Array;
  readonly value: unknown;
  /** True if trailing commas were removed from `bytes`. */
  readonly wasRepaired: boolean;
};

/** Parses a JSON body. Valid JSON keeps its exact bytes; trailing commas are removed. */
export function parseJsonBody(body: Uint8Array): ParsedBody {
  const text = decode(body);
  if (text.trim() === '') {
    throw new RequestProblem('badJson', 'the body is empty', 'Send a JSON body.');
  }
  checkDepth(body);
  try {
    return { bytes: body, value: JSON.parse(text), wasRepaired: false };
  } catch (error) {
    return parseLeniently(text, error as Error);
  }
}

const strictUtf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

function decode(body: Uint8Array): string {
  try {
    return strictUtf8.decode(body);
  } catch {
    throw new RequestProblem('badBody', 'the body is not valid UTF-8', 'Encode it as UTF-8.');
  }
}

function parseLeniently(text: string, strictError: Error): ParsedBody {
  const repaired = dropTrailingCommas(text);
  try {
    if (repaired !== undefined) {
      return { bytes: Buffer.from(repaired), value: JSON.parse(repaired), wasRepaired: true };
    }
  } catch {
    // Report the first error, because its position refers to the text that the client sent.
  }
  throw new RequestProblem(
    'badJson',
    `the body is not JSON: ${strictError.message}`,
    'Fix the JSON syntax. Trailing commas are the only extension accepted.',
  );
}

/* The scanner's token kinds. Its const enum cannot be imported under isolatedModules. */
const closingTokens: ReadonlySet<number> = new Set([2, 4]);
const commaToken = 5;
const triviaTokens: ReadonlySet<number> = new Set([12, 13, 14, 15]);
const endToken = 17;

/** Removes commas before closing brackets. Returns undefined if there are none. */
function dropTrailingCommas(text: string): string | undefined {
  const scanner = createScanner(text, false);
  let result = '';
  let pendingText = '';
  let dropped = 0;
  for (let token: number = scanner.scan(); token !== endToken; token = scanner.scan()) {
    const value = text.slice(
      scanner.getTokenOffset(),
      scanner.getTokenOffset() + scanner.getTokenLength(),
    );
    if (token === commaToken && pendingText === '') pendingText = value;
    else if (triviaTokens.has(token) && pendingText !== '') pendingText += value;
    else {
      if (closingTokens.has(token) && pendingText !== '') {
        pendingText = pendingText.slice(1);
        dropped += 1;
      }
      result += pendingText + value;
      pendingText = '';
    }
  }
  return dropped === 0 ? undefined : result + pendingText;
}

/** Rejects deeply nested JSON, which would burden every future reader of the entry. */
function checkDepth(body: Uint8Array): void {
  let depth = 0;
  for (let index = 0; index < body.length; index += 1) {
    const byte = body[index];
    if (byte === quote) index = endOfString(body, index);
    else if (byte === openBrace || byte === openBracket) depth += 1;
    else if (byte === closeBrace || byte === closeBracket) depth -= 1;
    if (depth <= jsonDepthMax) continue;
    const detail = `the body is nested deeper than ${jsonDepthMax} levels`;
    throw new RequestProblem('wrongShape', detail, 'Flatten the objects.');
  }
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
  const index = value.findIndex(element => !isObject(element));
  if (index >= 0) {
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
