import type { ConditionMonitor } from '../../common/conditions/monitor.ts';
import type { LogStore } from '../../storage/log-store.ts';
import type { ApplyLoop } from './apply-loop.ts';
import type { Counters } from './counters.ts';
import type { Clock, Timers } from './environment.ts';
import type { Host } from './host.ts';
import type { PendingRequests } from './pending-requests.ts';
import type { SnapshotInstaller } from './snapshot-installer.ts';
import type { Snapshotter } from './snapshotter.ts';

/** The components of a host, shared by its background tasks and request handlers. */
export type HostContext = {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly host: Host;
  readonly log: LogStore;
  readonly applyLoop: ApplyLoop;
  readonly requests: PendingRequests;
  readonly counters: Counters;
  readonly conditions: ConditionMonitor;
  readonly snapshotter: Snapshotter;
  readonly snapshots: SnapshotInstaller;
};
