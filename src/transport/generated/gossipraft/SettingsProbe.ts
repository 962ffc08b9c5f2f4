// Original file: proto/client.proto


export interface SettingsProbe {
  'values'?: ({[key: string]: string});
  'listedServers'?: (string)[];
  'awaitingRestart'?: (string)[];
  'fileError'?: (string);
  'listedNonVoters'?: (string)[];
}

export interface SettingsProbe__Output {
  'values': ({[key: string]: string});
  'listedServers': (string)[];
  'awaitingRestart': (string)[];
  'fileError': (string);
  'listedNonVoters': (string)[];
}
