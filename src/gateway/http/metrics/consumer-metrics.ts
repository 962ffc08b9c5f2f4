import { Gauge, type Registry } from 'prom-client';
import type { ClusterView } from '../../../client/cluster/cluster-view.ts';
import type { ClusterClient } from '../../../client/cluster-client.ts';
import { listConsumers } from '../../../requests/journal-reads.ts';

const readTimeoutMs = 1000;

/** The Prometheus metrics of the journal's consumers. They are absent while there is no leader. */
export class ConsumerMetrics {
  readonly #lag: Gauge;
  readonly #active: Gauge;

  constructor(registry: Registry) {
    const gauge = (name: string, help: string): Gauge =>
      new Gauge({
        name: `gossip_raft_${name}`,
        help,
        labelNames: ['consumer'],
        registers: [registry],
      });
    this.#lag = gauge(
      'consumer_lag_entries',
      'Journal entries, in any stream, that the consumer has not passed',
    );
    this.#active = gauge('consumer_active', '1 if a process is working on the consumer');
  }

  async refresh(client: ClusterClient, { leader }: ClusterView): Promise<void> {
    const list =
      leader === undefined
        ? undefined
        : await listConsumers(client, {}, readTimeoutMs).catch(() => undefined);
    this.#lag.reset();
    this.#active.reset();
    for (const { name: consumer, lag, holder } of list?.consumers ?? []) {
      this.#lag.set({ consumer }, lag);
      this.#active.set({ consumer }, Number(holder !== undefined));
    }
  }
}
