import type { View } from '../../consensus/index.ts';
import type { LogIndex } from '../../consensus/state/types.ts';
import { journalSlot } from '../../machines/journal/state.ts';
import {
  captureOneMachine,
  StateBuilder,
} from '../../machines/runtime/encoding/snapshot-records.ts';
import type { ReplicatedState } from '../../machines/runtime/replicated-state.ts';
import type { PeerTrims } from '../core/environment.ts';
import type { JournalSources } from './journal-reader.ts';

/** These large tables hide nothing. */
const omittedSections = ['places', 'byBatchId'];

/** Answers a member whose log ends at `lastIndex`. */
export async function captureTrims(
  { state, timers }: Pick<JournalSources, 'state' | 'timers'>,
  view: Pick<View, 'committedPositionNear'>,
  lastIndex: LogIndex,
): Promise<PeerTrims> {
  while (state.isMidEntry) await timers.yieldToEventLoop();
  if (state.legacy !== undefined) throw new Error('the cluster is still upgrading from 0.1');
  return {
    committed: view.committedPositionNear(lastIndex),
    records: captureOneMachine(state, journalSlot.name, omittedSections),
  };
}

/** Returns a state in which all other machines are empty. */
export function restoreTrims({ records }: PeerTrims): ReplicatedState {
  const builder = new StateBuilder();
  for (const record of records) builder.add(record);
  return builder.finish();
}
