import { type FigureName, figures, type Result, valuesOf } from './figures.ts';
import { median } from './measured.ts';
import type { Plot } from './suites.ts';

/* Charts for the report. Points show the median and whiskers show the range over the runs. */

export type Chart = { readonly option: object; readonly heightPx: number };

const colours = ['#2563eb', '#f59e0b', '#10b981', '#8b5cf6', '#ef4444'];
const [headPx, footPx, rowPx, lineChartPx] = [95, 65, 46, 480];
const text = { fontSize: 13, color: '#222' };
const faint = { lineStyle: { color: '#e5e5e5' } };
/** A chart uses a log scale when its largest value is at least this many times its smallest. */
const evenScaleMax = 20;

/** Legend labels for the ratio chart. */
const ratioNames: Readonly<Partial<Record<FigureName, string>>> = {
  rate: 'requests per second (higher is better)',
  cpu: 'CPU per request (lower is better)',
  p50: 'median latency (lower is better)',
};

const unique = (names: readonly string[]): readonly string[] => [...new Set(names)];
export const rowsOf = (results: readonly Result[]): readonly string[] =>
  unique(results.map(({ row }) => row));

/** Returns the ratio of our metric to the baseline's for each pair of interleaved runs. */
export function ratiosOf(
  results: readonly Result[],
  row: string,
  name: FigureName,
): readonly number[] {
  const [ours = [], others = []] = results
    .filter(result => result.row === row)
    .map(result => valuesOf(result, name));
  return others.length === ours.length ? ours.map((value, run) => value / (others[run] ?? 1)) : [];
}

export function chartOf(plot: Plot, results: readonly Result[]): Chart {
  const sides = unique(results.map(({ side }) => side));
  switch (plot.type) {
    case 'ratios': {
      const rows = rowsOf(results).filter(row => ratiosOf(results, row, 'rate').length > 0);
      const lines = plot.figures.map(name => ({
        name: ratioNames[name] ?? figures[name].title,
        values: new Map(rows.map(row => [row, ratiosOf(results, row, name)])),
      }));
      return pointChart(plot.title, rows, lines, `ratio to ${sides[1] ?? ''}`);
    }
    case 'points': {
      const lines = sides.flatMap(side =>
        plot.figures.map(name => ({
          name: plot.figures.length === 1 ? side : figures[name].title,
          values: new Map(
            results.filter(one => one.side === side).map(one => [one.row, valuesOf(one, name)]),
          ),
        })),
      );
      return pointChart(plot.title, rowsOf(results), lines);
    }
    case 'percentiles':
      return percentileChart(plot, results, sides);
  }
}

type Line = { readonly name: string; readonly values: ReadonlyMap<string, readonly number[]> };

/** Builds a horizontal dot plot with one labelled band per row and the series stacked within it. */
function pointChart(
  title: string,
  rows: readonly string[],
  lines: readonly Line[],
  timesWhom?: string,
): Chart {
  const all = lines.flatMap(({ values }) => [...values.values()].flat());
  const isEven = timesWhom === undefined && Math.max(...all) < evenScaleMax * Math.min(...all);
  const scale = isEven ? { type: 'value', min: 0 } : { type: 'log', logBase: timesWhom ? 2 : 10 };
  const label = timesWhom === undefined ? {} : { formatter: '{value}×' };
  const atOne = {
    ...{ silent: true, symbol: 'none', data: [{ xAxis: 1 }], label: { show: false } },
    lineStyle: { color: '#111', type: 'solid', width: 1.5 },
  };
  const series = lines.flatMap((line, place) => seriesOf(line, rows, { place, of: lines.length }));
  return {
    heightPx: headPx + footPx + rowPx * rows.length,
    option: {
      title: { text: title, left: 'center', textStyle: { fontSize: 17 } },
      legend: { top: 38, itemGap: 45, textStyle: text, data: lines.map(({ name }) => name) },
      grid: { left: 305, right: 40, top: headPx, bottom: footPx },
      xAxis: {
        ...{ ...scale, name: timesWhom ?? '', nameLocation: 'middle', nameGap: 32 },
        ...{ axisLabel: { ...text, ...label }, nameTextStyle: text, splitLine: faint },
      },
      yAxis: {
        ...{ type: 'value', min: 0, max: rows.length, interval: 1, inverse: true },
        axisLabel: {
          ...{ ...text, customValues: rows.map((_, row) => row + 0.5) },
          formatter: (at: number) => rows[Math.floor(at)] ?? '',
        },
        ...{ splitLine: faint, axisTick: { show: false } },
      },
      series:
        timesWhom === undefined ? series : [{ ...series[0], markLine: atOne }, ...series.slice(1)],
    },
  };
}

function seriesOf(
  { name, values }: Line,
  rows: readonly string[],
  { place, of }: { readonly place: number; readonly of: number },
): readonly object[] {
  const color = colours[place % colours.length];
  const points = rows.flatMap((row, at) => {
    const all = values.get(row) ?? [];
    const y = at + 0.5 + ((place - (of - 1) / 2) * 0.66) / of;
    return all.length === 0 ? [] : [{ y, all }];
  });
  const whiskers = points.map(({ y, all }) => ({
    ...{ name, type: 'line', showSymbol: false, lineStyle: { color, width: 3, opacity: 0.45 } },
    data: [Math.min(...all), Math.max(...all)].map(value => [value, y]),
  }));
  const data = points.map(({ y, all }) => [median(all), y]);
  return [{ name, type: 'scatter', symbolSize: 11, itemStyle: { color }, data }, ...whiskers];
}

function percentileChart(
  { title, figures: names }: Plot,
  results: readonly Result[],
  sides: readonly string[],
): Chart {
  const rows = rowsOf(results);
  return {
    heightPx: lineChartPx,
    option: {
      title: { text: title, left: 'center', textStyle: { fontSize: 17 } },
      legend: { top: 38, itemGap: 45, textStyle: text, itemWidth: 45 },
      grid: { left: 80, right: 40, top: 130, bottom: 45 },
      xAxis: {
        ...{ type: 'category', data: names.map(name => figures[name].title.replace(', ms', '')) },
        axisLabel: text,
      },
      yAxis: {
        ...{ type: 'log', name: 'milliseconds', nameLocation: 'middle', nameGap: 50 },
        ...{ axisLabel: text, nameTextStyle: text, splitLine: faint },
      },
      series: results.map(one => ({
        ...{ name: sides.length === 1 ? one.row : `${one.side}, ${one.row}`, type: 'line' },
        ...{
          connectNulls: true,
          symbolSize: 7,
          itemStyle: { color: colours[rows.indexOf(one.row) % colours.length] },
        },
        lineStyle: { width: 2, type: sides.indexOf(one.side) === 0 ? 'solid' : 'dashed' },
        data: names.map(name => {
          const values = valuesOf(one, name);
          return values.length === 0 ? '-' : median(values);
        }),
      })),
    },
  };
}
