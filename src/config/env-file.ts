import { readFileSync, statSync } from 'node:fs';
import { StartupError } from '../common/errors/startup-error.ts';
import { decodeText, toLineFeeds } from '../common/platform/decode-text.ts';
import { mebibyte } from '../common/types.ts';
import { positionAt } from './json-document.ts';

/* Reads `.env` files. Both `util.parseEnv` and the dotenv package skip what they cannot parse. */

const fileMaxBytes = mebibyte;

const inlineSpacePattern = String.raw`[^\S\n]*`;
/**
 * Matches a double-quoted value. The second alternative ignores escapes, for a Windows path that
 * ends in a backslash.
 */
const doubleQuotedPattern = String.raw`"(?:\\[^]|[^"\\])*"|"[^"]*"`;
const quotedPattern = `${doubleQuotedPattern}|'[^']*'|\`[^\`]*\``;
const unquotedPattern = '[^\\s#"\'`](?:[^\\n#]*[^\\s#])?';
const valuePattern = `(?:(?<quoted>${quotedPattern})|(?<plain>${unquotedPattern}))${inlineSpacePattern}`;
const variablePattern = String.raw`(?:export[ \t]+)?(?<name>[\w.-]+)`;
const assignmentPattern = `${variablePattern}${inlineSpacePattern}(?<rest>=${inlineSpacePattern}(?:${valuePattern})?)?`;
/** Matches a line with an optional assignment and an optional comment. */
const validLinePattern = String.raw`${inlineSpacePattern}(?:${assignmentPattern})?(?:#[^\n]*)?\n`;
const statementRegex = new RegExp(String.raw`${validLinePattern}|(?<invalid>[^\n]*)\n`, 'gy');
const leadingNameRegex = new RegExp(`^${inlineSpacePattern}${variablePattern}`);

/**
 * The variables in `file`; none if it does not exist. The last assignment of a name wins. A name
 * without `=` has no value, as in Compose. The file belongs to the application, so a line or an
 * encoding that cannot be parsed throws a StartupError only if it affects one of `settings`.
 */
export function readEnvFile(
  file: string,
  settings: readonly string[],
): ReadonlyMap<string, string> {
  return new Map(readAssignments(file, settings).map(({ name, value }) => [name, value]));
}

/** Returns an `.env` file with only the assignments of `settings` in `file`, as they are written. */
export const filterEnvFile = (file: string, settings: readonly string[]): string =>
  readAssignments(file, settings)
    .flatMap(({ name, statement }) => (settings.includes(name) ? statement : []))
    .join('');

type Assignment = { readonly name: string; readonly value: string; readonly statement: string };

function readAssignments(file: string, settings: readonly string[]): Assignment[] {
  const assignments: Assignment[] = [];
  const text = `${toLineFeeds(readText(file, settings))}\n`;
  for (const match of text.matchAll(statementRegex)) {
    const {
      name,
      rest: assignmentPart,
      quoted: quotedValue,
      plain: unquotedValue = '',
      invalid: invalidLine,
    } = match.groups ?? {};
    const value = quotedValue?.slice(1, -1) ?? unquotedValue;
    if (name !== undefined && assignmentPart !== undefined)
      assignments.push({ name, value, statement: match[0] });
    if (invalidLine === undefined) continue;
    if (!settings.includes(leadingNameRegex.exec(invalidLine)?.[1] ?? '')) continue;
    // The line is not quoted in the message because it may contain a secret.
    throw new StartupError(
      `${file}: line ${positionAt(text, match.index).line}: expected NAME=value with balanced ` +
        'quotes; correct the line or comment it out with #',
    );
  }
  return assignments;
}

/** Returns an empty text for an unusable file in which none of `settings` occurs. */
function readText(file: string, settings: readonly string[]): string {
  const bytes = readBytes(file);
  const { text, flaw } = decodeText(bytes);
  // A value with invalid bytes is an error only when it is used, but zero bytes hide every name.
  const encodingProblem = text.includes('\0') ? flaw?.problem : undefined;
  const problem =
    bytes.length > fileMaxBytes
      ? `is larger than ${fileMaxBytes} bytes; shorten it`
      : encodingProblem;
  if (problem === undefined) return text;
  const ascii = text.replaceAll('\0', '');
  if (!settings.some(name => new RegExp(String.raw`\b${name}\b`).test(ascii))) return '';
  throw new StartupError(`${file} ${problem}`);
}

function readBytes(file: string): Buffer {
  try {
    const stat = statSync(file, { throwIfNoEntry: false });
    // Python virtual environments are often directories named `.env`.
    return stat === undefined || stat.isDirectory() ? Buffer.alloc(0) : readFileSync(file);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    throw new StartupError(`${file} cannot be read (${code}); correct it, or remove it`);
  }
}
