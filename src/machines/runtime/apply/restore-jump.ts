import { featureLevels } from '../../../common/feature-levels.ts';
import type { Command } from '../command.ts';
import { machines } from '../registry.ts';
import type { AppliedEntry, ReplicatedState } from '../state-types.ts';

/*
 * A backup cannot know what was issued after it, by its own cluster or by other restores. Only time
 * orders those clusters. The first command of a restored cluster therefore moves every counter to
 * its timestamp in microseconds. No counter grows by a million per second, so none overtakes the clock.
 */
const numbersPerMs = 1000;
/** The year 2096. A later clock would leave too few numbers below `counterMax`. */
const clockFloorMax = 4e15;
/** At 10,000 numbers per second, a cluster needs three years to cover this distance. */
export const restoreStep = 1e12;

/**
 * Whether the state is restored and has applied no command yet. The mark is a clock without a term,
 * which every release can store, and which the first command replaces.
 */
export const isJustRestored = ({ clock, token }: ReplicatedState): boolean =>
  clock.term === 0 && token > 0;

/** Moves all counters ahead if `command` is the first of a restored cluster. Call it before applying. */
export function jumpIfRestored(
  state: ReplicatedState,
  entry: AppliedEntry,
  command: Command,
): void {
  if (!isJustRestored(state)) return;
  const level = Math.max(state.level, command.type === 'raiseLevel' ? command.level : 0);
  if (level < featureLevels.restoreJump) return;
  const { index, term, wallMs } = entry;
  const floor = chooseFloor(findHighestNumber(state), wallMs);
  state.token = floor;
  state.sessionBase = floor - entry.index;
  state.states = Object.fromEntries(
    machines.map(({ slot, counters }) => [
      slot.name,
      Object.values(counters).reduce(
        (machineState, { jump }) => jump(machineState, floor, { index, term, wallMs, level }),
        state.states[slot.name] ?? slot.create(),
      ),
    ]),
  );
}

/** Returns the highest number that any counter has reached. */
export function findHighestNumber({ states, token, appliedIndex }: ReplicatedState): number {
  const numbers = machines.flatMap(({ slot, counters }) =>
    Object.values(counters).map(({ last }) => last(states[slot.name] ?? slot.create())),
  );
  return Math.max(token, appliedIndex, ...numbers);
}

/** Returns the number above which a restore continues, given the highest one in its data. */
export function chooseFloor(highest: number, wallMs: number): number {
  const clockFloor = wallMs * numbersPerMs;
  if (clockFloor > highest && clockFloor <= clockFloorMax) return clockFloor;
  // This clock or an earlier one is wrong. It still sets two restores of one backup apart.
  return highest + restoreStep + (clockFloor % restoreStep);
}
