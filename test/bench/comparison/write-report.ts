import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { drawCharts } from '../../../src/cli/tools/evaluation/plots.ts';
import { formatMedian, median } from '../measure.ts';
import { type MetricName, metricFormats, metricValues, type Series } from '../metrics.ts';
import { commit } from '../record-run.ts';
import { type Block, renderHtml, renderMarkdown } from '../render.ts';
import { type Report, type RowResult, renderReport } from './report.ts';
import { buildChart, computeRatios, listRows } from './report-plots.ts';
import type { Section } from './row.ts';

/** Writes `report.md` with its plots, a self-contained `report.html`, and the samples as JSON and CSV. */
export async function writeReport(
  folder: string,
  report: Report,
  render = renderReport,
): Promise<void> {
  const { name, command, results } = report;
  mkdirSync(folder, { recursive: true });
  const blocks = render(report);
  const sections = [...new Set(results.flatMap(({ section }) => section ?? []))];
  for (const [index, section] of sections.entries()) {
    const series = results.filter(result => result.section === section).flatMap(listSeries);
    if (series.length > 0)
      blocks.push(...(await buildSection(`plot-${index + 1}`, section, series, folder)));
  }
  writeFileSync(join(folder, 'report.md'), renderMarkdown(blocks));
  writeFileSync(join(folder, 'report.html'), renderHtml(`Benchmark: ${name}`, blocks, folder));
  const rows = results.map(result => ({ ...result, section: result.section?.title }));
  writeFileSync(
    join(folder, 'results.json'),
    `${JSON.stringify({ command, commit, results: rows })}\n`,
  );
  writeFileSync(join(folder, 'results.csv'), toCsv(results));
}

const listSeries = ({ name: row, sides }: RowResult): Series[] =>
  sides.map(({ name: side, runs }) => ({
    row,
    side,
    turns: runs.flat().map(({ details = {} }) => details),
  }));

async function buildSection(
  name: string,
  section: Section,
  results: readonly Series[],
  folder: string,
): Promise<readonly Block[]> {
  const blocks: Block[] = [
    { type: 'heading', level: 2, text: section.title },
    { type: 'text', text: section.about },
  ];
  const hasBaseline = new Set(results.map(({ side }) => side)).size > 1;
  const plots = section.plots.filter(({ type }) => type !== 'ratios' || hasBaseline);
  for (const [index, plot] of plots.entries()) {
    const file = `${name}-${index + 1}.svg`;
    const { option, heightPx } = buildChart(plot, results);
    await drawCharts(folder, { [file]: option }, heightPx);
    blocks.push({ type: 'picture', title: plot.title, file });
  }
  if (hasBaseline)
    blocks.push({ type: 'table', names: 1, rows: ratioTable(results, section.ratios) });
  for (const table of section.tables) {
    blocks.push({ type: 'table', names: 2, rows: buildTable(table, results) });
  }
  return blocks;
}

function ratioTable(
  results: readonly Series[],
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
  results: readonly Series[],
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

function formatCell(result: Series, name: MetricName): string {
  const values = metricValues(result, name);
  if (values.length === 0) return '–';
  const { digits } = metricFormats[name];
  const format = (value: number): string =>
    value.toLocaleString('en', { minimumFractionDigits: digits, maximumFractionDigits: digits });
  const [middle, min, max] = [median(values), Math.min(...values), Math.max(...values)].map(format);
  return min === max ? `${middle}` : `${middle} (${min} to ${max})`;
}

function toCsv(results: readonly RowResult[]): string {
  const lines = results.flatMap(({ name: row, unit, section, sides }) =>
    sides.flatMap(({ name: side, runs }) =>
      runs.flatMap((samples, run) =>
        samples
          .flatMap(({ value, cpuUs, details }) =>
            Object.entries({ [unit]: value, cpuUs, ...details }),
          )
          .filter(([, value]) => Number.isFinite(value))
          .map(
            ([figure, value]) =>
              `"${section?.title ?? ''}","${row}","${side}",${run + 1},"${figure}",${value}\n`,
          ),
      ),
    ),
  );
  return `section,row,side,run,figure,value\n${lines.join('')}`;
}
