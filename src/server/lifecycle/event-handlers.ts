import { join } from 'node:path';
import { formatBytes } from '../../common/format-bytes.ts';
import type { View } from '../../consensus/index.ts';
import type { Event } from '../../consensus/state/types.ts';
import type { HostListener, Observer } from '../../host/core/environment.ts';
import type { EventLog } from '../../logging/event-log.ts';
import type { TransportListener } from '../../transport/peer/transport.ts';
import type { ForeignPeerTracker } from '../core/foreign-peers.ts';
import type { ServerOptions } from '../core/server-options.ts';
import type { TextMirror } from '../mirrors/text-mirror.ts';
import type { ServiceReporter } from '../services/service-reporter.ts';
import type { Telemetry } from '../telemetry/telemetry.ts';
import { formatDiskError } from './disk-error-message.ts';

/* Callbacks that connect the Raft runtime (`Host`) and the transport to the rest of the server. */

/** Creates the observer that forwards Raft events to the server log and the text mirror. */
export const createObserver = (
  view: View,
  eventLog: EventLog,
  textMirror: TextMirror | undefined,
  { serviceReporter, telemetry }: { serviceReporter: ServiceReporter; telemetry: Telemetry },
): Observer => ({
  appending: entries => telemetry.appended(entries),
  applying: () => {
    serviceReporter.times?.applying();
    telemetry.applying();
  },
  applied: (entry, items) => {
    telemetry.applied(entry.index, items.length);
    textMirror?.applied(entry, items, view.role === 'leader');
    serviceReporter.applied(entry.index);
  },
  skippedTo: (index, term) => {
    textMirror?.skippedTo(index, term);
    serviceReporter.skipped();
  },
  onEvent: event => {
    telemetry.onEvent(event);
    textMirror?.emit(event);
    serviceReporter.times?.onEvent(event);
    eventLog.emit(event);
  },
  snapshotSaved: ({ index }, { sizeBytes }, durationMs) => {
    eventLog.log(
      'info',
      `saved a snapshot at index ${index}: ${formatBytes(sizeBytes)} in ${Math.round(durationMs)} ms`,
    );
  },
  snapshotFailed: ({ message }) =>
    eventLog.log('warn', `log compaction failed: ${message}; retrying at the next snapshot`),
  journalRepairReported: (level, text) => eventLog.log(level, text),
  retentionTrimmed: (before, prefix) => {
    const subject = prefix ? `of the group ${JSON.stringify(prefix)}` : 'by its limits';
    eventLog.log('info', `retention trimmed journal entries ${subject} before ${before}`);
  },
  retentionFailed: ({ message }) =>
    eventLog.log('warn', `cannot delete old journal entries yet: ${message}; retrying`),
});

/** Creates the listener that turns transport callbacks into consensus events. */
export const createTransportListener = (
  dispatch: (event: Event) => void,
  { foreignPeers, telemetry }: { foreignPeers: ForeignPeerTracker; telemetry: Telemetry },
  eventLog: EventLog,
): TransportListener => ({
  received: message => {
    dispatch({ type: 'message', message });
    telemetry.received();
  },
  connected: peer => dispatch({ type: 'connected', peer }),
  disconnected: () => undefined,
  connectionRefused: peer => dispatch({ type: 'connectionRefused', peer }),
  foreign: peer => {
    if (foreignPeers.record(peer)) eventLog.emit({ type: 'foreignCluster', ...peer });
  },
  refused: (address, reason) => eventLog.refused(address, reason),
  connectFailed: (peer, reason) => eventLog.log('warn', `cannot connect to ${peer}: ${reason}`),
});

/** Creates the listener for membership changes and fatal errors of the Raft runtime. */
export const createHostListener = (
  options: ServerOptions,
  updateAddresses: () => void,
  reportFatal: (message: string) => void,
  eventLog: EventLog,
): HostListener => ({
  onConfig: updateAddresses,
  onRemoved: () => handleRemoval(options, eventLog),
  onHalt: reportFatal,
  onMetadataFailure: error => reportFatal(formatDiskError(error, 'the metadata')),
});

function handleRemoval(options: ServerOptions, eventLog: EventLog): void {
  const directory = join(options.dataRoot, options.nodeId);
  const advice = 'to rejoin, start the server and add it to the cluster again';
  eventLog.log('info', `the removed server's data is still in ${directory}: ${advice}`);
  options.onRemoved?.();
}
