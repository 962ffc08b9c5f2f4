import { escapeControls, hasControls } from './events/control-characters.ts';

/** A line has unbalanced or misplaced quotes. */
export class UnfinishedLine extends Error {
  override readonly name = 'TokenizeError';
}

const wordPattern = /\s*(?:"((?:[^"\\]|\\.)*)"|'([^']*)'|((?:[^\s"'\\]|\\.)+))(?=\s|$)/gsy;
const escapes: Readonly<Record<string, string>> = { n: '\n', r: '\r', t: '\t' };

/**
 * Splits a line into whitespace-separated tokens, which may be quoted. Except in single quotes, a
 * backslash escapes the next character, and `\n`, `\r`, `\t` and `\uXXXX` work as in JSON.
 */
export function wordsOf(line: string): string[] {
  const text = line.trim();
  const words: string[] = [];
  let end = 0;
  for (const match of text.matchAll(wordPattern)) {
    const [whole, double, single, plain] = match;
    words.push(single ?? unescaped(double ?? plain ?? ''));
    end = match.index + whole.length;
  }
  if (end < text.length) {
    throw new UnfinishedLine('a quote is not closed, or is in the middle of an argument');
  }
  return words;
}

const unescaped = (text: string): string =>
  text.replaceAll(/\\(u[\da-fA-F]{4}|.)/gs, (_, name: string) =>
    name.length === 1
      ? (escapes[name] ?? name)
      : String.fromCharCode(Number.parseInt(name.slice(1), 16)),
  );

/** Escaping takes dozens of bytes of heap per match, so long words are escaped in chunks. */
const chunkLength = 64 * 1024;

/** Quotes and escapes a token if necessary, so that `tokenize` reads it back from a single line. */
export function quoted(word: string): string {
  if (/^[^\s"'\\]+$/.test(word) && !hasControls(word)) return word;
  let text = '"';
  for (let start = 0; start < word.length; start += chunkLength) {
    text += escapeChunk(word.slice(start, start + chunkLength));
  }
  return `${text}"`;
}

function escapeChunk(chunk: string): string {
  // One `replaceAll` per character is four times as fast as a regular expression with a callback.
  let text = chunk.replaceAll('\\', '\\\\').replaceAll('"', '\\"');
  for (const [name, character] of Object.entries(escapes)) {
    text = text.replaceAll(character, `\\${name}`);
  }
  return escapeControls(text);
}
