// Original file: proto/client.proto


export interface EntryTimes {
  'durableMs'?: (number | string);
  'committedMs'?: (number | string);
  'appliedMs'?: (number | string);
}

export interface EntryTimes__Output {
  'durableMs': (number);
  'committedMs': (number);
  'appliedMs': (number);
}
