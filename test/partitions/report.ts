import type { PartitionMetrics } from './metrics.ts';
import { listConnected, type Scenario } from './scenarios.ts';

/** The metrics of both systems for one scenario and cluster size. */
export type Result = {
  readonly scenario: Scenario;
  readonly count: number;
  readonly ours: PartitionMetrics;
  readonly etcd: PartitionMetrics;
};

const header = [
  ...['blocked links', 'clients served: gossip-raft', 'etcd', 'lost locks'],
  ...['write downtime: gossip-raft', 'etcd'],
  ...['new leaders, terms: gossip-raft', 'etcd', 'recovery time: gossip-raft', 'etcd'],
];

/**
 * Renders the Markdown report, one table per cluster size. `run` gives the command, machine and
 * date.
 */
export function renderReport(results: readonly Result[], run: string, seconds: string): string {
  const counts = [...new Set(results.map(({ count }) => count))];
  const tables = counts.map(count => {
    const rows = results.filter(result => result.count === count).map(formatRow);
    const lines = [header, header.map(() => '---'), ...rows].map(
      cells => `| ${cells.join(' | ')} |`,
    );
    return `## ${count} servers\n\n${lines.join('\n')}\n`;
  });
  return `# Network partitions compared with etcd

${run}

A gossip-raft cluster and an etcd cluster with the same timing (200 ms heartbeats, 1 s election timeout) are partitioned in the same way at the same time. For ${seconds} s, packets on the links in each row are silently dropped: "and" means both directions, and "to" means one. One client per server writes only to that server, and pauses for 100 ms after each write. A write times out after 1 s, and the client then sends the next.

- **Clients served**: of the clients whose server has a path to a majority, those that never waited more than 3 s between two acknowledged writes. The longest wait is in parentheses. Each of our clients also holds a lock.
- **Write downtime**: the sum of all gaps of at least 0.5 s between acknowledged writes during the partition. If there were several, the longest is in parentheses.
- **New leaders, terms**: counted from the start of the partition until the cluster recovered.
- **Recovery time**: from the end of the partition until all servers followed one stable leader and had caught up with the entries applied by then. 0 means that no recovery was needed.

${tables.join('\n')}`;
}

export const formatRow = ({ scenario, count, ours, etcd }: Result): string[] => [
  scenario.name,
  ...[ours, etcd].map(metrics => formatServed(metrics, listConnected(scenario, count))),
  `${listConnected(scenario, count).filter(at => ours.clients[at]?.hasLostLock).length}`,
  ...[ours, etcd].map(formatDowntime),
  ...[ours, etcd].map(({ newLeaders, terms }) => `${newLeaders.length}, ${terms}`),
  ...[ours, etcd].map(({ recoveryMs }) =>
    recoveryMs === undefined ? 'over 60 s' : formatSeconds(recoveryMs),
  ),
];

/**
 * Formats the total write downtime, with the longest gap if there were several: `4.1 s (1.9 s)`.
 */
function formatDowntime({ gaps }: PartitionMetrics): string {
  const lengths = gaps.map(({ lengthMs }) => lengthMs);
  const total = formatSeconds(lengths.reduce((sum, lengthMs) => sum + lengthMs, 0));
  return lengths.length > 1 ? `${total} (${formatSeconds(Math.max(...lengths))})` : total;
}

const formatSeconds = (ms: number): string => (ms === 0 ? '0' : `${(ms / 1000).toFixed(1)} s`);

const servedWithinMs = 3000;

function formatServed({ clients }: PartitionMetrics, connected: readonly number[]): string {
  const gapsMs = connected.flatMap(at => clients[at]?.gapMs ?? []);
  const servedCount = gapsMs.filter(gapMs => gapMs <= servedWithinMs).length;
  return `${servedCount} of ${gapsMs.length} (${formatSeconds(Math.max(0, ...gapsMs))})`;
}
