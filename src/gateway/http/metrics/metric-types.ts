import { collectDefaultMetrics, type Metric, type Registry } from '@prometheus-io/client';

type Labels = Readonly<Record<string, string>>;
type Definition = {
  readonly name: string;
  readonly help: string;
  readonly labelNames: readonly string[];
};
type Sample = { readonly metricName: string; readonly labels: Labels; readonly value: number };

/**
 * A histogram built from bucket counts, such as those of a server. The library's Histogram accepts
 * only individual observations.
 */
export class RemoteHistogram {
  readonly #name: string;
  readonly #bucketBounds: readonly number[];
  #samples: Sample[] = [];

  constructor(registry: Registry, definition: Definition, bounds: readonly number[]) {
    const { name, help } = definition;
    this.#name = name;
    this.#bucketBounds = bounds;
    const collectSamples = () => ({ name, help, type: 'histogram', values: this.#samples });
    registry.registerMetric({
      ...definition,
      type: 'histogram',
      get: collectSamples,
    } as unknown as Metric);
  }

  reset(): void {
    this.#samples = [];
  }

  /** Adds a series. `counts` is not cumulative: one element per bound, then one for the rest. */
  add(labels: Labels, counts: readonly number[], sum: number): void {
    let cumulativeCount = 0;
    for (const [index, count] of counts.entries()) {
      cumulativeCount += count;
      this.#addSample(
        'bucket',
        { ...labels, le: String(this.#bucketBounds[index] ?? '+Inf') },
        cumulativeCount,
      );
    }
    this.#addSample('sum', labels, sum);
    this.#addSample('count', labels, cumulativeCount);
  }

  #addSample(suffix: string, labels: Labels, value: number): void {
    this.#samples.push({ metricName: `${this.#name}_${suffix}`, labels, value });
  }
}

/** Registers the `process_` and `nodejs_` metrics. */
export function registerProcessMetrics(registry: Registry): void {
  // The library would sample the event loop ten times a second, in a timer that nothing can stop.
  const options = { register: registry, eventLoopUtilizationTimeout: 2 ** 31 - 1 };
  collectDefaultMetrics(options);
  for (const kind of ['summary', 'histogram'])
    registry.removeSingleMetric(`nodejs_eventloop_utilization_${kind}`);
  // Prometheus forbids the suffix _total on gauges. These values can fall, so they are not
  // counters either, and dashboards rely on their names.
  for (const kind of ['handles', 'requests', 'resources']) {
    const metric = registry.getSingleMetric(`nodejs_active_${kind}_total`);
    if (metric !== undefined) Object.assign(metric, { type: 'untyped' });
  }
}
