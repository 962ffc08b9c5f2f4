import { featureLevels } from '../../common/feature-levels.ts';
import { raiseLevel } from '../../machines/runtime/apply/raise-level.ts';
import type { ReplicatedState } from '../../machines/runtime/replicated-state.ts';

/* What the state of an old feature level says about the start of the journal. See `JournalStart`. */

/** Whether the log records expiries. Before that, each server dropped entries by its own limits. */
export const recordsExpiry = ({ level }: ReplicatedState): boolean =>
  level >= featureLevels.streamTrims;

/** Whether a server is damaged if it lacks an entry that no committed state hides. */
export const hasCommittedStart = ({ level }: ReplicatedState): boolean =>
  level >= featureLevels.committedJournalStart;

/** Makes the start of a state final, before a new cluster begins with it. */
export const commitStart = (state: ReplicatedState): void =>
  raiseLevel(state, { type: 'raiseLevel', level: featureLevels.committedJournalStart });

/** The highest level of a cluster that has yet to agree on the start. */
export const undecidedLevelMax = featureLevels.committedJournalStart - 1;
