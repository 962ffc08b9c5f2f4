import { stripVTControlCharacters, styleText } from 'node:util';
import { escapeControls } from '../../common/events/control-characters.ts';

/** Text that may come from users, and the style that a terminal gives it after it is escaped. */
export type Cell =
  string | { readonly text: string; readonly style: Parameters<typeof styleText>[0] };

const render = (cell: Cell): string =>
  typeof cell === 'string'
    ? escapeControls(cell)
    : styleText(cell.style, escapeControls(cell.text));
const measure = (text: string): number => stripVTControlCharacters(text).length;

/** Prints rows as aligned columns, with control characters escaped. */
export function printTable(rows: readonly (readonly Cell[])[]): void {
  const rendered = rows.map(row => row.map(render));
  const getWidth = (column: number): number =>
    Math.max(...rendered.map(row => measure(row[column] ?? '')));
  for (const row of rendered) {
    const cells = row.map((text, column) => text + ' '.repeat(getWidth(column) - measure(text)));
    process.stdout.write(`${cells.join('  ').trimEnd()}\n`);
  }
}
