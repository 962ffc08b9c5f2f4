import type { Entry, LogIndex } from '../../src/consensus/state/types.ts';
import type { LogStore } from '../../src/storage/log-store.ts';
import { entry } from './crash-points.ts';

export const entriesFrom = (first: number, count: number, term = 1): Entry[] =>
  Array.from({ length: count }, (_, offset) => entry(first + offset, term));
export const read = (store: LogStore, from: number, through: number, maxBytes = 1e9) =>
  store.read({ fromIndex: from as LogIndex, throughIndex: through as LogIndex, maxBytes });
export const readAll = (store: LogStore): Promise<Entry[]> => readFrom(store, 1);
export async function readFrom(store: LogStore, first: number): Promise<Entry[]> {
  const entries: Entry[] = [];
  while (first + entries.length <= store.lastIndex) {
    const batch = await read(store, first + entries.length, store.lastIndex);
    if (batch.length === 0) break;
    entries.push(...batch);
  }
  return entries;
}
export const toComparable = (entries: readonly Entry[]) =>
  entries.map(({ payload, ...rest }) => ({
    ...rest,
    payload: Buffer.from(payload).toString('hex'),
  }));
