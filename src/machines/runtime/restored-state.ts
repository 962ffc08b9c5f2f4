import { machines } from './registry.ts';
import { type ReplicatedState, upgradeIfLegacy } from './replicated-state.ts';
import { createSessions } from './retries/sessions.ts';

/*
 * A restored cluster must never reissue an ID from the original cluster, which may have run for
 * years after the backup. Its log therefore starts at a base index that the original cannot reach.
 * All new session IDs (which are log indexes), tokens and revisions exceed that base.
 *
 * The base is a round number, so an index such as 1000000000007 is recognisably from a restored
 * cluster. At 10,000 entries per second the original cluster needs three years to cover one step,
 * and thousands of restores fit below 2^52.
 */
const baseIndexStep = 1e12;

/**
 * Returns the index at which a restored log starts: the first multiple of `baseIndexStep` that is
 * at least one full step above the backup's index.
 */
export const restoreBaseIndex = (index: number): number =>
  (Math.floor(index / baseIndexStep) + (index % baseIndexStep === 0 ? 1 : 2)) * baseIndexStep;

/**
 * Returns the initial state of a restored cluster, with IDs continuing above `baseIndex`. Sessions
 * are dropped. A legacy state is upgraded, because no version 0.1 server will read it.
 */
export function createRestoredState(state: ReplicatedState, baseIndex: number): ReplicatedState {
  upgradeIfLegacy(state);
  return {
    ...state,
    appliedIndex: baseIndex,
    token: Math.max(state.token, baseIndex),
    sessions: createSessions(state.limits.sessions),
    states: Object.fromEntries(
      machines.map(({ slot, afterRestore }) => [
        slot.name,
        afterRestore(state.states[slot.name] ?? slot.create(), baseIndex),
      ]),
    ),
  };
}
