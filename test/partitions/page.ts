import type { Cut } from './cuts.ts';
import type { Figures } from './figures.ts';

/** The metrics of both systems for one scenario and cluster size. */
export type Result = {
  readonly cut: Cut;
  readonly count: number;
  readonly ours: Figures;
  readonly etcds: Figures;
};

const head = [
  ...['blocked links', 'write downtime: gossip-raft', 'etcd'],
  ...['new leaders, terms: gossip-raft', 'etcd', 'recovery time: gossip-raft', 'etcd'],
];

/**
 * Renders the Markdown report, one table per cluster size. `run` gives the command, machine and
 * date.
 */
export function pageOf(results: readonly Result[], run: string, seconds: string): string {
  const counts = [...new Set(results.map(({ count }) => count))];
  const tables = counts.map(count => {
    const rows = results.filter(result => result.count === count).map(cellsOf);
    const lines = [head, head.map(() => '---'), ...rows].map(cells => `| ${cells.join(' | ')} |`);
    return `## ${count} servers\n\n${lines.join('\n')}\n`;
  });
  return `# Cuts, beside etcd

${run}

A cluster of this program and one of etcd, with the same times (a heartbeat each 200 ms, elections after 1 s), are cut in the same way at the same time. For ${seconds} s the servers lose packets as each row says; nobody is told of it. Clients, as many as servers, reach all of them and write all the time; each gives a write up after 1 s, and tries the next at once.

- **No write**: all gaps of half a second or more between two acknowledged writes while links were lost; behind it the longest, where there were several.
- **New leaders, terms**: from the cut until the cluster was whole again.
- **Whole again after**: from the end of the cut until all servers followed one leader for good, and had applied what any of them had by then. 0: they did all the time.

${tables.join('\n')}`;
}

export const cellsOf = ({ cut, ours, etcds }: Result): string[] => [
  cut.name,
  ...[ours, etcds].map(silenceOf),
  ...[ours, etcds].map(({ newLeaders, terms }) => `${newLeaders.length}, ${terms}`),
  ...[ours, etcds].map(({ recoveryMs }) =>
    recoveryMs === undefined ? 'over 60 s' : secondsOf(recoveryMs),
  ),
];

/**
 * Formats the total write downtime, with the longest gap if there were several: `4.1 s (1.9 s)`.
 */
function silenceOf({ gaps }: Figures): string {
  const lengths = gaps.map(({ lengthMs }) => lengthMs);
  const all = secondsOf(lengths.reduce((sum, lengthMs) => sum + lengthMs, 0));
  return lengths.length > 1 ? `${all} (${secondsOf(Math.max(...lengths))})` : all;
}

const secondsOf = (ms: number): string => (ms === 0 ? '0' : `${(ms / 1000).toFixed(1)} s`);
