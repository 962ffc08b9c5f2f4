import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { drawCharts } from '../../src/cli/tools/evaluation/plots.ts';
import { type FigureName, figures, type Result, valuesOf } from './figures.ts';
import { describeMachine } from './machine.ts';
import { median, told } from './measured.ts';
import { type Block, inHtml, inMarkdown } from './pages.ts';
import { chartOf, ratiosOf, rowsOf } from './report-plots.ts';
import { type Suite, suites } from './suites.ts';

/** Display labels that differ from their keys in `results.json`. */
const machineLabels: Readonly<Record<string, string>> = { 'Beside it': 'Baseline' };

const hasty =
  'This run was scaled down as a smoke test. Its results do not indicate real performance.';

/**
 * Writes `report.md` with its plots, a self-contained `report.html`, and the results as JSON and
 * CSV.
 */
export async function writeReport(
  folder: string,
  results: readonly Result[],
  { command, scale }: { readonly command: string; readonly scale: number },
): Promise<void> {
  mkdirSync(folder, { recursive: true });
  const machine = describeMachine();
  const title = 'gossip-raft benchmark report';
  const blocks: Block[] = [
    { type: 'heading', level: 1, text: title },
    {
      ...{ type: 'text' },
      text: 'All servers run on one machine, and every acknowledged write is on the disks of a majority. Values are medians, with the range over all runs in parentheses. Each run is a two-second burst unless stated otherwise. CPU, fsync, message and byte counts are per request.',
    },
    ...(scale < 1 ? [{ type: 'text', text: hasty } as const] : []),
    { type: 'commands', title: 'How to reproduce', lines: [command] },
    {
      type: 'table',
      names: 2,
      rows: [['', ''], ...machine.map(([what, text]) => [machineLabels[what] ?? what, text])],
    },
  ];
  for (const [name, suite] of Object.entries(suites) as [string, Suite][]) {
    const own = results.filter(result => result.suite === name);
    if (own.length > 0) blocks.push(...(await blocksOf(name, suite, own, folder)));
  }
  writeFileSync(join(folder, 'report.md'), inMarkdown(blocks));
  writeFileSync(join(folder, 'report.html'), inHtml(title, blocks, folder));
  const all = { command, machine: Object.fromEntries(machine), results };
  writeFileSync(join(folder, 'results.json'), `${JSON.stringify(all, null, 1)}\n`);
  writeFileSync(join(folder, 'results.csv'), csvOf(results));
}

async function blocksOf(
  name: string,
  suite: Suite,
  results: readonly Result[],
  folder: string,
): Promise<readonly Block[]> {
  const blocks: Block[] = [
    { type: 'heading', level: 2, text: suite.title },
    { type: 'text', text: suite.about },
  ];
  const hasPeer = new Set(results.map(({ side }) => side)).size > 1;
  const plots = suite.plots.filter(({ type }) => type !== 'ratios' || hasPeer);
  for (const [place, plot] of plots.entries()) {
    const file = `${name}-${place + 1}.svg`;
    const { option, heightPx } = chartOf(plot, results);
    await drawCharts(folder, { [file]: option }, heightPx);
    blocks.push({ type: 'picture', title: plot.title, file });
  }
  if (hasPeer) blocks.push({ type: 'table', names: 1, rows: ratioTable(results) });
  for (const table of suite.tables) {
    blocks.push({ type: 'table', names: 2, rows: tableOf(table, results) });
  }
  for (const { row, side, problem } of results) {
    if (problem !== undefined) blocks.push({ type: 'text', text: `${row}, ${side}: ${problem}` });
  }
  const lines = results.map(({ row, side, command }) => `# ${row}, ${side}\n${command}`);
  blocks.push({ type: 'commands', title: 'Load generator commands', lines });
  return blocks;
}

function ratioTable(results: readonly Result[]): readonly (readonly string[])[] {
  const other = results.map(({ side }) => side).find(side => side !== results[0]?.side);
  const compared = ['rate', 'p50', 'p99', 'cpu'] as const;
  return [
    [`ratio to ${other}`, ...compared.map(name => figures[name].title.replace(/, [mµ]s$/, ''))],
    ...rowsOf(results).map(row => [
      row,
      ...compared.map(name => {
        const ratios = ratiosOf(results, row, name);
        return ratios.length === 0 ? '–' : told(ratios);
      }),
    ]),
  ];
}

/** Builds a results table, omitting columns that have no data. */
function tableOf(
  names: readonly FigureName[],
  results: readonly Result[],
): readonly (readonly string[])[] {
  const shown = names.filter(name => results.some(one => valuesOf(one, name).length > 0));
  return [
    ['', '', ...shown.map(name => figures[name].title)],
    ...results.map(one => [one.row, one.side, ...shown.map(name => cellOf(one, name))]),
  ];
}

function cellOf(result: Result, name: FigureName): string {
  const values = valuesOf(result, name);
  if (values.length === 0) return '–';
  const { digits } = figures[name];
  const show = (value: number): string =>
    value.toLocaleString('en', { minimumFractionDigits: digits, maximumFractionDigits: digits });
  const [middle, least, most] = [median(values), Math.min(...values), Math.max(...values)].map(
    show,
  );
  return least === most ? `${middle}` : `${middle} (${least} to ${most})`;
}

const csvOf = (results: readonly Result[]): string =>
  [
    'suite,row,side,figure,median,least,most,runs',
    ...results.flatMap(result =>
      (Object.keys(figures) as FigureName[]).flatMap(name => {
        const values = valuesOf(result, name);
        if (values.length === 0) return [];
        const numbers = [median(values), Math.min(...values), Math.max(...values), values.length];
        return [
          [
            result.suite,
            `"${result.row}"`,
            result.side,
            `"${figures[name].title}"`,
            ...numbers,
          ].join(),
        ];
      }),
    ),
    '',
  ].join('\n');
