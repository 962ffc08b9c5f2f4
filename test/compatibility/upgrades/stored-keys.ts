import assert from 'node:assert/strict';
import type { RecordingClient } from '../scenario.ts';

/* Keys that give the upgraded cluster its size. `UPGRADE_KEYS` sets their number. */

const { UPGRADE_KEYS = '1000' } = process.env;
assert.match(UPGRADE_KEYS, /^\d+$/, `UPGRADE_KEYS is "${UPGRADE_KEYS}"; pass a whole number`);
const keyCount = Number(UPGRADE_KEYS);
const groupSize = 500;

/** Sorts after the keys of the scenarios. */
export const storedPrefix = '~stored/';

function* listGroups() {
  for (let first = 0; first < keyCount; first += groupSize) {
    const prefix = `${storedPrefix}${first}/`;
    const keys = Array.from({ length: Math.min(groupSize, keyCount - first) }, (_, index) => ({
      key: prefix + String(index).padStart(3, '0'),
      value: String(first + index).padEnd(100, '.'),
    }));
    yield { prefix, keys };
  }
}

export async function writeStoredKeys(http: RecordingClient): Promise<void> {
  for (const { keys } of listGroups()) {
    const then = keys.map(pair => ({ op: 'put', ...pair }));
    await http.send('POST /v1/txn', { then });
  }
}

/** `query` selects the server to read from. */
export async function checkStoredKeys(http: RecordingClient, query: string): Promise<void> {
  for (const { prefix, keys } of listGroups()) {
    const page = await http.send<{ keys: typeof keys }>(
      `GET /v1/kv?${query}&prefix=${prefix}&limit=1000`,
    );
    assert.deepEqual(
      page.keys.map(({ key, value }) => ({ key, value })),
      keys,
    );
  }
}
