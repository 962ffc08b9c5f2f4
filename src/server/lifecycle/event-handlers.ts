import { join } from 'node:path';
import { mebibyte } from '../../common/types.ts';
import type { View } from '../../consensus/index.ts';
import type { Event } from '../../consensus/state/types.ts';
import type { HostListener, Observer } from '../../host/core/environment.ts';
import type { EventLog } from '../../logging/event-log.ts';
import type { TransportListener } from '../../transport/peer/transport.ts';
import type { Foreigners } from '../core/foreign-peers.ts';
import type { ServerOptions } from '../core/server-options.ts';
import type { TextRecords } from '../mirrors/text-mirror.ts';
import type { ServiceRecords } from '../services/service-records.ts';
import { diskSentence } from './disk-error-message.ts';

/* Callbacks that connect the host and the transport to the rest of the server. */

/** Creates the observer that forwards host events to the server log and the mirrors. */
export const observerFor = (
  standing: View,
  eventLog: EventLog,
  textRecords: TextRecords | undefined,
  serviceRecords: ServiceRecords,
): Observer => ({
  applying: () => serviceRecords.times?.applying(),
  applied: (entry, items) => {
    textRecords?.applied(entry, items, standing.role === 'leader');
    serviceRecords.applied(entry.index);
  },
  skippedTo: (index, term) => {
    textRecords?.skippedTo(index, term);
    serviceRecords.skipped();
  },
  told: event => {
    textRecords?.tell(event);
    serviceRecords.times?.told(event);
    eventLog.tell(event);
  },
  snapshotSaved: ({ index }, { sizeBytes }, tookMs) => {
    const size = `${(sizeBytes / mebibyte).toFixed(1)} MiB`;
    eventLog.say('info', `saved a snapshot at index ${index}: ${size} in ${Math.round(tookMs)} ms`);
  },
  snapshotFailed: ({ message }) =>
    eventLog.say('warn', `log compaction failed: ${message}; retrying at the next snapshot`),
});

/** Creates the listener that turns transport callbacks into consensus events. */
export const listenerFor = (
  dispatch: (event: Event) => void,
  foreigners: Foreigners,
  eventLog: EventLog,
): TransportListener => ({
  received: message => dispatch({ type: 'message', message }),
  connected: peer => dispatch({ type: 'connected', peer }),
  disconnected: () => undefined,
  connectionRefused: peer => dispatch({ type: 'connectionRefused', peer }),
  foreign: foreigner => {
    if (foreigners.note(foreigner)) eventLog.tell({ type: 'foreignCluster', ...foreigner });
  },
  refused: (address, reason) => eventLog.refused(address, reason),
});

/** Creates the listener for membership changes and fatal errors of the host. */
export const hostListenerFor = (
  options: ServerOptions,
  followMembers: () => void,
  fatal: (sentence: string) => void,
  eventLog: EventLog,
): HostListener => ({
  onConfig: followMembers,
  onRemoved: () => leaveBehind(options, eventLog),
  onHalt: fatal,
  onMetadataFailure: error => fatal(diskSentence(error, 'the metadata')),
});

function leaveBehind(options: ServerOptions, eventLog: EventLog): void {
  const directory = join(options.dataRoot, options.nodeId);
  const advice = 'to rejoin, start the server and add it to the cluster again';
  eventLog.say('info', `the removed server's data is still in ${directory}: ${advice}`);
  options.onRemoved?.();
}
