import { StartupError } from '../errors/startup-error.ts';
import { getBOMEncoding } from './byte-order-mark.ts';

/*
 * Decodes the text that users supply. It is UTF-8 unless a byte order mark says UTF-16, which
 * Windows PowerShell writes when output is redirected with `>`. No other encoding is guessed.
 */

export type DecodedText = {
  /** The text without its byte order mark. U+FFFD replaces invalid bytes. */
  readonly text: string;
  /** The first sign of another encoding. `problem` follows the name of the input in a message. */
  readonly flaw?: { readonly offset: number; readonly problem: string };
};

/** Decodes text. A caller may ignore the flaw only if its format ignores or rejects U+FFFD. */
export function decodeText(bytes: Uint8Array): DecodedText {
  const encoding = getBOMEncoding(bytes) ?? 'utf-8';
  try {
    const text = new TextDecoder(encoding, { fatal: true }).decode(bytes);
    const offset = text.indexOf('\0');
    const problem = 'is binary, UTF-32, or UTF-16 without a byte order mark; save it as UTF-8';
    return offset < 0 ? { text } : { text, flaw: { offset, problem } };
  } catch {
    const text = new TextDecoder(encoding).decode(bytes);
    const problem = `is not valid ${encoding.toUpperCase()}; save it as UTF-8`;
    return { text, flaw: { offset: text.indexOf('\uFFFD'), problem } };
  }
}

/** Decodes text. Throws a StartupError that names the input and the line if it has a flaw. */
export function requireText(bytes: Uint8Array, name: string): string {
  const { text, flaw } = decodeText(bytes);
  if (flaw === undefined) return text;
  const line = toLineFeeds(text.slice(0, flaw.offset)).split('\n').length;
  throw new StartupError(`line ${line} of ${name} ${flaw.problem}`);
}

/** Converts the line breaks CRLF and CR to LF. */
export const toLineFeeds = (text: string): string => text.replaceAll(/\r\n?/g, '\n');

const utf8MarkBytes = 3;

/** For a parser that reads bytes. */
export const stripUtf8Mark = (bytes: Buffer): Buffer =>
  getBOMEncoding(bytes) === 'utf-8' ? bytes.subarray(utf8MarkBytes) : bytes;

/**
 * Converts a stream of text to UTF-8 without a byte order mark. UTF-8 passes unchecked, so that the
 * caller can locate an invalid byte. Throws a StartupError that names the input at invalid UTF-16.
 */
export async function* streamAsUtf8(
  input: AsyncIterable<Buffer>,
  name: string,
): AsyncGenerator<Buffer> {
  let head = Buffer.of();
  let convert: Converter | undefined;
  for await (const chunk of input) {
    if (convert !== undefined) {
      yield convert(chunk);
      continue;
    }
    head = Buffer.concat([head, chunk]);
    if (head.length < utf8MarkBytes) continue;
    convert = createConverter(getBOMEncoding(head) ?? 'utf-8', name);
    yield convert(stripUtf8Mark(head));
  }
  yield convert === undefined ? Buffer.from(requireText(head, name)) : convert(undefined);
}

/** Converts a chunk. Undefined marks the end of the input. */
type Converter = (chunk: Buffer | undefined) => Buffer;

function createConverter(encoding: string, name: string): Converter {
  if (encoding === 'utf-8') return chunk => chunk ?? Buffer.of();
  const decoder = new TextDecoder(encoding, { fatal: true });
  return chunk => {
    try {
      return Buffer.from(decoder.decode(chunk, { stream: chunk !== undefined }));
    } catch {
      throw new StartupError(`${name} is not valid ${encoding.toUpperCase()}; save it as UTF-8`);
    }
  };
}
