// Original file: proto/client.proto

import type { Long } from '@grpc/proto-loader';

export interface WatchRequest {
  'clusterId'?: (string);
  'machine'?: (string);
  'filter'?: (Buffer | Uint8Array | string);
  'after'?: (number | string | Long);
  'token'?: (string);
  'clusterName'?: (string);
  '_token'?: "token";
  '_after'?: "after";
}

export interface WatchRequest__Output {
  'clusterId': (string);
  'machine': (string);
  'filter': (Buffer);
  'after'?: (number);
  'token'?: (string);
  'clusterName': (string);
  '_token'?: "token";
  '_after'?: "after";
}
