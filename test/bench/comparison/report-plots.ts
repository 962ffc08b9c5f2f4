import { median } from '../measure.ts';
import { type MetricName, metricFormats, metricValues, type Series } from '../metrics.ts';
import type { Plot } from './row.ts';

/* Charts for the report. Points show the median and whiskers show the range over the runs. */

export type Chart = { readonly option: object; readonly heightPx: number };

const colours = ['#2563eb', '#f59e0b', '#10b981', '#8b5cf6', '#ef4444'];
const [headPx, footPx, rowPx, lineChartPx, panelPx] = [95, 65, 46, 480, 290];
const text = { fontSize: 13, color: '#222' };
const gridLineStyle = { lineStyle: { color: '#e5e5e5' } };
/** A chart uses a log scale when its largest value is at least this many times its smallest. */
const linearScaleRatioMax = 20;

/** Legend labels for the ratio chart. */
const ratioNames: Readonly<Partial<Record<MetricName, string>>> = {
  rate: 'requests per second (higher is better)',
  cpu: 'CPU per request (lower is better)',
  p50: 'median latency (lower is better)',
};

const unique = (names: readonly string[]): readonly string[] => [...new Set(names)];
export const listRows = (results: readonly Series[]): readonly string[] =>
  unique(results.map(({ row }) => row));

/** Returns the ratio of our metric to the baseline's for each pair of interleaved runs. */
export function computeRatios(
  results: readonly Series[],
  row: string,
  name: MetricName,
): readonly number[] {
  const [ours = [], baseline = []] = results
    .filter(result => result.row === row)
    .map(result => metricValues(result, name));
  return baseline.length === ours.length
    ? ours.map((value, run) => value / (baseline[run] ?? 1))
    : [];
}

export function buildChart(plot: Plot, results: readonly Series[]): Chart {
  const targets = unique(results.map(({ side }) => side));
  switch (plot.type) {
    case 'ratios': {
      const rows = listRows(results).filter(row => computeRatios(results, row, 'rate').length > 0);
      const lines = plot.metrics.map(name => ({
        name: ratioNames[name] ?? metricFormats[name].title,
        values: new Map(rows.map(row => [row, computeRatios(results, row, name)])),
      }));
      return pointChart(plot.title, rows, lines, `ratio to ${targets[1] ?? ''}`);
    }
    case 'points': {
      const lines = targets.flatMap(side =>
        plot.metrics.map(name => ({
          name: plot.metrics.length === 1 ? side : metricFormats[name].title,
          values: new Map(
            results
              .filter(result => result.side === side)
              .map(result => [result.row, metricValues(result, name)]),
          ),
        })),
      );
      return pointChart(plot.title, listRows(results), lines);
    }
    case 'percentiles':
      return percentileChart(plot, results, targets);
    case 'sizes':
      return sizeChart(plot, results, targets);
  }
}

type Line = { readonly name: string; readonly values: ReadonlyMap<string, readonly number[]> };

/** Builds a horizontal dot plot with one labelled band per row and the series stacked within it. */
function pointChart(
  title: string,
  rows: readonly string[],
  lines: readonly Line[],
  ratioLabel?: string,
): Chart {
  const samples = lines.flatMap(({ values }) => [...values.values()].flat());
  const isLinear =
    ratioLabel === undefined && Math.max(...samples) < linearScaleRatioMax * Math.min(...samples);
  const scale = isLinear
    ? { type: 'value', min: 0 }
    : { type: 'log', logBase: ratioLabel ? 2 : 10 };
  const label = ratioLabel === undefined ? {} : { formatter: '{value}×' };
  const parityLine = {
    ...{ silent: true, symbol: 'none', data: [{ xAxis: 1 }], label: { show: false } },
    lineStyle: { color: '#111', type: 'solid', width: 1.5 },
  };
  const series = lines.flatMap((line, index) =>
    buildSeries(line, rows, { place: index, of: lines.length }),
  );
  return {
    heightPx: headPx + footPx + rowPx * rows.length,
    option: {
      title: { text: title, left: 'center', textStyle: { fontSize: 17 } },
      legend: { top: 38, itemGap: 45, textStyle: text, data: lines.map(({ name }) => name) },
      grid: { left: 305, right: 40, top: headPx, bottom: footPx },
      xAxis: {
        ...{ ...scale, name: ratioLabel ?? '', nameLocation: 'middle', nameGap: 32 },
        ...{ axisLabel: { ...text, ...label }, nameTextStyle: text, splitLine: gridLineStyle },
      },
      yAxis: {
        ...{ type: 'value', min: 0, max: rows.length, interval: 1, inverse: true },
        axisLabel: {
          ...{ ...text, customValues: rows.map((_, row) => row + 0.5) },
          formatter: (position: number) => rows[Math.floor(position)] ?? '',
        },
        ...{ splitLine: gridLineStyle, axisTick: { show: false } },
      },
      series:
        ratioLabel === undefined
          ? series
          : [{ ...series[0], markLine: parityLine }, ...series.slice(1)],
    },
  };
}

function buildSeries(
  { name, values }: Line,
  rows: readonly string[],
  { place: index, of: count }: { readonly place: number; readonly of: number },
): readonly object[] {
  const color = colours[index % colours.length];
  const points = rows.flatMap((row, position) => {
    const samples = values.get(row) ?? [];
    const y = position + 0.5 + ((index - (count - 1) / 2) * 0.66) / count;
    return samples.length === 0 ? [] : [{ y, all: samples }];
  });
  const whiskers = points.map(({ y, all: samples }) => ({
    ...{ name, type: 'line', showSymbol: false, lineStyle: { color, width: 3, opacity: 0.45 } },
    data: [Math.min(...samples), Math.max(...samples)].map(value => [value, y]),
  }));
  const data = points.map(({ y, all: samples }) => [median(samples), y]);
  return [{ name, type: 'scatter', symbolSize: 11, itemStyle: { color }, data }, ...whiskers];
}

function percentileChart(
  { title, metrics: names }: Plot,
  results: readonly Series[],
  targets: readonly string[],
): Chart {
  const rows = listRows(results);
  return {
    heightPx: lineChartPx,
    option: {
      title: { text: title, left: 'center', textStyle: { fontSize: 17 } },
      legend: { top: 38, itemGap: 45, textStyle: text, itemWidth: 45 },
      grid: { left: 80, right: 40, top: 130, bottom: 45 },
      xAxis: {
        ...{
          type: 'category',
          data: names.map(name => metricFormats[name].title.replace(', ms', '')),
        },
        axisLabel: text,
      },
      yAxis: {
        ...{ type: 'log', name: 'milliseconds', nameLocation: 'middle', nameGap: 50 },
        ...{ axisLabel: text, nameTextStyle: text, splitLine: gridLineStyle },
      },
      series: results.map(result => ({
        ...{
          name: targets.length === 1 ? result.row : `${result.side}, ${result.row}`,
          type: 'line',
        },
        ...{
          connectNulls: true,
          symbolSize: 7,
          itemStyle: { color: colours[rows.indexOf(result.row) % colours.length] },
        },
        lineStyle: { width: 2, type: targets.indexOf(result.side) === 0 ? 'solid' : 'dashed' },
        data: names.map(name => {
          const values = metricValues(result, name);
          return values.length === 0 ? '-' : median(values);
        }),
      })),
    },
  };
}

/** Builds one panel per metric, two side by side, with the number of servers on the x axis. */
function sizeChart(
  { title, metrics: names }: Plot,
  results: readonly Series[],
  targets: readonly string[],
): Chart {
  const axisStyle = { axisLabel: text, nameTextStyle: text, splitLine: gridLineStyle };
  const getSize = (result: Series): number => median(metricValues(result, 'servers'));
  const sizes = results.map(getSize).filter(Number.isFinite);
  const sizeTicks = { customValues: [...new Set(sizes)] };
  const buildLine = (name: MetricName, panel: number, side: string, index: number): object => ({
    ...{ name: side, type: 'line', xAxisIndex: panel, yAxisIndex: panel, symbolSize: 8 },
    itemStyle: { color: colours[index % colours.length] },
    data: results
      .filter(result => result.side === side && metricValues(result, name).length > 0)
      .map(result => [getSize(result), median(metricValues(result, name))]),
  });
  return {
    heightPx: headPx + panelPx * Math.ceil(names.length / 2),
    option: {
      title: { text: title, left: 'center', textStyle: { fontSize: 17 } },
      legend: { top: 45, itemGap: 45, textStyle: text },
      grid: names.map((_, panel) => ({
        ...{ left: panel % 2 === 0 ? '7%' : '56%', width: '40%' },
        ...{ top: headPx + 25 + panelPx * Math.floor(panel / 2), height: panelPx - 90 },
      })),
      xAxis: names.map((_, gridIndex) => ({
        ...{ ...axisStyle, gridIndex, type: 'value', min: 0, max: Math.max(...sizes) },
        ...{ name: 'servers', nameLocation: 'middle', nameGap: 28, splitLine: { show: false } },
        ...{ axisLabel: { ...text, ...sizeTicks }, axisTick: sizeTicks },
      })),
      yAxis: names.map((name, gridIndex) => ({
        ...{ ...axisStyle, gridIndex, type: 'value', min: 0, name: metricFormats[name].title },
        nameTextStyle: { ...text, align: 'left' },
      })),
      series: names.flatMap((name, panel) =>
        targets.map((side, index) => buildLine(name, panel, side, index)),
      ),
    },
  };
}
