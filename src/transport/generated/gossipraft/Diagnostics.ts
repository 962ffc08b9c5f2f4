// Original file: proto/client.proto

import type { DiskProbe as _gossipraft_DiskProbe, DiskProbe__Output as _gossipraft_DiskProbe__Output } from '../gossipraft/DiskProbe.ts';
import type { BrokenLink as _gossipraft_BrokenLink, BrokenLink__Output as _gossipraft_BrokenLink__Output } from '../gossipraft/BrokenLink.ts';
import type { SettingsProbe as _gossipraft_SettingsProbe, SettingsProbe__Output as _gossipraft_SettingsProbe__Output } from '../gossipraft/SettingsProbe.ts';

export interface Diagnostics {
  'receivedAtWallMs'?: (number | string);
  'tookMs'?: (number | string);
  'disk'?: (_gossipraft_DiskProbe | null);
  'brokenLinks'?: (_gossipraft_BrokenLink)[];
  'settings'?: (_gossipraft_SettingsProbe | null);
  'checkedPeers'?: (string)[];
}

export interface Diagnostics__Output {
  'receivedAtWallMs': (number);
  'tookMs': (number);
  'disk': (_gossipraft_DiskProbe__Output | null);
  'brokenLinks': (_gossipraft_BrokenLink__Output)[];
  'settings': (_gossipraft_SettingsProbe__Output | null);
  'checkedPeers': (string)[];
}
