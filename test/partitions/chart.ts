import { chartLayout } from '../../src/cli/tools/evaluation/plots.ts';
import type { PartitionMetrics } from './metrics.ts';
import type { Result } from './report.ts';

/** Plots both systems' writes over time, around a partition that lasts `seconds`. */
export function buildChart({ scenario, count, ours, etcd }: Result, seconds: number): object {
  const toLine = (name: string, color: string, { writesBySecond: data }: PartitionMetrics) => ({
    name,
    color,
    data,
    type: 'line',
    step: 'end',
    showSymbol: false,
  });
  const markArea = {
    itemStyle: { color: '#0000000d' },
    data: [[{ name: 'Links blocked', xAxis: 0 }, { xAxis: seconds }]],
  };
  const axis = { type: 'value', nameLocation: 'middle', axisLine: { onZero: false } };
  return {
    ...chartLayout,
    title: { text: `${count} servers: ${scenario.name}`, left: 'center' },
    xAxis: { ...axis, name: 'Seconds', nameGap: 30, min: 'dataMin', max: 'dataMax' },
    yAxis: { ...axis, name: 'Acknowledged writes per second', nameGap: 45 },
    series: [
      { ...toLine('Gossip-Raft', '#2563eb', ours), markArea },
      toLine('etcd', '#d97706', etcd),
    ],
  };
}
