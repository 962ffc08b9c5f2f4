// Original file: proto/client.proto


export interface MemberChange {
  'id'?: (string);
  'putAddress'?: (string);
  'remove'?: (boolean);
  'replaceDirectoryId'?: (string);
  'setVoter'?: (boolean);
  'change'?: "putAddress"|"remove"|"replaceDirectoryId"|"setVoter";
}

export interface MemberChange__Output {
  'id': (string);
  'putAddress'?: (string);
  'remove'?: (boolean);
  'replaceDirectoryId'?: (string);
  'setVoter'?: (boolean);
  'change'?: "putAddress"|"remove"|"replaceDirectoryId"|"setVoter";
}
