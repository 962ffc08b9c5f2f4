import { gapBeforeLog, journalOf } from '../../src/host/core/journal-reader.ts';
import { journalSlot } from '../../src/machines/journal/machine.ts';
import { createReplicatedState } from '../../src/machines/runtime/replicated-state.ts';

/**
 * A log that begins behind objects which no archive holds: others are asked for those objects and no
 * more, up to the entry before the next ones. Were that one counted as archived as well, a damaged
 * part of the log might go with it, and its objects would be nowhere.
 */
export function checkGap(): string | undefined {
  const state = createReplicatedState();
  const { places } = journalOf(state);
  const posted = { item: 0, isOfFailure: false };
  places.add({ first: 1, index: 5, ...posted });
  places.add({ first: 3, index: 9, ...posted });
  (state.states[journalSlot.name] as { lastSeq: number }).lastSeq = 4;
  const gapFrom = (firstIndex: number) =>
    gapBeforeLog({ state, log: { firstIndex }, archive: { lastSeq: 0 } } as never);
  const found = [5, 6, 9, 10].map(firstIndex => JSON.stringify(gapFrom(firstIndex)));
  const right = [
    undefined,
    { firstSeq: 1, lastSeq: 2, throughIndex: 8 },
    { firstSeq: 1, lastSeq: 2, throughIndex: 8 },
    { firstSeq: 1, lastSeq: 4, throughIndex: 9 },
  ].map(gap => JSON.stringify(gap));
  return found.join() === right.join()
    ? undefined
    : `gaps are ${found.join()}, not ${right.join()}`;
}
