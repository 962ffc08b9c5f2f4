import { useEffect, useRef, useState } from 'preact/hooks';
import uPlot from 'uplot';
import { formatClock } from '../model/format.ts';
import { sampleGapMaxMs } from '../model/samples.ts';
import { useWidth } from './use-width.ts';

type Timed = { readonly atMs: number };

type ChartProps<Point extends Timed> = {
  readonly label: string;
  readonly points: readonly Point[];
  /** Must not change during the chart's life. */
  readonly series: readonly {
    readonly label: string;
    readonly getValue: (point: Point) => number | null;
  }[];
  readonly format: (value: number | null) => string;
};

const height = 168;
const windowMinMs = 60_000;

/** Returns where the time axis starts. It covers a minute, or all points if they span more. */
export const getWindowStartMs = (points: readonly Timed[]): number =>
  Math.min(points[0]?.atMs ?? Date.now(), (points.at(-1)?.atMs ?? Date.now()) - windowMinMs);

/** A time series chart. Its legend shows the values under the pointer, or else the latest ones. */
export function Chart<Point extends Timed>({ label, points, series, format }: ChartProps<Point>) {
  const [box, width] = useWidth();
  const plot = useRef<uPlot | undefined>(undefined);
  const [pointerMs, setPointerMs] = useState<number>();
  useEffect(() => {
    if (box.current === null) return;
    const options = createOptions(box.current, series.length, format, setPointerMs);
    plot.current = new uPlot(options, undefined, box.current);
    return () => plot.current?.destroy();
  }, [box, series, format]);
  useEffect(() => {
    const rows = points.flatMap((point, index) => {
      const isAfterGap = point.atMs - (points[index - 1] ?? point).atMs > sampleGapMaxMs;
      const row = { atMs: point.atMs, values: series.map(({ getValue }) => getValue(point)) };
      return isAfterGap ? [{ atMs: point.atMs - 1, values: [] }, row] : [row];
    });
    rows.unshift({ atMs: getWindowStartMs(points) - 1, values: [] });
    const columns = series.map((_, index) => rows.map(({ values }) => values[index] ?? null));
    plot.current?.setData([rows.map(({ atMs }) => atMs), ...columns]);
    if (width > 0 && plot.current?.width !== width) plot.current?.setSize({ width, height });
  }, [points, series, width]);
  const shown = points.find(({ atMs }) => atMs === pointerMs) ?? points.at(-1);
  return (
    <div class="chart">
      <ul class="legend">
        {series.map(({ label: name, getValue }, index) => (
          <li key={name}>
            <span class={`swatch series-${index}`} />
            {name} <strong>{format(shown === undefined ? null : getValue(shown))}</strong>
          </li>
        ))}
      </ul>
      <div ref={box} class="plot" role="img" aria-label={label} />
    </div>
  );
}

function createOptions(
  box: HTMLElement,
  seriesCount: number,
  format: (value: number) => string,
  onPoint: (atMs: number | undefined) => void,
): uPlot.Options {
  // A canvas needs resolved colours. They are read for each redraw, so they follow the theme.
  const getColor = (name: string) => (): string => {
    box.style.color = `var(--${name})`;
    return getComputedStyle(box).color;
  };
  const font = `11px ${getComputedStyle(box).fontFamily}`;
  const axis = { stroke: getColor('muted'), font, ticks: { show: false } };
  const lines = Array.from({ length: seriesCount }, (_, index): uPlot.Series => {
    const stroke = getColor(`series-${index}`);
    // A value between two gaps has no line, so it needs a point.
    const filter = ({ data }: uPlot, seriesIndex: number): number[] =>
      Array.from(data[seriesIndex] ?? []).flatMap((value, at, values) =>
        value !== null && (values[at - 1] ?? values[at + 1] ?? null) === null ? [at] : [],
      );
    return { stroke, width: 1.75, points: { show: false, size: 4, fill: stroke, filter } };
  });
  return {
    width: box.clientWidth,
    height,
    ms: 1,
    padding: [10, 24, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false, y: false }, points: { show: false } },
    scales: { y: { range: (_, __, max) => [0, max > 0 ? 1.15 * max : 1] } },
    series: [{}, ...lines],
    axes: [
      {
        ...axis,
        size: 26,
        space: 90,
        grid: { show: false },
        values: (_, ticks) => ticks.map(formatClock),
      },
      {
        ...axis,
        size: 58,
        grid: { stroke: getColor('line'), width: 1 },
        values: (_, ticks) => ticks.map(format),
      },
    ],
    hooks: { setCursor: [({ cursor, data }) => onPoint(data[0][cursor.idx ?? -1])] },
  };
}
