import { readFileSync } from 'node:fs';
import { join } from 'node:path';

/** A section of a report, independent of the output format. */
export type Block =
  | { readonly type: 'heading'; readonly level: 1 | 2; readonly text: string }
  | { readonly type: 'text'; readonly text: string }
  | { readonly type: 'commands'; readonly title: string; readonly lines: readonly string[] }
  /** The first `names` columns are labels. The rest are numbers and are right-aligned. */
  | {
      readonly type: 'table';
      readonly names: number;
      readonly rows: readonly (readonly string[])[];
    }
  | { readonly type: 'picture'; readonly title: string; readonly file: string };

export const renderMarkdown = (blocks: readonly Block[]): string =>
  `${blocks.map(blockToMarkdown).join('\n\n')}\n`;

function blockToMarkdown(block: Block): string {
  switch (block.type) {
    case 'heading':
      return `${'#'.repeat(block.level)} ${block.text}`;
    case 'text':
      return block.text;
    case 'commands': {
      const code = `\`\`\`sh\n${block.lines.join('\n')}\n\`\`\``;
      return `<details><summary>${block.title}</summary>\n\n${code}\n\n</details>`;
    }
    case 'table': {
      const [head = '', ...rows] = block.rows.map(row => `| ${row.join(' | ')} |`);
      const numberColumns = (block.rows[0]?.length ?? 0) - block.names;
      const rule = `|${'---|'.repeat(block.names)}${'--:|'.repeat(numberColumns)}`;
      return [head, rule, ...rows].join('\n');
    }
    case 'picture':
      return `![${block.title}](${block.file})`;
  }
}

const style = `
body { font: 15px/1.5 system-ui, sans-serif; max-width: 1100px; margin: 2em auto; padding: 0 1em }
table { border-collapse: collapse; margin: 1em 0; font-size: 13px; display: block; overflow: auto }
td, th { border-bottom: 1px solid #ddd; padding: 4px 10px; white-space: nowrap; text-align: left }
.figure { text-align: right }
img { max-width: 100%; margin: 1em 0 }
pre { overflow: auto; background: #f6f6f6; padding: 1em; font-size: 12px }`;

/** Renders a self-contained HTML page with the plots embedded. */
export const renderHtml = (
  title: string,
  blocks: readonly Block[],
  folder: string,
): string => `<!doctype html>
<html lang="en"><meta charset="utf-8"><title>${escapeHtml(title)}</title>
<style>${style}
</style>
${blocks.map(block => blockToHtml(block, folder)).join('\n')}
</html>
`;

function blockToHtml(block: Block, folder: string): string {
  switch (block.type) {
    case 'heading':
      return `<h${block.level}>${escapeHtml(block.text)}</h${block.level}>`;
    case 'text':
      return `<p>${escapeHtml(block.text)}</p>`;
    case 'commands': {
      const code = `<pre>${escapeHtml(block.lines.join('\n'))}</pre>`;
      return `<details><summary>${escapeHtml(block.title)}</summary>${code}</details>`;
    }
    case 'table': {
      const [head = [], ...rows] = block.rows;
      const renderRow = (cells: readonly string[], tag: string): string =>
        `<tr>${cells.map((cell, column) => `<${tag}${column < block.names ? '' : ' class=figure'}>${escapeHtml(cell)}</${tag}>`).join('')}</tr>`;
      return `<table>${renderRow(head, 'th')}${rows.map(cells => renderRow(cells, 'td')).join('\n')}</table>`;
    }
    case 'picture': {
      const bytes = readFileSync(join(folder, block.file)).toString('base64');
      return `<img alt="${escapeHtml(block.title)}" src="data:image/svg+xml;base64,${bytes}">`;
    }
  }
}

const entities: Readonly<Record<string, string>> = { '&': '&amp;', '<': '&lt;', '"': '&quot;' };
const escapeHtml = (text: string): string =>
  text.replaceAll(/[&<"]/g, character => entities[character] ?? '');
