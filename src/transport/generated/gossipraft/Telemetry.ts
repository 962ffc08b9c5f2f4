// Original file: proto/client.proto

import type { Durations as _gossipraft_Durations, Durations__Output as _gossipraft_Durations__Output } from '../gossipraft/Durations.ts';
import type { Leadership as _gossipraft_Leadership, Leadership__Output as _gossipraft_Leadership__Output } from '../gossipraft/Leadership.ts';
import type { PeerLink as _gossipraft_PeerLink, PeerLink__Output as _gossipraft_PeerLink__Output } from '../gossipraft/PeerLink.ts';
import type { EntryTimes as _gossipraft_EntryTimes, EntryTimes__Output as _gossipraft_EntryTimes__Output } from '../gossipraft/EntryTimes.ts';
import type { Long } from '@grpc/proto-loader';

export interface Telemetry {
  'diskSync'?: (_gossipraft_Durations | null);
  'replication'?: ({[key: string]: _gossipraft_Durations});
  'commit'?: (_gossipraft_Durations | null);
  'apply'?: (_gossipraft_Durations | null);
  'writes'?: (number | string | Long);
  'leaders'?: (_gossipraft_Leadership)[];
  'syncReason'?: (string);
  'links'?: (_gossipraft_PeerLink)[];
  'tracedEntry'?: (_gossipraft_EntryTimes | null);
}

export interface Telemetry__Output {
  'diskSync': (_gossipraft_Durations__Output | null);
  'replication': ({[key: string]: _gossipraft_Durations__Output});
  'commit': (_gossipraft_Durations__Output | null);
  'apply': (_gossipraft_Durations__Output | null);
  'writes': (number);
  'leaders': (_gossipraft_Leadership__Output)[];
  'syncReason': (string);
  'links': (_gossipraft_PeerLink__Output)[];
  'tracedEntry': (_gossipraft_EntryTimes__Output | null);
}
