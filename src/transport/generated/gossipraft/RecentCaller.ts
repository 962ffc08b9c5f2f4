// Original file: proto/client.proto

import type { Long } from '@grpc/proto-loader';

export interface RecentCaller {
  'host'?: (string);
  'ageMs'?: (number | string | Long);
}

export interface RecentCaller__Output {
  'host': (string);
  'ageMs': (number);
}
