import { getJournal } from '../../host/journal/journal-reader.ts';
import type { ReplicatedState } from '../../machines/runtime/replicated-state.ts';
import { describeData } from '../../machines/runtime/restored-state.ts';

/** Describes a new cluster's data, and where the readers of its journal must continue. */
export function describeRestored(state: ReplicatedState): string {
  const { lastSeq } = getJournal(state);
  return (
    `data in the new cluster: ${describeData(state)}\n` +
    `the last journal number is ${lastSeq}; a reader that is past it must continue from ${lastSeq + 1}`
  );
}
