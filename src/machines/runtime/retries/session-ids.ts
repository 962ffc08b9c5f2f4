import type { ReplicatedState } from '../state-types.ts';

/** Returns the ID of the session that the entry at `index` has opened. */
export const toSessionId = ({ sessionBase }: ReplicatedState, index: number): number =>
  sessionBase + index;

/** Whether only an entry that is not applied yet can open the session. */
export const isFutureSession = (state: ReplicatedState, id: number): boolean =>
  id > toSessionId(state, state.appliedIndex);
