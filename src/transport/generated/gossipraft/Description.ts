// Original file: proto/client.proto

import type { Config as _gossipraft_Config, Config__Output as _gossipraft_Config__Output } from '../gossipraft/Config.ts';
import type { GossipEntry as _gossipraft_GossipEntry, GossipEntry__Output as _gossipraft_GossipEntry__Output } from '../gossipraft/GossipEntry.ts';
import type { Counters as _gossipraft_Counters, Counters__Output as _gossipraft_Counters__Output } from '../gossipraft/Counters.ts';
import type { Foreigner as _gossipraft_Foreigner, Foreigner__Output as _gossipraft_Foreigner__Output } from '../gossipraft/Foreigner.ts';
import type { Figure as _gossipraft_Figure, Figure__Output as _gossipraft_Figure__Output } from '../gossipraft/Figure.ts';
import type { Caller as _gossipraft_Caller, Caller__Output as _gossipraft_Caller__Output } from '../gossipraft/Caller.ts';
import type { QueueActivity as _gossipraft_QueueActivity, QueueActivity__Output as _gossipraft_QueueActivity__Output } from '../gossipraft/QueueActivity.ts';
import type { SecurityStatus as _gossipraft_SecurityStatus, SecurityStatus__Output as _gossipraft_SecurityStatus__Output } from '../gossipraft/SecurityStatus.ts';
import type { Telemetry as _gossipraft_Telemetry, Telemetry__Output as _gossipraft_Telemetry__Output } from '../gossipraft/Telemetry.ts';
import type { Diagnostics as _gossipraft_Diagnostics, Diagnostics__Output as _gossipraft_Diagnostics__Output } from '../gossipraft/Diagnostics.ts';
import type { Long } from '@grpc/proto-loader';

export interface Description {
  'server'?: (string);
  'leader'?: (string);
  'config'?: (_gossipraft_Config | null);
  'facts'?: (_gossipraft_GossipEntry)[];
  'connectedPeers'?: (string)[];
  'startedAtWallMs'?: (number | string | Long);
  'counters'?: (_gossipraft_Counters | null);
  'leaseRemainingMs'?: (number | string);
  'foreigners'?: (_gossipraft_Foreigner)[];
  'openChanges'?: (string)[];
  'isRecovering'?: (boolean);
  'damagedFiles'?: (string)[];
  'isDiskFull'?: (boolean);
  'version'?: (string);
  'commandLevel'?: (number | string | Long);
  'figures'?: (_gossipraft_Figure)[];
  'callers'?: (_gossipraft_Caller)[];
  'queues'?: (_gossipraft_QueueActivity)[];
  'staleJobTokens'?: (number | string | Long);
  'leadsTerm'?: (number | string | Long);
  'upgradeOutage'?: (string);
  'omittedQueues'?: (number);
  'security'?: (_gossipraft_SecurityStatus | null);
  'machineProblems'?: (string)[];
  'telemetry'?: (_gossipraft_Telemetry | null);
  'diagnostics'?: (_gossipraft_Diagnostics | null);
  '_leader'?: "leader";
  '_leadsTerm'?: "leadsTerm";
  '_upgradeOutage'?: "upgradeOutage";
}

export interface Description__Output {
  'server': (string);
  'leader'?: (string);
  'config': (_gossipraft_Config__Output | null);
  'facts': (_gossipraft_GossipEntry__Output)[];
  'connectedPeers': (string)[];
  'startedAtWallMs': (number);
  'counters': (_gossipraft_Counters__Output | null);
  'leaseRemainingMs': (number);
  'foreigners': (_gossipraft_Foreigner__Output)[];
  'openChanges': (string)[];
  'isRecovering': (boolean);
  'damagedFiles': (string)[];
  'isDiskFull': (boolean);
  'version': (string);
  'commandLevel': (number);
  'figures': (_gossipraft_Figure__Output)[];
  'callers': (_gossipraft_Caller__Output)[];
  'queues': (_gossipraft_QueueActivity__Output)[];
  'staleJobTokens': (number);
  'leadsTerm'?: (number);
  'upgradeOutage'?: (string);
  'omittedQueues': (number);
  'security': (_gossipraft_SecurityStatus__Output | null);
  'machineProblems': (string)[];
  'telemetry': (_gossipraft_Telemetry__Output | null);
  'diagnostics': (_gossipraft_Diagnostics__Output | null);
  '_leader'?: "leader";
  '_leadsTerm'?: "leadsTerm";
  '_upgradeOutage'?: "upgradeOutage";
}
