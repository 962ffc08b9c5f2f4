import type { Position, SourceFile } from './tree.ts';

/*
 * Parses `.env` files and `env_file`s by Compose's rules. These differ from the dotenv package and
 * from the server's own `.env`: values refer to variables, and only ` #` starts a comment.
 */

export type Assignment = {
  readonly name: string;
  /** Text to interpolate, with literal dollar signs doubled. Undefined for a name without `=`. */
  readonly template: string | undefined;
  readonly position: Position;
};
type ErrorHandler = (position: Position, message: string) => void;

const namePattern = /(?:export[ \t]+)?([\p{L}\p{N}_.[\]-]+)[^\S\n]*(?:([=:])[^\S\n]*|$)/muy;
const quotedPattern = /"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'/sy;
const escapedCharacters: Readonly<Record<string, string>> = {
  a: '\x07',
  b: '\b',
  f: '\f',
  n: '\n',
  r: '\r',
  t: '\t',
  v: '\v',
  $: '$$',
  '"': '"',
  '\\': '\\',
};
// Messages do not quote the line, because it may contain a secret.
const lineError = 'expected NAME=value; correct the line or comment it out with #';
const quoteError = 'the value has no closing quote';

export function parseDotenv(source: SourceFile, onError: ErrorHandler): readonly Assignment[] {
  const { text } = source;
  const assignments: Assignment[] = [];
  let offset = 0;
  const take = (pattern: RegExp): RegExpExecArray | null => {
    pattern.lastIndex = offset;
    const match = pattern.exec(text);
    offset += match?.[0].length ?? 0;
    return match;
  };
  const takeLine = (): string => take(/[^\n]*/y)?.[0] ?? '';
  const takeTemplate = (position: Position): string => {
    const quotedValue = take(quotedPattern)?.[0];
    if (quotedValue !== undefined) return unquote(quotedValue);
    const line = takeLine();
    if (/^["']/.test(line)) onError(position, quoteError);
    return (line.split(' #', 1)[0] ?? '').trimEnd();
  };
  for (take(/\s*/y); offset < text.length; take(/\s*/y)) {
    const position = { source, offset };
    const [, name, separator] = take(namePattern) ?? [];
    if (name !== undefined) {
      const template = separator === undefined ? undefined : takeTemplate(position);
      assignments.push({ name, template, position });
    } else if (!takeLine().startsWith('#')) onError(position, lineError);
  }
  return assignments;
}

function unquote(quotedValue: string): string {
  const value = quotedValue.slice(1, -1);
  if (quotedValue.startsWith("'"))
    return escapeDollars(value.replaceAll(/\\./gs, pair => (pair === "\\'" ? "'" : pair)));
  return value.replaceAll(/\\(?:0([0-3][0-7]{2})|(.))/gs, (match, octal?: string, letter = '') =>
    octal === undefined
      ? (escapedCharacters[letter] ?? match)
      : String.fromCharCode(Number.parseInt(octal, 8)),
  );
}

const escapeDollars = (text: string): string => text.split('$').join('$$');

/** Parses an `env_file` with `format: raw`, in which quotes and dollar signs are ordinary text. */
export function parseRawEnvFile(source: SourceFile, onError: ErrorHandler): readonly Assignment[] {
  return [...source.text.matchAll(/^[^\S\n]*([^\s#][^=\n]*)(?:=(.*))?/gm)].flatMap(match => {
    const [, name = '', value] = match;
    const position = { source, offset: match.index };
    if (!/^=|\s/.test(name)) return { name, template: value && escapeDollars(value), position };
    onError(position, lineError);
    return [];
  });
}
