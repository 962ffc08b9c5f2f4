// Original file: proto/client.proto


export interface WorkRequest {
  'clusterId'?: (string);
  'want'?: (Buffer | Uint8Array | string);
  'settle'?: (string);
  'settleFollows'?: (boolean);
  'token'?: (string);
  'clusterName'?: (string);
  '_token'?: "token";
  'word'?: "want"|"settle";
}

export interface WorkRequest__Output {
  'clusterId': (string);
  'want'?: (Buffer);
  'settle'?: (string);
  'settleFollows': (boolean);
  'token'?: (string);
  'clusterName': (string);
  '_token'?: "token";
  'word'?: "want"|"settle";
}
