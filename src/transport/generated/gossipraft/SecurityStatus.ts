// Original file: proto/client.proto

import type { CertificateSummary as _gossipraft_CertificateSummary, CertificateSummary__Output as _gossipraft_CertificateSummary__Output } from '../gossipraft/CertificateSummary.ts';
import type { RecentCaller as _gossipraft_RecentCaller, RecentCaller__Output as _gossipraft_RecentCaller__Output } from '../gossipraft/RecentCaller.ts';

export interface SecurityStatus {
  'mode'?: (string);
  'certificate'?: (_gossipraft_CertificateSummary | null);
  'rootFingerprint'?: (string);
  'isRevoked'?: (boolean);
  'authorities'?: (_gossipraft_CertificateSummary)[];
  'plaintextConnections'?: (string)[];
  'plaintextCallers'?: (_gossipraft_RecentCaller)[];
  'anonymousCallers'?: (_gossipraft_RecentCaller)[];
}

export interface SecurityStatus__Output {
  'mode': (string);
  'certificate': (_gossipraft_CertificateSummary__Output | null);
  'rootFingerprint': (string);
  'isRevoked': (boolean);
  'authorities': (_gossipraft_CertificateSummary__Output)[];
  'plaintextConnections': (string)[];
  'plaintextCallers': (_gossipraft_RecentCaller__Output)[];
  'anonymousCallers': (_gossipraft_RecentCaller__Output)[];
}
