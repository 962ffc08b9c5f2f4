import { runToEnd } from '../steps.ts';
import { asBuffer, type ByteString, decodeUtf8, decodeUtf8Bytes, toBuffer } from './byte-string.ts';
import { skipSpace } from './json-tokens.ts';
import { type JsonContainer, scanJson, scanJsonInSteps } from './scan-json.ts';
import { splitJsonArray } from './split-json-array.ts';

/*
 * Releases up to 0.3.0 stored JSON from SDK callers without validating it. Stored entries never
 * change, so readers wrap malformed bytes in a JSON object.
 */

/** A stored job payload, result or progress as valid JSON. */
export function readStoredJson(storedBytes: ByteString): string {
  const bytes = toBuffer(storedBytes);
  return scanJson(bytes).isValid ? decodeUtf8(storedBytes) : decodeUtf8Bytes(wrapMalformed(bytes));
}

/**
 * Splits a stored journal batch into its entries and wraps malformed ones as valid JSON. The number
 * of entries must match `splitJsonArray`, which was used to assign their sequence numbers.
 */
export function readStoredBatch(data: Uint8Array): Uint8Array[] {
  return splitValidBatch(data) ?? splitUnusualBatch(data);
}

/** Splits and validates in one pass. Returns undefined unless all elements are objects or arrays. */
export function splitValidBatch(data: Uint8Array): Uint8Array[] | undefined {
  const elements: Uint8Array[] = [];
  const skipPunctuation = (offset: number): number => skipSpace(data, skipSpace(data, offset) + 1);
  // A scalar or a member's name stops it from advancing.
  let nextStart = skipPunctuation(0);
  const onContainer = ({ start, end }: JsonContainer): void => {
    if (start !== nextStart) return;
    elements.push(data.subarray(start, end));
    nextStart = skipPunctuation(end);
  };
  const { isValid } = runToEnd(scanJsonInSteps(data, { depth: 2, onContainer }));
  return isValid && elements.length > 0 && nextStart === data.length ? elements : undefined;
}

function splitUnusualBatch(data: Uint8Array): Uint8Array[] {
  const elements = splitJsonArray(data);
  const scan = scanJson(data);
  if (scan.isValid && scan.isArray) return elements;
  const offsets = elements.map(({ byteOffset }) => byteOffset - data.byteOffset);
  return elements.map((element, index) => {
    // Include the bytes around each element, so that stray bytes between elements are returned as
    // malformed data instead of being lost.
    const offset = offsets[index] ?? 0;
    const start = index === 0 ? 0 : offset;
    const end = offsets[index + 1] ?? data.length;
    const surroundingBytes = [
      data.subarray(start, offset),
      data.subarray(offset + element.length, end),
    ];
    const isIntact = scanJson(element).isValid && surroundingBytes.every(isArrayPunctuation);
    return isIntact ? element : wrapMalformed(data.subarray(start, end));
  });
}

/**
 * Returns a stored journal batch as JSON text. Valid UTF-8 is returned unchanged; otherwise the
 * malformed entries are wrapped, so that no bytes are lost.
 */
export const storedBatchText = (data: Uint8Array): string =>
  decodeIfValidUtf8(data) ?? joinJsonArray(readStoredBatch(data));

export const joinJsonArray = (elements: readonly Uint8Array[]): string =>
  `[${elements.map(decodeUtf8Bytes).join(',')}]`;

/**
 * Wraps invalid JSON as `{"malformed": text}`, or as `{"malformed_base64": text}` if the bytes are
 * not UTF-8.
 */
export function wrapMalformed(bytes: Uint8Array): Uint8Array {
  const text = decodeIfValidUtf8(bytes);
  const memberName = text === undefined ? 'malformed_base64' : 'malformed';
  return Buffer.from(JSON.stringify({ [memberName]: text ?? asBuffer(bytes).toString('base64') }));
}

function decodeIfValidUtf8(bytes: Uint8Array): string | undefined {
  const text = decodeUtf8Bytes(bytes);
  return !text.includes('\uFFFD') || Buffer.from(text).equals(bytes) ? text : undefined;
}

const isArrayPunctuation = (bytes: Uint8Array): boolean =>
  !/[^[\], \t\r\n]/.test(decodeUtf8Bytes(bytes));
