import { readFileSync } from 'node:fs';
import { join } from 'node:path';

/* The file that records how the existing containers were started: a socket path, or the CLI. */

export const composeBackendName = 'docker compose';

export const getBackendMarkerPath = (folder: string): string => join(folder, 'containers');

/** Returns undefined if no backend was recorded, or if a full disk left the file empty. */
export function readRecordedBackend(folder: string): string | undefined {
  try {
    return readFileSync(getBackendMarkerPath(folder), 'utf8').trim() || undefined;
  } catch {
    return undefined;
  }
}
