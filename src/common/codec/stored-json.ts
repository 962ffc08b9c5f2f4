import { asBuffer, type ByteString, decodeUtf8, decodeUtf8Bytes, toBuffer } from './byte-string.ts';
import { scanJson } from './scan-json.ts';
import { splitJsonArray } from './split-json-array.ts';

/*
 * Releases up to 0.3.0 stored JSON from SDK callers without validating it. Stored entries never
 * change, so readers wrap malformed bytes in a JSON object.
 */

/** A stored job payload, result or progress as valid JSON. */
export function readStoredJson(stored: ByteString): string {
  const bytes = toBuffer(stored);
  return scanJson(bytes).isValid ? decodeUtf8(stored) : decodeUtf8Bytes(wrapMalformed(bytes));
}

/**
 * The elements of a stored journal batch, each as valid JSON. `splitJsonArray` decides how many
 * there are, because sequence numbers were assigned by its count.
 */
export function readStoredBatch(data: Uint8Array): Uint8Array[] {
  const elements = splitJsonArray(data);
  const scan = scanJson(data);
  if (scan.isValid && scan.isArray) return elements;
  const offsets = elements.map(({ byteOffset }) => byteOffset - data.byteOffset);
  return elements.map((element, index) => {
    // The spans cover the whole batch, so bytes outside the elements are returned too.
    const offset = offsets[index] ?? 0;
    const start = index === 0 ? 0 : offset;
    const end = offsets[index + 1] ?? data.length;
    const around = [data.subarray(start, offset), data.subarray(offset + element.length, end)];
    const isIntact = scanJson(element).isValid && around.every(isArrayPunctuation);
    return isIntact ? element : wrapMalformed(data.subarray(start, end));
  });
}

/** A stored batch as text: verbatim, unless decoding it as UTF-8 would lose bytes. */
export const storedBatchText = (data: Uint8Array): string =>
  decodeExactly(data) ?? joinJsonArray(readStoredBatch(data));

export const joinJsonArray = (elements: readonly Uint8Array[]): string =>
  `[${elements.map(decodeUtf8Bytes).join(',')}]`;

/** `{"malformed": text}`, or `{"malformed_base64": text}` if the bytes are not UTF-8. */
export function wrapMalformed(bytes: Uint8Array): Uint8Array {
  const text = decodeExactly(bytes);
  const member = text === undefined ? 'malformed_base64' : 'malformed';
  return Buffer.from(JSON.stringify({ [member]: text ?? asBuffer(bytes).toString('base64') }));
}

function decodeExactly(bytes: Uint8Array): string | undefined {
  const text = decodeUtf8Bytes(bytes);
  return !text.includes('\uFFFD') || Buffer.from(text).equals(bytes) ? text : undefined;
}

const isArrayPunctuation = (bytes: Uint8Array): boolean =>
  !/[^[\], \t\r\n]/.test(decodeUtf8Bytes(bytes));
