import { StartupError } from '../../common/errors/startup-error.ts';
import { escapeControls, escapeMultiline } from '../../common/events/control-characters.ts';

/** Prints a line to stdout with control characters escaped. */
export const print = (line: string): void => {
  process.stdout.write(`${escapeMultiline(line)}\n`);
};

/** Prints a line to stderr with control characters escaped. */
export const printNotice = (line: string): void => {
  process.stderr.write(`${escapeMultiline(line)}\n`);
};

/** Formats one row of a listing. Tabs and line breaks within a column are escaped. */
export const formatRow = (...columns: readonly string[]): string =>
  columns.map(escapeControls).join('\t').trimEnd();

/**
 * Removes the white space from valid JSON text without parsing its numbers. Any remaining control
 * character is in a string, where its escape is valid.
 */
export function toJsonLine(json: string): string {
  if (!/[ \t\r\n]/.test(json)) return escapeControls(json);
  let isInString = false;
  const compact = json.replace(/\\.|"|[ \t\r\n]+/g, token => {
    if (token === '"') isInString = !isInString;
    return isInString || token === '"' ? token : '';
  });
  return escapeControls(compact);
}

export const printJson = (value: unknown): void => print(JSON.stringify(value));

/** Prints `value` as one line of JSON with `--json`, and otherwise the lines of `text`. */
export function printResult(
  { json }: { readonly json?: boolean },
  value: unknown,
  text: string | readonly string[] = [],
): void {
  if (json === true) printJson(value);
  else for (const line of [text].flat()) print(line);
}

/** Parses a JSON argument. Throws a StartupError that names `label` if it is invalid. */
export function parseJsonArgument(text: string, label: string): unknown {
  try {
    return JSON.parse(text);
  } catch (error) {
    throw new StartupError(`${label} is not valid JSON (${(error as Error).message})`);
  }
}
