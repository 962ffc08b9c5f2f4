import { memoryMetrics } from './memory-usage.ts';
import { machines } from './registry.ts';
import type { ReplicatedState } from './replicated-state.ts';

/** One gauge of a state machine, such as `locks` of the machine `keys`. */
export type Figure = {
  readonly machine: string;
  readonly name: string;
  readonly value: number;
};

/** Returns the metrics of all state machines. */
export const figuresOf = ({ states }: ReplicatedState): readonly Figure[] =>
  machines.flatMap(({ slot: { name: machine }, figures }) =>
    Object.entries(figures(states[machine] ?? {})).map(([name, value]) => ({
      machine,
      name,
      value,
    })),
  );

/** Memory usage and quota, under the machine name `memory`. */
export const memoryFigures = (state: ReplicatedState): readonly Figure[] =>
  Object.entries(memoryMetrics(state)).map(([name, value]) => ({ machine: 'memory', name, value }));

/** Returns the value of one metric, or 0 if it is absent. */
export const figureIn = (figures: readonly Figure[], machine: string, wanted: string): number =>
  figures.find(({ machine: of, name }) => of === machine && name === wanted)?.value ?? 0;
