import type { ReplicatedState } from '../../machines/runtime/replicated-state.ts';
import type { ApplyLoop } from './apply-loop.ts';

/*
 * The apply loop can pause in the middle of an entry. The state then shows the previous entry, except
 * for its mutable tables, which hold changes that may still be undone. Code that reveals or copies
 * those tables must therefore wait for the entry to end.
 */

type Loop = Pick<ApplyLoop, 'state' | 'afterEntry'>;

/** The index of the half-applied entry, or 0 if there is none. */
export const halfAppliedIndex = ({ appliedIndex, isMidEntry }: ReplicatedState): number =>
  isMidEntry ? appliedIndex + 1 : 0;

/** Calls `run` now, or as soon as the half-applied entry has ended. Calls keep their order. */
export function whenWhole(loop: Loop, run: () => void): void {
  if (loop.state.isMidEntry) loop.afterEntry(run);
  else run();
}

/** Resolves when the half-applied entry has ended. Check `isMidEntry` again after the wait. */
export const waitForEntry = (loop: Loop): Promise<void> =>
  new Promise(resolve => whenWhole(loop, resolve));
