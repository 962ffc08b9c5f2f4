import { Gauge, type Registry } from '@prometheus-io/client';
import type { MemberView } from '../../../client/cluster/member-view.ts';
import { readMemoryStatus } from '../../../client/cluster/memory-status.ts';

/** Prometheus metrics for the memory quota, by server. */
export class MemoryMetrics {
  readonly #gauges: Readonly<Record<'used' | 'quota' | 'budget' | 'warning', Gauge<string>>>;

  constructor(registry: Registry) {
    const gaugeOptions = { labelNames: ['server'], registers: [registry] };
    const gauge = (name: string, help: string): Gauge<string> =>
      new Gauge({ name: `gossip_raft_server_memory_${name}`, help, ...gaugeOptions });
    this.#gauges = {
      used: gauge('used_bytes', 'Estimated memory of the replicated state'),
      quota: gauge('quota_bytes', 'Memory quota of the cluster'),
      budget: gauge('budget_bytes', 'Largest memory quota that the server accepts'),
      warning: gauge('quota_warning', '1 if at least 80 % of the memory quota is used'),
    };
  }

  observe(members: readonly MemberView[]): void {
    for (const gauge of Object.values(this.#gauges)) gauge.reset();
    const { used, quota, budget, warning } = this.#gauges;
    for (const { id: server, fact, figures } of members) {
      if (fact?.memoryBudgetBytes) budget.set({ server }, fact.memoryBudgetBytes);
      const status = readMemoryStatus(figures);
      if (status === undefined) continue;
      used.set({ server }, status.usedBytes);
      quota.set({ server }, status.quotaBytes);
      warning.set({ server }, Number(status.isNearQuota));
    }
  }
}
