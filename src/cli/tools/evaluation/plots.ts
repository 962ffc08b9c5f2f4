import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { print } from '../../support/print.ts';
import { percentile, type TrialResult } from './trial-result.ts';

const chartSize = { width: 900, height: 420 };
const pointsPerLine = 200;
const faultCounters: ReadonlySet<string> = new Set(['dropped', 'delayed']);

/** Plots the latency distributions and the peer message counts. */
export const drawPlots = (folder: string, results: readonly TrialResult[]): Promise<void> =>
  drawCharts(folder, {
    'latencies.svg': buildLatencyChart(results),
    'messages.svg': buildMessageChart(results),
  });

/** Renders each chart to an SVG file. Prints a notice instead if echarts is not installed. */
export async function drawCharts(
  folder: string,
  charts: Readonly<Record<string, object>>,
  height = chartSize.height,
): Promise<void> {
  // echarts is large and only needed here, so it is not a runtime dependency.
  const echarts = await import('echarts').catch(() => undefined);
  if (echarts === undefined) {
    print('skipping plots: echarts is not installed; run "npm install echarts"');
    return;
  }
  for (const [file, option] of Object.entries(charts)) {
    const chart = echarts.init(null, null, { renderer: 'svg', ssr: true, ...chartSize, height });
    chart.setOption({ animation: false, backgroundColor: '#ffffff', ...option });
    writeFileSync(join(folder, file), chart.renderToSVGString());
    chart.dispose();
  }
}

export const chartLayout = {
  legend: { top: 45 },
  grid: { top: 105, left: 70, right: 30, bottom: 60 },
};

const buildLatencyChart = (results: readonly TrialResult[]): object => ({
  ...chartLayout,
  title: { text: 'Cumulative distribution of commit and completion latency', left: 'center' },
  xAxis: { type: 'log', name: 'milliseconds', nameLocation: 'middle', nameGap: 30, min: 0.1 },
  yAxis: { type: 'value', name: '%', max: 100 },
  series: results.flatMap(({ name, toCommit, toDone }) => [
    toLineSeries(`${name}: committed`, toCommit, 'solid'),
    toLineSeries(`${name}: done`, toDone, 'dashed'),
  ]),
});

const toLineSeries = (
  name: string,
  sortedLatencies: readonly number[],
  type: 'solid' | 'dashed',
): object => ({
  name,
  type: 'line',
  showSymbol: false,
  lineStyle: { type, width: 2 },
  data: Array.from({ length: pointsPerLine + 1 }, (_, index) => {
    const percent = (100 * index) / pointsPerLine;
    return [Math.max(0.1, percentile(sortedLatencies, Math.max(percent, 0.01))), percent];
  }),
});

const buildMessageChart = (results: readonly TrialResult[]): object => {
  const messageKinds = [...new Set(results.flatMap(({ sentByKind }) => [...sentByKind.keys()]))];
  return {
    ...chartLayout,
    title: { text: 'Peer messages per acknowledged job', left: 'center' },
    xAxis: { type: 'category', data: results.map(({ name }) => name) },
    yAxis: { type: 'value' },
    series: messageKinds
      .filter(kind => !faultCounters.has(kind))
      .map(kind => ({
        name: kind,
        type: 'bar',
        stack: 'all',
        barMaxWidth: 90,
        data: results.map(({ sentByKind, acknowledged }) =>
          Number(((sentByKind.get(kind) ?? 0) / Math.max(1, acknowledged)).toFixed(3)),
        ),
      })),
  };
};
