import { readFileSync, statSync } from 'node:fs';
import { StartupError } from '../common/errors/startup-error.ts';
import { mebibyte } from '../common/types.ts';
import { placeAt } from './json-document.ts';

/*
 * Reads `.env` files. Both `util.parseEnv` and the dotenv package skip what they cannot parse, and
 * `parseEnv` of Node.js 20 also drops the assignment after an indented comment or a line of spaces.
 */

const fileMaxBytes = mebibyte;

const blank = String.raw`[^\S\n]*`;
/** The second form is for a Windows path that ends in a backslash. */
const doubleQuoted = String.raw`"(?:\\[^]|[^"\\])*"|"[^"]*"`;
const anyQuoted = `${doubleQuoted}|'[^']*'|\`[^\`]*\``;
const unquoted = '[^\\s#"\'`](?:[^\\n#]*[^\\s#])?';
const value = `(?:(?<quoted>${anyQuoted})|(?<plain>${unquoted}))${blank}`;
const variable = String.raw`(?:export[ \t]+)?(?<name>[\w.-]+)`;
const assignment = `${variable}${blank}(?<rest>=${blank}(?:${value})?)?`;
/** `\s` includes the byte order mark. */
const statement = new RegExp(String.raw`${blank}(?:${assignment})?(?:#[^\n]*)?\n`, 'gy');

/**
 * The variables in `file`; none if it does not exist. The last assignment of a name wins. A name
 * without `=` has no value, as in Compose. Throws a StartupError for a line that cannot be parsed.
 */
export function readEnvFile(file: string): ReadonlyMap<string, string> {
  const text = `${readText(file).replaceAll(/\r\n?/g, '\n')}\n`;
  const variables = new Map<string, string>();
  let offset = 0;
  for (const match of text.matchAll(statement)) {
    const { name, rest, quoted, plain = '' } = match.groups ?? {};
    if (name !== undefined && rest !== undefined)
      variables.set(name, quoted?.slice(1, -1) ?? plain);
    offset += match[0].length;
  }
  if (offset === text.length) return variables;
  // The line is not quoted in the message because it may contain a secret.
  throw new StartupError(
    `${file}: line ${placeAt(text, offset).line}: expected NAME=value with balanced quotes; ` +
      'correct the line or comment it out with #',
  );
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
