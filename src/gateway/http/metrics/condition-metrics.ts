import { Gauge, type Registry } from '@prometheus-io/client';
import type { ClusterView } from '../../../client/cluster/cluster-view.ts';
import { diagnose } from '../../../client/cluster/diagnosis/diagnose.ts';

/** Exports the findings of `doctor` that need no probe. */
export class ConditionMetrics {
  readonly #gauge: Gauge<string>;

  constructor(registry: Registry) {
    this.#gauge = new Gauge({
      name: 'gossip_raft_condition',
      help: '1 while the condition holds; server is empty if it concerns the cluster or the gateway',
      labelNames: ['code', 'server', 'severity'],
      registers: [registry],
    });
  }

  observe(view: ClusterView): void {
    this.#gauge.reset();
    const { findings } = diagnose(view, { observer: 'the gateway', servers: [] });
    for (const { code, servers, severity } of findings) {
      for (const server of servers.length > 0 ? servers : ['']) {
        this.#gauge.set({ code, server, severity }, 1);
      }
    }
  }
}
