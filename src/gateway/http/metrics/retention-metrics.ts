import { Gauge, type Registry } from '@prometheus-io/client';
import type { ClusterView } from '../../../client/cluster/cluster-view.ts';
import type { ClusterClient } from '../../../client/cluster-client.ts';
import { listRetention } from '../../../requests/journal-retention.ts';

const readTimeoutMs = 1000;

/** The Prometheus metrics of the journal's groups. They are absent while the leader has no sizes. */
export class RetentionMetrics {
  readonly #size: Gauge<string>;
  readonly #oldest: Gauge<string>;

  constructor(registry: Registry) {
    const gauge = (name: string, help: string): Gauge<string> =>
      new Gauge({ name: `gossip_raft_${name}`, help, labelNames: ['rule'], registers: [registry] });
    this.#size = gauge(
      'journal_group_bytes',
      "Size of the retained entries of a rule's prefix; without the label, of all others",
    );
    this.#oldest = gauge(
      'journal_group_oldest_timestamp_seconds',
      'Time of the oldest of those entries',
    );
  }

  async refresh(client: ClusterClient, { leader }: ClusterView): Promise<void> {
    const list =
      leader === undefined
        ? undefined
        : await listRetention(client, readTimeoutMs).catch(() => undefined);
    this.#size.reset();
    this.#oldest.reset();
    if (list?.rest === undefined || list.measuring) return;
    for (const { prefix: rule, size_bytes, oldest } of [
      { ...list.rest, prefix: '' },
      ...list.rules,
    ]) {
      this.#size.set({ rule }, size_bytes ?? 0);
      if (oldest !== undefined) this.#oldest.set({ rule }, Date.parse(oldest.time) / 1000);
    }
  }
}
