import { readFileSync, statSync } from 'node:fs';
import { StartupError } from '../common/errors/startup-error.ts';
import { mebibyte } from '../common/types.ts';
import { positionAt } from './json-document.ts';

/*
 * Reads `.env` files. Both `util.parseEnv` and the dotenv package skip what they cannot parse, and
 * `parseEnv` of Node.js 20 also drops the assignment after an indented comment or a line of spaces.
 */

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
/**
 * Matches a line with an optional assignment and an optional comment. A leading byte order mark
 * counts as whitespace.
 */
const validLinePattern = String.raw`${inlineSpacePattern}(?:${assignmentPattern})?(?:#[^\n]*)?\n`;
const statementRegex = new RegExp(String.raw`${validLinePattern}|(?<invalid>[^\n]*)\n`, 'gy');
const leadingNameRegex = new RegExp(`^${inlineSpacePattern}${variablePattern}`);

/**
 * The variables in `file`; none if it does not exist. The last assignment of a name wins. A name
 * without `=` has no value, as in Compose. Throws a StartupError for a line that cannot be parsed.
 * With `onlyName`, problems that do not affect that variable are ignored.
 */
export function readEnvFile(file: string, onlyName?: string): ReadonlyMap<string, string> {
  const variables = new Map<string, string>();
  if (onlyName !== undefined && !mayContainName(file, onlyName)) return variables;
  const text = `${readText(file).replaceAll(/\r\n?/g, '\n')}\n`;
  for (const match of text.matchAll(statementRegex)) {
    const {
      name,
      rest: assignmentPart,
      quoted: quotedValue,
      plain: unquotedValue = '',
      invalid: invalidLine,
    } = match.groups ?? {};
    if (name !== undefined && assignmentPart !== undefined)
      variables.set(name, quotedValue?.slice(1, -1) ?? unquotedValue);
    if (invalidLine === undefined) continue;
    if (onlyName !== undefined && leadingNameRegex.exec(invalidLine)?.[1] !== onlyName) continue;
    // The line is not quoted in the message because it may contain a secret.
    throw new StartupError(
      `${file}: line ${positionAt(text, match.index).line}: expected NAME=value with balanced ` +
        'quotes; correct the line or comment it out with #',
    );
  }
  return variables;
}

/** Whether `name` occurs in the file, in UTF-8 or UTF-16. Leaves read errors to `readText`. */
function mayContainName(file: string, name: string): boolean {
  try {
    const bytes = readFileSync(file);
    return bytes.includes(name) || bytes.includes(Buffer.from(name, 'utf16le'));
  } catch {
    return true;
  }
}

function readText(file: string): string {
  try {
    const stat = statSync(file, { throwIfNoEntry: false });
    // Python virtual environments are often directories named `.env`.
    if (stat === undefined || stat.isDirectory()) return '';
    if (stat.size > fileMaxBytes) {
      throw new StartupError(`${file} is larger than ${fileMaxBytes} bytes; shorten it`);
    }
    const text = readFileSync(file, 'utf8');
    if (text.includes('\0'))
      throw new StartupError(`${file} is UTF-16 or binary; save it as UTF-8`);
    return text;
  } catch (error) {
    if (error instanceof StartupError) throw error;
    const { code } = error as NodeJS.ErrnoException;
    throw new StartupError(`${file} cannot be read (${code}); correct it, or remove it`);
  }
}
