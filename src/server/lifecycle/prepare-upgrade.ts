import { StartupError } from '../../common/errors/startup-error.ts';
import { servedLevelMin } from '../../common/feature-levels.ts';
import { version } from '../../common/platform/package.ts';
import { systemTimers } from '../../common/scheduling/system-timers.ts';
import { isServed, whenServed } from '../../host/core/upgrading.ts';
import type { CreatedHost } from '../../host/create-host.ts';
import { indexLegacyJournal } from '../../host/journal/legacy-journal.ts';
import { classifyStoredData } from '../../host/journal/stored-data.ts';
import type { EventLog } from '../../logging/event-log.ts';
import type { ServerStorage } from '../../storage/server-storage.ts';
import type { LoadedState } from '../snapshot/load-state.ts';

/**
 * Prepares the data of an older release for its upgrade. Call the returned function with the host to
 * log when the upgrade completes. Throws a StartupError if `heldLevel` would prevent all service.
 */
export async function prepareUpgrade(
  { loaded: { state }, log, archive }: ServerStorage<LoadedState>,
  heldLevel: number | undefined,
  eventLog: EventLog,
): Promise<(host: CreatedHost) => void> {
  const sources = { state, log, archive, timers: systemTimers };
  const data = await classifyStoredData(sources);
  if (data !== 'served' && heldLevel !== undefined && !isServed({ level: heldLevel })) {
    throw new StartupError(
      `GOSSIP_RAFT_FEATURE_LEVEL is ${heldLevel}, but ${version} serves only level ` +
        `${servedLevelMin} and above. Unset it, or set it to at least ${servedLevelMin}. A cluster ` +
        'that has reached that level cannot be rolled back below it',
    );
  }
  await indexLegacyJournal(sources);
  if (data !== 'old') return () => undefined;
  eventLog.log(
    'info',
    `the data directory was written by an older version and will be upgraded to ${version} ` +
      'once all servers run that version; until then reads and writes are rejected',
  );
  return host =>
    whenServed(host, () =>
      eventLog.log('info', `the data is upgraded, as of log entry ${state.appliedIndex}`),
    );
}
