import { featureLevels } from '../../common/feature-levels.ts';
import { findHighestNumber, restoreStep } from './apply/restore-jump.ts';
import { machines } from './registry.ts';
import { type ReplicatedState, upgradeIfLegacy } from './replicated-state.ts';
import { createSessions } from './retries/sessions.ts';

/*
 * A restore has two steps. This is the first, which depends only on the backup, so that each host
 * can run it alone: the log starts at a round base index that the original cluster cannot reach.
 * The second step is the new cluster's first command (`apply/restore-jump.ts`).
 */

/**
 * Returns the index at which a restored log starts: the first multiple of `restoreStep` that is
 * at least one full step above the backup's index.
 */
export const restoreBaseIndex = (index: number): number =>
  (Math.floor(index / restoreStep) + (index % restoreStep === 0 ? 1 : 2)) * restoreStep;

/** Returns the base index for a state whose log ended at `index`. */
export function chooseBaseIndex(state: ReplicatedState, index: number): number {
  // Counters that follow the clock must not be pushed ahead of it.
  if (state.level >= featureLevels.restoreJump) return restoreBaseIndex(index);
  // After an import from etcd, the revision can be far ahead of the log index.
  return restoreBaseIndex(Math.max(index, findHighestNumber(state)));
}

/**
 * Returns the initial state of a restored cluster, with IDs continuing above `baseIndex`. Sessions
 * are dropped. A legacy state is upgraded, because no version 0.1 server will read it.
 */
export function createRestoredState(state: ReplicatedState, baseIndex: number): ReplicatedState {
  upgradeIfLegacy(state);
  return {
    ...state,
    appliedIndex: baseIndex,
    clock: { ...state.clock, term: 0 },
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

/** Lists the users' data in a state, as in "keys: 3, jobs: 1". */
export function describeData({ states }: ReplicatedState): string {
  const counts = machines
    .flatMap(({ slot, countData }) => Object.entries(countData(states[slot.name] ?? slot.create())))
    .filter(([, count]) => count > 0);
  return counts.map(([noun, count]) => `${noun}: ${count}`).join(', ') || 'none';
}
