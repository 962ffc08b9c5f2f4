import { StartupError } from '../../common/errors/startup-error.ts';
import { escapeControls, escapeMultiline } from '../../common/events/control-characters.ts';

/** Prints a line to stdout with control characters escaped. */
export const print = (line: string): void => {
  process.stdout.write(`${escapeMultiline(line)}\n`);
};

/** Prints one row of a listing. Tabs and line breaks within a column are escaped. */
export const printRow = (...columns: readonly string[]): void =>
  print(columns.map(escapeControls).join('\t').trimEnd());

/** Parses a JSON argument. Throws a StartupError that names `label` if it is invalid. */
export function parseJsonArgument(text: string, label: string): unknown {
  try {
    return JSON.parse(text);
  } catch (error) {
    throw new StartupError(`${label} is not valid JSON (${(error as Error).message})`);
  }
}
