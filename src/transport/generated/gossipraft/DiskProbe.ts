// Original file: proto/client.proto


export interface DiskProbe {
  'syncMs'?: (number | string);
  'freeBytes'?: (number | string);
  'totalBytes'?: (number | string);
  'error'?: (string);
}

export interface DiskProbe__Output {
  'syncMs': (number);
  'freeBytes': (number);
  'totalBytes': (number);
  'error': (string);
}
