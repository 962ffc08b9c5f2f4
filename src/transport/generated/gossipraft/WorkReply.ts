// Original file: proto/client.proto

import type { Refused as _gossipraft_Refused, Refused__Output as _gossipraft_Refused__Output } from '../gossipraft/Refused.ts';

export interface WorkReply {
  'id'?: (string);
  'jobs'?: (Buffer | Uint8Array | string);
  'ended'?: (_gossipraft_Refused | null);
  'refused'?: (_gossipraft_Refused | null);
  '_jobs'?: "jobs";
}

export interface WorkReply__Output {
  'id': (string);
  'jobs'?: (Buffer);
  'ended': (_gossipraft_Refused__Output | null);
  'refused': (_gossipraft_Refused__Output | null);
  '_jobs'?: "jobs";
}
