import { Gauge, type Registry } from '@prometheus-io/client';
import type { MemberView } from '../../../client/cluster/member-view.ts';

/** Prometheus metrics for the disk that holds the data directory, by server. */
export class DiskMetrics {
  readonly #gauges: Readonly<Record<'free' | 'total', Gauge<string>>>;

  constructor(registry: Registry) {
    const gaugeOptions = { labelNames: ['server'], registers: [registry] };
    const gauge = (name: string, help: string): Gauge<string> =>
      new Gauge({ name: `gossip_raft_server_disk_${name}`, help, ...gaugeOptions });
    this.#gauges = {
      free: gauge('free_bytes', 'Free space on the disk of the data directory'),
      total: gauge('total_bytes', 'Size of the disk of the data directory'),
    };
  }

  observe(members: readonly MemberView[]): void {
    const { free, total } = this.#gauges;
    free.reset();
    total.reset();
    for (const { id: server, diskSpace } of members) {
      if (diskSpace === undefined) continue;
      free.set({ server }, diskSpace.freeBytes);
      total.set({ server }, diskSpace.totalBytes);
    }
  }
}
