// Original file: proto/client.proto

import type { Long } from '@grpc/proto-loader';

export interface DescribeServerRequest {
  'clusterId'?: (string);
  'wantsQueues'?: (boolean);
  'isBrief'?: (boolean);
  'leadsWithinMs'?: (number);
  'wantsDiagnostics'?: (boolean);
  'token'?: (string);
  'clusterName'?: (string);
  'tracedIndex'?: (number | string | Long);
  '_token'?: "token";
}

export interface DescribeServerRequest__Output {
  'clusterId': (string);
  'wantsQueues': (boolean);
  'isBrief': (boolean);
  'leadsWithinMs': (number);
  'wantsDiagnostics': (boolean);
  'token'?: (string);
  'clusterName': (string);
  'tracedIndex': (number);
  '_token'?: "token";
}
