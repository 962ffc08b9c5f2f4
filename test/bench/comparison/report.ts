import { describeMachine } from '../machine.ts';
import { formatMedian, median } from '../measure.ts';
import type { Block } from '../render.ts';
import type { Row, Sample, Section } from './row.ts';

/** The samples of one system, by run. */
export type Side = { readonly name: string; readonly runs: readonly (readonly Sample[])[] };

/** The sides are ours, the baseline and, if it applies, the floor or an earlier build. A failed row has none. */
export type RowResult = Pick<Row<never>, 'name' | 'unit'> & {
  readonly sides: readonly Side[];
  readonly section?: Section | undefined;
  readonly problem?: string;
};

export type Report = {
  readonly name: string;
  readonly command: string;
  readonly runs: number;
  readonly delays: readonly (readonly [name: string, timesMs: readonly number[]])[];
  readonly results: readonly RowResult[];
};
type Figure = (turns: readonly Sample[]) => number;

const getValue: Figure = turns => median(turns.map(({ value }) => value));
/** A mean, because the kernel counts CPU time in steps of 10 ms. */
const getCpuUs: Figure = turns =>
  turns.reduce((sum, { cpuUs = Number.NaN }) => sum + cpuUs, 0) / turns.length;

/** Formats the median and range, with decimals for small values. Empty if unmeasured. */
function format(values: readonly number[]): string {
  const middle = Math.abs(median(values));
  if (Number.isNaN(middle)) return '';
  const digits = middle >= 100 || values.every(Number.isInteger) ? 0 : 2;
  return values.length === 1 ? median(values).toFixed(digits) : formatMedian(values, digits);
}

const formatFigure = (figure: Figure, side?: Side): string => format(side?.runs.map(figure) ?? []);

const formatRatio = (figure: Figure, side?: Side, baseline?: Side): string =>
  format(side?.runs.map((turns, run) => figure(turns) / figure(baseline?.runs[run] ?? [])) ?? []);

/** Formats a row's result as one line of progress. */
export function formatSummary({ unit, sides, problem }: RowResult): string {
  if (problem !== undefined) return `failed: ${problem}`;
  const figures = sides.map(side => `${side.name} ${formatFigure(getValue, side)}`).join(', ');
  const ratio = formatRatio(getValue, sides[0], sides[1]);
  return `${ratio && `ratio ${ratio}; `}${unit}: ${figures}`;
}

export function renderReport({ name, command, runs, delays, results }: Report): Block[] {
  const setting = [
    ...describeMachine().filter(([what]) => what !== 'Disk'),
    ...delays.map(([what, timesMs]) => [what, `${formatMedian(timesMs)} ms`]),
  ];
  const problems = results.filter(({ problem }) => problem !== undefined);
  const details = results.filter(({ section }) => section === undefined).flatMap(listDetails);
  const blocks: Block[] = [
    { type: 'heading', level: 1, text: `Benchmark: ${name}` },
    {
      type: 'text',
      text: `\`${command}\`. Runs per row: ${runs}. A cell has their median and range, or the figure of a single run. A ratio divides by the baseline's figure in the same run, so it is better below 1 for times and above 1 for rates.`,
    },
    { type: 'table', names: 2, rows: [['Setting', 'Value'], ...setting] },
    { type: 'heading', level: 2, text: 'Results' },
    buildTable(results, getValue, ({ name: row, unit }) => `${row}, ${unit}`),
    ...problems.map(
      ({ name: row, problem }): Block => ({ type: 'text', text: `${row} failed: ${problem}` }),
    ),
    { type: 'heading', level: 2, text: 'CPU per request, µs' },
    buildTable(results, getCpuUs, ({ name: row }) => row),
  ];
  if (details.length > 0) {
    const rows = [['Work', 'Figure', 'Gossip-Raft', 'Baseline'], ...details];
    blocks.push({ type: 'heading', level: 2, text: 'Details' }, { type: 'table', names: 2, rows });
  }
  return blocks;
}

function buildTable(
  results: readonly RowResult[],
  figure: Figure,
  getLabel: (result: RowResult) => string,
): Block {
  const thirdName = results.find(({ sides }) => sides.length > 2)?.sides[2]?.name;
  const head = [
    'Work',
    'Beside',
    'Gossip-Raft',
    'Baseline',
    'Ratio',
    `Also: ${thirdName}`,
    'Its ratio',
  ];
  const columns = thirdName === undefined ? head.length - 2 : head.length;
  const rows = results
    .filter(({ sides }) => formatFigure(figure, sides[0]) !== '')
    .map(result => {
      const [ours, baseline, third] = result.sides;
      return [
        ...[
          [result.section?.title ?? [], getLabel(result)].flat().join(': '),
          baseline?.name ?? '',
        ],
        ...[formatFigure(figure, ours), formatFigure(figure, baseline)],
        formatRatio(figure, ours, baseline),
        ...[formatFigure(figure, third), formatRatio(figure, third, baseline)],
      ];
    });
  return { type: 'table', names: 2, rows: [head, ...rows].map(row => row.slice(0, columns)) };
}

function listDetails({ name, sides: [ours, baseline] }: RowResult): string[][] {
  return Object.keys(ours?.runs[0]?.[0]?.details ?? {}).map(label => {
    const getDetail: Figure = turns =>
      median(turns.map(({ details }) => details?.[label] ?? Number.NaN));
    return [name, label, formatFigure(getDetail, ours), formatFigure(getDetail, baseline)];
  });
}
