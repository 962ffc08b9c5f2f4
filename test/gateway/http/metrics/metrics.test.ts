import { Gauge, Histogram, Registry } from '@prometheus-io/client';
import test from 'ava';
import type { ClusterView } from '../../../../src/client/cluster/cluster-view.ts';
import { runToEnd } from '../../../../src/common/steps.ts';
import { formatMetrics } from '../../../../src/gateway/http/metrics/format-metrics.ts';
import { GatewayMetrics } from '../../../../src/gateway/http/metrics/metrics.ts';
import { buildView } from '../../../client/cluster/health-cases.ts';
import { permissiveLimiter } from '../../in-memory-gateway.ts';

const members = (...ids: readonly string[]): ClusterView =>
  buildView(
    Object.fromEntries(ids.map(id => [id, id === ids[0] ? { own: { role: 'leader' } } : {}])),
  );

const createMetrics = () =>
  new GatewayMetrics({
    client: { pendingBytes: 0, sent: { commands: 0, messages: 0 } },
    ...{
      watches: { upstreamCount: 0 },
      lockWaiters: { waiterCount: 0 },
      claims: { waitingCount: 0 },
    },
    limiter: permissiveLimiter,
    slowRequests: { count: 0 },
  } as never);

test('the gateway stops exporting Prometheus metrics for a server that has left the cluster', async t => {
  const metrics = createMetrics();
  runToEnd(metrics.observeCluster(members('n0', 'n1')));
  t.regex(await metrics.text(), /^gossip_raft_server_leads\{server="n0"\} 1$/m);
  runToEnd(metrics.observeCluster(members('n3', 'n1')));
  const text = await metrics.text();
  t.false(text.includes('server="n0"'));
  t.regex(text, /^gossip_raft_server_leads\{server="n3"\} 1$/m);
});

test('no counter or histogram moves when the leader changes in an idle cluster', async t => {
  const metrics = createMetrics();
  const scrape = async (view: ClusterView, count: number): Promise<Map<string, string>> => {
    const durations = { counts: [count], sumMs: count };
    const queue = { queue: 'mail', depths: {}, marks: { added: count }, waitingWorkers: 0 };
    const queues = [{ ...queue, oldestReadyAgeMs: 0, toStart: durations, toDone: durations }];
    runToEnd(metrics.observeCluster({ ...view, queues: queues as never, staleJobTokens: count }));
    const samples = (await metrics.text()).matchAll(
      /^(gossip_raft_\w+_(?:total|bucket|sum|count)\b.*) (\S+)$/gm,
    );
    return new Map([...samples].map(([, series = '', value = '']) => [series, value]));
  };
  const before = await scrape(members('n0', 'n1'), 1000);
  const after = await scrape(members('n1', 'n0'), 900);
  t.is(after.get('gossip_raft_queue_events_total{queue="mail",event="added",server="n1"}'), '900');
  t.deepEqual(
    [...after].filter(([series, value]) => (before.get(series) ?? value) !== value),
    [],
  );
});

test('formatting in turns gives the text of the library', async t => {
  const registry = new Registry();
  const options = { help: 'a\nb', labelNames: ['queue'], registers: [registry] };
  const gauge = new Gauge({ name: 'depth', ...options });
  const histogram = new Histogram({ name: 'seconds', ...options });
  new Gauge({ name: 'unused', ...options });
  for (let index = 0; index < 2000; index += 1) gauge.set({ queue: `"${index}\n` }, index);
  for (let index = 0; index < 100; index += 1) histogram.observe({ queue: index }, index);
  t.is(await formatMetrics(registry), await registry.metrics());
});
