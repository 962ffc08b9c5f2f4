import { memoryMetrics } from './quota/memory-usage.ts';
import { machines } from './registry.ts';
import type { ReplicatedState } from './replicated-state.ts';

/** One gauge of a state machine, such as `locks` of the machine `keys`. */
export type MachineMetric = {
  readonly machine: string;
  readonly name: string;
  readonly value: number;
};

/** Returns the metrics of all state machines. */
export const collectMachineMetrics = ({ states }: ReplicatedState): readonly MachineMetric[] =>
  machines.flatMap(({ slot: { name: machine }, metrics }) =>
    Object.entries(metrics(states[machine] ?? {})).map(([name, value]) => ({
      machine,
      name,
      value,
    })),
  );

/** Memory usage and quota, under the machine name `memory`. */
export const collectMemoryMetrics = (state: ReplicatedState): readonly MachineMetric[] =>
  Object.entries(memoryMetrics(state)).map(([name, value]) => ({ machine: 'memory', name, value }));

/** Returns the value of one metric, or 0 if it is absent. */
export const findMetric = (
  metrics: readonly MachineMetric[],
  machine: string,
  metricName: string,
): number =>
  metrics.find(({ machine: owner, name }) => owner === machine && name === metricName)?.value ?? 0;
