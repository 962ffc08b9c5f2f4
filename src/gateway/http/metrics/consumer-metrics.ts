import { Gauge, type Registry } from '@prometheus-io/client';
import type { ClusterView } from '../../../client/cluster/cluster-view.ts';
import type { ClusterClient } from '../../../client/cluster-client.ts';
import { listConsumers } from '../../../requests/journal-reads.ts';

const readTimeoutMs = 1000;

/** The Prometheus metrics of the journal's consumers. They are absent while there is no leader. */
export class ConsumerMetrics {
  readonly #lag: Gauge<string>;
  readonly #age: Gauge<string>;
  readonly #active: Gauge<string>;

  constructor(registry: Registry) {
    const gauge = (name: string, help: string): Gauge<string> =>
      new Gauge({
        name: `gossip_raft_${name}`,
        help,
        labelNames: ['consumer'],
        registers: [registry],
      });
    this.#lag = gauge(
      'consumer_lag_entries',
      'Entries that wait for the consumer; above 100, an upper bound',
    );
    this.#age = gauge(
      'consumer_lag_seconds',
      'Age of the first entry that waits for the consumer, or 0',
    );
    this.#active = gauge('consumer_active', '1 if a process is working on the consumer');
  }

  async refresh(client: ClusterClient, { leader }: ClusterView): Promise<void> {
    const list =
      leader === undefined
        ? undefined
        : await listConsumers(client, {}, readTimeoutMs).catch(() => undefined);
    this.#lag.reset();
    this.#age.reset();
    this.#active.reset();
    for (const { name: consumer, lag, holder, age_ms: ageMs } of list?.consumers ?? []) {
      this.#lag.set({ consumer }, lag);
      if (ageMs !== undefined || lag === 0) this.#age.set({ consumer }, (ageMs ?? 0) / 1000);
      this.#active.set({ consumer }, Number(holder !== undefined));
    }
  }
}
