import { decodeCommand } from '../../machines/runtime/command.ts';
import { isLegacyCommand } from '../../machines/runtime/legacy/old-command.ts';
import { isOldData, isServed } from '../core/upgrading.ts';
import { type JournalSources, readLogEntries } from './journal-reader.ts';

/** What a replay of the snapshot and the whole log gives. */
export type StoredData = 'none' | 'old' | 'served';

/** Reads the log only up to the entry that makes the state served. */
export async function classifyStoredData({
  state,
  log,
  timers,
}: Pick<JournalSources, 'state' | 'log' | 'timers'> & {
  readonly log: { readonly lastIndex: number };
}): Promise<StoredData> {
  if (isServed(state)) return 'served';
  let data: StoredData = isOldData(state) ? 'old' : 'none';
  const fromIndex = Math.max(log.firstIndex, state.appliedIndex + 1);
  for await (const { kind, payload } of readLogEntries({ log, timers }, fromIndex, log.lastIndex)) {
    if (kind !== 'command') continue;
    const command = isLegacyCommand(payload) ? undefined : decodeCommand(payload);
    if (command?.type === 'raiseLevel' && isServed(command)) return 'served';
    data = 'old';
  }
  return data;
}
