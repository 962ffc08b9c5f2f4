import type { Registry } from '@prometheus-io/client';
import { HistogramRecorder } from '../../../common/collections/histogram.ts';
import { RemoteHistogram } from './metric-types.ts';

const boundsMs = [1, 2, 5, 10, 20, 50, 100, 250, 500, 1000, 2500, 5000];
const definition = {
  name: 'gossip_raft_http_request_seconds',
  help: 'HTTP request duration in seconds',
  labelNames: ['method', 'route', 'status'],
};

type Series = {
  readonly method: string;
  /** The first digit of the status. */
  readonly statusClass: number;
  readonly recorder: HistogramRecorder;
};

/**
 * The histogram of request durations. It counts on its own, because the library validates and
 * serializes the labels of every observation.
 */
export class RequestMetrics {
  readonly #histogram: RemoteHistogram;
  readonly #seriesByRoute = new Map<string, Series[]>();

  constructor(registry: Registry) {
    const boundsSeconds = boundsMs.map(ms => ms / 1000);
    this.#histogram = new RemoteHistogram(registry, definition, boundsSeconds);
  }

  record(method: string, route: string, status: number, durationMs: number): void {
    const statusClass = Math.floor(status / 100);
    const allSeries = this.#seriesByRoute.get(route) ?? [];
    let series = allSeries.find(one => one.statusClass === statusClass && one.method === method);
    if (series === undefined) {
      series = { method, statusClass, recorder: new HistogramRecorder(boundsMs) };
      this.#seriesByRoute.set(route, [...allSeries, series]);
    }
    series.recorder.add(durationMs);
  }

  /** Copies the counts to the registry. Call it before each scrape. */
  publish(): void {
    this.#histogram.reset();
    for (const [route, allSeries] of this.#seriesByRoute) {
      for (const { method, statusClass, recorder } of allSeries) {
        const { counts, sumMs } = recorder.snapshot();
        this.#histogram.add({ method, route, status: `${statusClass}xx` }, counts, sumMs / 1000);
      }
    }
  }
}
