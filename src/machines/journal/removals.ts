import { PersistentMap } from '../../common/collections/persistent-map.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import type { CounterRule } from '../contract/machine.ts';
import { addMark, type DeletionMarks } from './deletion-marks.ts';
import { toFloorKey } from './floors.ts';
import { findGroupFloor, type GroupFloor, listPrefixes } from './groups.ts';
import { countTrims, type StreamTrim } from './retention-state.ts';
import type { JournalState } from './state.ts';

/*
 * A removal is a trim, or a step of a rule or a limit. Removals are numbered, so that a reader can
 * disregard those that preceded its first page. Until the first one at the feature level
 * `deletionMarks`, only the listed trims are numbered, and the deleted streams are estimated.
 */

export const countRemovals = (journal: Pick<JournalState, 'removalCount' | 'trims'>): number =>
  journal.removalCount || countTrims(journal);

/** A restore moves the count ahead, so that no `asOf` of the lost cluster covers a later removal. */
export const removalCounter: CounterRule<JournalState> = {
  last: ({ removalCount }) => removalCount,
  jump: (journal, floor, { level }) =>
    level < featureLevels.deletionMarks ? journal : advanceRemovals(journal, floor),
};

export function advanceRemovals(journal: JournalState, count: number): JournalState {
  return {
    ...journal,
    removalCount: Math.max(countRemovals(journal), count),
    deletionMarks: getDeletionMarks(journal),
    unmarkedFloors: getUnmarkedFloors(journal),
  };
}

const marksOfTrims = new WeakMap<readonly StreamTrim[], DeletionMarks>();

export function getDeletionMarks({
  removalCount,
  deletionMarks,
  trims,
}: JournalState): DeletionMarks {
  if (removalCount > 0) return deletionMarks;
  const marks =
    marksOfTrims.get(trims) ??
    trims
      .map(trim => ({ key: toFloorKey(trim), last: trim.before - 1, removal: trim.number }))
      .reduce<DeletionMarks>(addMark, PersistentMap.empty());
  marksOfTrims.set(trims, marks);
  return marks;
}

/** Returns the floors below which rules and limits may have deleted streams without a mark. */
export function getUnmarkedFloors(journal: JournalState): readonly GroupFloor[] {
  const { removalCount, unmarkedFloors, groupFloors, forgottenBefore } = journal;
  if (removalCount > 0) return unmarkedFloors;
  return listPrefixes(groupFloors).map(prefix => ({
    prefix,
    before: Math.max(forgottenBefore, findGroupFloor(groupFloors, prefix)),
  }));
}
