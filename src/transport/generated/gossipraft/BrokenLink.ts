// Original file: proto/client.proto


export interface BrokenLink {
  'peer'?: (string);
  'address'?: (string);
  'tcp'?: (string);
}

export interface BrokenLink__Output {
  'peer': (string);
  'address': (string);
  'tcp': (string);
}
