import { type Metric, Registry } from '@prometheus-io/client';
import { scheduler } from '../../../common/scheduling/scheduler.ts';

const samplesPerTurn = 1000;

/** Like `registry.metrics()`, in turns. With thousands of queues, the text has megabytes. */
export async function formatMetrics(registry: Registry): Promise<string> {
  const texts: string[] = [];
  for (const metric of await registry.getMetricsAsJSON()) {
    let text = '';
    for (let first = 0; first === 0 || first < metric.values.length; first += samplesPerTurn) {
      const values = metric.values.slice(first, first + samplesPerTurn);
      if (values.length === samplesPerTurn) await scheduler.admit('metrics');
      const part = await formatMetric({ ...metric, values });
      // Each part starts with the lines HELP and TYPE.
      text += first === 0 ? part : part.replace(/^[^\n]*\n[^\n]*/, '');
    }
    texts.push(text);
  }
  return `${texts.join('\n\n')}\n`;
}

function formatMetric(
  metric: Awaited<ReturnType<Registry['getMetricsAsJSON']>>[number],
): Promise<string> {
  const registry = new Registry();
  registry.registerMetric({ name: metric.name, get: () => metric } as unknown as Metric);
  return registry.getSingleMetricAsString(metric.name);
}
