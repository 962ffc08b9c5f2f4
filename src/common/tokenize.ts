import { escapeControls, hasControls } from './events/control-characters.ts';

/** A line that cannot be split into words; the message says why. */
export class UnfinishedLine extends Error {
  override readonly name = 'UnfinishedLine';
}

const wordPattern = /\s*(?:"((?:[^"\\]|\\.)*)"|'([^']*)'|((?:[^\s"'\\]|\\.)+))(?=\s|$)/gsy;
const escapes: Readonly<Record<string, string>> = { n: '\n', r: '\r', t: '\t' };

/**
 * The words of a line: separated by blanks, with quotes around those that hold blanks themselves.
 * A backslash takes the next character as it is, and makes line breaks and tabs of n, r and t; not
 * within single quotes. `\u001b` is the character with that code, as in JSON.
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
    throw new UnfinishedLine('a quote is not closed, or stands in the middle of a word');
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

/** The word as `wordsOf` reads it, in one line. */
export function quoted(word: string): string {
  if (/^[^\s"'\\]+$/.test(word) && !hasControls(word)) return word;
  let text = '"';
  for (let start = 0; start < word.length; start += chunkLength) {
    text += escapeChunk(word.slice(start, start + chunkLength));
  }
  return `${text}"`;
}

function escapeChunk(chunk: string): string {
  // One character after the other: four times as fast as a pattern with a function.
  let text = chunk.replaceAll('\\', '\\\\').replaceAll('"', '\\"');
  for (const [name, character] of Object.entries(escapes)) {
    text = text.replaceAll(character, `\\${name}`);
  }
  return escapeControls(text);
}
