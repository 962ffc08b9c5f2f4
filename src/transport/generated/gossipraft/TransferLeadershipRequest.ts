// Original file: proto/client.proto


export interface TransferLeadershipRequest {
  'clusterId'?: (string);
  'to'?: (string);
  'token'?: (string);
  'clusterName'?: (string);
  '_token'?: "token";
  '_to'?: "to";
}

export interface TransferLeadershipRequest__Output {
  'clusterId': (string);
  'to'?: (string);
  'token'?: (string);
  'clusterName': (string);
  '_token'?: "token";
  '_to'?: "to";
}
