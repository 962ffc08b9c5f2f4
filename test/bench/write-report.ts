import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { drawCharts } from '../../src/cli/tools/evaluation/plots.ts';
import { describeMachine } from './machine.ts';
import { formatMedian, median } from './measure.ts';
import { type MetricName, metricFormats, metricValues, type Result } from './metrics.ts';
import { type Block, renderHtml, renderMarkdown } from './render.ts';
import { buildChart, computeRatios, listRows } from './report-plots.ts';
import { type Suite, suites } from './suites.ts';

/** Display labels that differ from their keys in `results.json`. */
const machineLabels: Readonly<Record<string, string>> = { 'Beside it': 'Baseline' };

const scaledDownNotice =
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
    ...(scale < 1 ? [{ type: 'text', text: scaledDownNotice } as const] : []),
    { type: 'commands', title: 'How to reproduce', lines: [command] },
    {
      type: 'table',
      names: 2,
      rows: [['', ''], ...machine.map(([key, text]) => [machineLabels[key] ?? key, text])],
    },
  ];
  for (const [name, suite] of Object.entries(suites) as [string, Suite][]) {
    const suiteResults = results.filter(result => result.suite === name);
    if (suiteResults.length > 0)
      blocks.push(...(await buildSuiteSection(name, suite, suiteResults, folder)));
  }
  writeFileSync(join(folder, 'report.md'), renderMarkdown(blocks));
  writeFileSync(join(folder, 'report.html'), renderHtml(title, blocks, folder));
  const report = { command, machine: Object.fromEntries(machine), results };
  writeFileSync(join(folder, 'results.json'), `${JSON.stringify(report, null, 1)}\n`);
  writeFileSync(join(folder, 'results.csv'), toCsv(results));
}

async function buildSuiteSection(
  name: string,
  suite: Suite,
  results: readonly Result[],
  folder: string,
): Promise<readonly Block[]> {
  const blocks: Block[] = [
    { type: 'heading', level: 2, text: suite.title },
    { type: 'text', text: suite.about },
  ];
  const hasBaseline = new Set(results.map(({ side }) => side)).size > 1;
  const plots = suite.plots.filter(({ type }) => type !== 'ratios' || hasBaseline);
  for (const [index, plot] of plots.entries()) {
    const file = `${name}-${index + 1}.svg`;
    const { option, heightPx } = buildChart(plot, results);
    await drawCharts(folder, { [file]: option }, heightPx);
    blocks.push({ type: 'picture', title: plot.title, file });
  }
  if (hasBaseline)
    blocks.push({ type: 'table', names: 1, rows: ratioTable(results, suite.ratios) });
  for (const table of suite.tables) {
    blocks.push({ type: 'table', names: 2, rows: buildTable(table, results) });
  }
  for (const { row, side, problem } of results) {
    if (problem !== undefined) blocks.push({ type: 'text', text: `${row}, ${side}: ${problem}` });
  }
  const lines = results.map(({ row, side, command }) => `# ${row}, ${side}\n${command}`);
  blocks.push({ type: 'commands', title: 'Load generator commands', lines });
  return blocks;
}

function ratioTable(
  results: readonly Result[],
  comparedMetrics: readonly MetricName[] = ['rate', 'p50', 'p99', 'cpu'],
): readonly (readonly string[])[] {
  const baseline = results.map(({ side }) => side).find(side => side !== results[0]?.side);
  return [
    [
      `ratio to ${baseline}`,
      ...comparedMetrics.map(name =>
        metricFormats[name].title.replace(/, ([mµ]?s|MiB|% of a core)$/, ''),
      ),
    ],
    ...listRows(results).map(row => [
      row,
      ...comparedMetrics.map(name => {
        const ratios = computeRatios(results, row, name);
        return ratios.length === 0 ? '–' : formatMedian(ratios);
      }),
    ]),
  ];
}

/** Builds a results table, omitting columns that have no data. */
function buildTable(
  names: readonly MetricName[],
  results: readonly Result[],
): readonly (readonly string[])[] {
  const columns = names.filter(name =>
    results.some(result => metricValues(result, name).length > 0),
  );
  return [
    ['', '', ...columns.map(name => metricFormats[name].title)],
    ...results.map(result => [
      result.row,
      result.side,
      ...columns.map(name => formatCell(result, name)),
    ]),
  ];
}

function formatCell(result: Result, name: MetricName): string {
  const values = metricValues(result, name);
  if (values.length === 0) return '–';
  const { digits } = metricFormats[name];
  const format = (value: number): string =>
    value.toLocaleString('en', { minimumFractionDigits: digits, maximumFractionDigits: digits });
  const [middle, min, max] = [median(values), Math.min(...values), Math.max(...values)].map(format);
  return min === max ? `${middle}` : `${middle} (${min} to ${max})`;
}

const toCsv = (results: readonly Result[]): string =>
  [
    'suite,row,side,figure,median,least,most,runs',
    ...results.flatMap(result =>
      (Object.keys(metricFormats) as MetricName[]).flatMap(name => {
        const values = metricValues(result, name);
        if (values.length === 0) return [];
        const numbers = [median(values), Math.min(...values), Math.max(...values), values.length];
        return [
          [
            result.suite,
            `"${result.row}"`,
            result.side,
            `"${metricFormats[name].title}"`,
            ...numbers,
          ].join(),
        ];
      }),
    ),
    '',
  ].join('\n');
