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

/* What a server tells people, and whom its parts tell what happens. */

/** People are told of what happens, in the log and in the text records. */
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
    eventLog.say('info', `snapshot of entry ${index}: ${size} in ${Math.round(tookMs)} ms`);
  },
  snapshotFailed: ({ message }) =>
    eventLog.say('warn', `the log cannot be cut: ${message}; the next snapshot tries it again`),
});

/** What comes over the wire. */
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

/** What the host needs of the server around it. */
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
  const advice = 'started and added again, the server comes back with it';
  eventLog.say('info', `its data is still in ${directory}: ${advice}`);
  options.onRemoved();
}
