import { LegacyPositionScanner } from '../../machines/runtime/legacy/old-appends.ts';
import { isLegacyCommand } from '../../machines/runtime/legacy/old-command.ts';
import { type JournalSources, readLogEntries } from './journal-reader.ts';

/**
 * Returns whether the snapshot, or the log after it, was written by version 0.1. Checking the first
 * command is enough, because legacy commands never follow current ones.
 */
export async function hasLegacyData({
  state,
  log,
  timers,
}: Pick<JournalSources, 'state' | 'log' | 'timers'> & {
  readonly log: { readonly lastIndex: number };
}): Promise<boolean> {
  if (state.legacy !== undefined) return true;
  const isLogContiguous = log.firstIndex <= state.appliedIndex + 1;
  if (!isLogContiguous || state.clock.term > 0) return false;
  for await (const entry of readLogEntries(
    { log, timers },
    state.appliedIndex + 1,
    log.lastIndex,
  )) {
    if (entry.kind === 'command') return isLegacyCommand(entry.payload);
  }
  return false;
}

/** Scans the log to locate the unarchived journal entries that a 0.1 snapshot refers to. */
export async function indexLegacyJournal({
  state,
  log,
  archive,
  timers,
}: Omit<JournalSources, 'archive'> & {
  readonly archive: { readonly lastSeq: number; readonly throughIndex: number };
}): Promise<void> {
  if (state.legacy === undefined) return;
  const { firstIndex } = log;
  const positionScanner = new LegacyPositionScanner(state.legacy.journal, { archive, firstIndex });
  if (positionScanner.fromIndex === undefined) return;
  for await (const entry of readLogEntries(
    { log, timers },
    positionScanner.fromIndex,
    state.appliedIndex,
  )) {
    positionScanner.add(entry);
  }
  positionScanner.finish();
}
