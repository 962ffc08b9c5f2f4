// Original file: proto/client.proto

import type { Refusal as _gossipraft_Refusal, Refusal__Output as _gossipraft_Refusal__Output } from '../gossipraft/Refusal.ts';
import type { Long } from '@grpc/proto-loader';

export interface Refused {
  'reason'?: (_gossipraft_Refusal);
  'leader'?: (string);
  'retryAfterMs'?: (number);
  'detail'?: (string);
  'clusterId'?: (string);
  'transactions'?: (number)[];
  'oldest'?: (number | string | Long);
  'violations'?: (string)[];
  '_leader'?: "leader";
  '_clusterId'?: "clusterId";
  '_oldest'?: "oldest";
}

export interface Refused__Output {
  'reason': (_gossipraft_Refusal__Output);
  'leader'?: (string);
  'retryAfterMs': (number);
  'detail': (string);
  'clusterId'?: (string);
  'transactions': (number)[];
  'oldest'?: (number);
  'violations': (string)[];
  '_leader'?: "leader";
  '_clusterId'?: "clusterId";
  '_oldest'?: "oldest";
}
