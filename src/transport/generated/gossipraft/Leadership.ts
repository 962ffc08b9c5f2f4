// Original file: proto/client.proto

import type { Long } from '@grpc/proto-loader';

export interface Leadership {
  'term'?: (number | string | Long);
  'leader'?: (string);
  'sinceWallMs'?: (number | string | Long);
}

export interface Leadership__Output {
  'term': (number);
  'leader': (string);
  'sinceWallMs': (number);
}
