import { StartupError } from '../../common/errors/startup-error.ts';
import { escapeControls, escapeMultiline } from '../../common/events/control-characters.ts';

/** One line for people and programs. */
export const print = (line: string): void => {
  process.stdout.write(`${escapeMultiline(line)}\n`);
};

/** Prints one row of a listing. Tabs and line breaks within a column are escaped. */
export const printRow = (...columns: readonly string[]): void =>
  print(columns.map(escapeControls).join('\t').trimEnd());

/** What somebody has typed as JSON; one sentence when it is none. */
export function jsonOf(text: string, what: string): unknown {
  try {
    return JSON.parse(text);
  } catch (error) {
    throw new StartupError(`${what} is no JSON (${(error as Error).message})`);
  }
}
