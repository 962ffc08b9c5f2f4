// Original file: proto/client.proto


export interface AuthorizeRequest {
  'clusterId'?: (string);
  'permission'?: (string);
  'token'?: (string);
  'clusterName'?: (string);
  '_token'?: "token";
}

export interface AuthorizeRequest__Output {
  'clusterId': (string);
  'permission': (string);
  'token'?: (string);
  'clusterName': (string);
  '_token'?: "token";
}
