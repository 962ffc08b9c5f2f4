// Original file: proto/client.proto

import type { Long } from '@grpc/proto-loader';

export interface CertificateSummary {
  'subject'?: (string);
  'serial'?: (string);
  'fingerprint'?: (string);
  'expiresAtMs'?: (number | string | Long);
  'holders'?: (string)[];
}

export interface CertificateSummary__Output {
  'subject': (string);
  'serial': (string);
  'fingerprint': (string);
  'expiresAtMs': (number);
  'holders': (string)[];
}
