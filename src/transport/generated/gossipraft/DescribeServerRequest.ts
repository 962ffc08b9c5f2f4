// Original file: proto/client.proto


export interface DescribeServerRequest {
  'clusterId'?: (string);
  'wantsQueues'?: (boolean);
  'isBrief'?: (boolean);
  'leadsWithinMs'?: (number);
  'token'?: (string);
  'clusterName'?: (string);
  '_token'?: "token";
}

export interface DescribeServerRequest__Output {
  'clusterId': (string);
  'wantsQueues': (boolean);
  'isBrief': (boolean);
  'leadsWithinMs': (number);
  'token'?: (string);
  'clusterName': (string);
  '_token'?: "token";
}
