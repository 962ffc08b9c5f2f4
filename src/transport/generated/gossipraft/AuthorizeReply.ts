// Original file: proto/client.proto

import type { Refused as _gossipraft_Refused, Refused__Output as _gossipraft_Refused__Output } from '../gossipraft/Refused.ts';

export interface AuthorizeReply {
  'refused'?: (_gossipraft_Refused | null);
}

export interface AuthorizeReply__Output {
  'refused': (_gossipraft_Refused__Output | null);
}
