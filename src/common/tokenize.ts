import { escapeControls, hasControlCharacters } from './events/control-characters.ts';

/** A line has unbalanced or misplaced quotes. */
export class TokenizeError extends Error {
  override readonly name = 'TokenizeError';
}

const tokenPattern = /\s*(?:"((?:[^"\\]|\\.)*)"|'([^']*)'|((?:[^\s"'\\]|\\.)+))(?=\s|$)/gsy;
const escapedCharacters: Readonly<Record<string, string>> = { n: '\n', r: '\r', t: '\t' };

/**
 * Splits a line into whitespace-separated tokens, which may be quoted. Except in single quotes, a
 * backslash escapes the next character, and `\n`, `\r`, `\t` and `\uXXXX` work as in JSON.
 */
export function tokenize(line: string): string[] {
  const text = line.trim();
  const tokens: string[] = [];
  let parsedLength = 0;
  for (const match of text.matchAll(tokenPattern)) {
    const [matchedText, doubleQuotedText, singleQuotedText, unquotedText] = match;
    tokens.push(singleQuotedText ?? unescapeToken(doubleQuotedText ?? unquotedText ?? ''));
    parsedLength = match.index + matchedText.length;
  }
  if (parsedLength < text.length) {
    throw new TokenizeError('a quote is not closed, or is in the middle of an argument');
  }
  return tokens;
}

const unescapeToken = (text: string): string =>
  text.replaceAll(/\\(u[\da-fA-F]{4}|.)/gs, (_, name: string) =>
    name.length === 1
      ? (escapedCharacters[name] ?? name)
      : String.fromCharCode(Number.parseInt(name.slice(1), 16)),
  );

/** Escaping takes dozens of bytes of heap per match, so long tokens are escaped in chunks. */
const escapeChunkLength = 64 * 1024;

/** Quotes and escapes a token if necessary, so that `tokenize` reads it back from a single line. */
export function quoteToken(token: string): string {
  if (/^[^\s"'\\]+$/.test(token) && !hasControlCharacters(token)) return token;
  let text = '"';
  for (let start = 0; start < token.length; start += escapeChunkLength) {
    text += escapeChunk(token.slice(start, start + escapeChunkLength));
  }
  return `${text}"`;
}

function escapeChunk(chunk: string): string {
  // One `replaceAll` per character is four times as fast as a regular expression with a callback.
  let text = chunk.replaceAll('\\', '\\\\').replaceAll('"', '\\"');
  for (const [name, character] of Object.entries(escapedCharacters)) {
    text = text.replaceAll(character, `\\${name}`);
  }
  return escapeControls(text);
}
