import { version } from '../../common/platform/package.ts';
import { systemTimers } from '../../common/scheduling/system-timers.ts';
import type { CreatedHost } from '../../host/create-host.ts';
import { hasLegacyData, indexLegacyJournal } from '../../host/journal/legacy-journal.ts';
import type { EventLog } from '../../logging/event-log.ts';
import type { ServerStorage } from '../../storage/server-storage.ts';
import type { LoadedState } from '../snapshot/load-state.ts';

/**
 * Prepares a data directory written by version 0.1 for its upgrade. Call the returned function with
 * the host to log when the upgrade completes.
 */
export async function prepareUpgrade(
  { loaded: { state }, log, archive }: ServerStorage<LoadedState>,
  eventLog: EventLog,
): Promise<(host: CreatedHost) => void> {
  const journalSources = { state, log, archive, timers: systemTimers };
  if (!(await hasLegacyData(journalSources))) return () => undefined;
  await indexLegacyJournal(journalSources);
  eventLog.log(
    'info',
    `the data directory was written by an older version and will be upgraded to ${version} ` +
      'once all servers run that version; until then reads and writes are rejected',
  );
  return host => logWhenUpgraded(host, eventLog);
}

function logWhenUpgraded({ requests, applyLoop }: CreatedHost, eventLog: EventLog): void {
  const { state } = applyLoop;
  const unsubscribe = requests.onAdvance(() => {
    // The format of the state is unknown until the first command has been applied.
    if (state.legacy !== undefined || state.clock.term === 0) return;
    unsubscribe();
    eventLog.log('info', `the data is upgraded, as of log entry ${state.appliedIndex}`);
  });
}
