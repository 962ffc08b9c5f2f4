// Original file: proto/client.proto


export interface PeerLink {
  'peer'?: (string);
  'factAgeMs'?: (number | string);
  'isUp'?: (boolean);
  'roundTripMs'?: (number | string);
  'isUnprobed'?: (boolean);
}

export interface PeerLink__Output {
  'peer': (string);
  'factAgeMs': (number);
  'isUp': (boolean);
  'roundTripMs': (number);
  'isUnprobed': (boolean);
}
