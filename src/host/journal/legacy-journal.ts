import { LegacyPositionScanner } from '../../machines/runtime/legacy/old-appends.ts';
import { type JournalSources, readLogEntries } from './journal-reader.ts';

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
