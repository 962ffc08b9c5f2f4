import type { ValueOf } from '../../common/codec/codec.ts';
import { count, fields, text } from '../../common/codec/codecs.ts';
import type { PersistentMap } from '../../common/collections/persistent-map.ts';
import { type StreamFilter, streamNameMaxBytes } from '../../common/journal-filter.ts';

/*
 * A floor hides the start of a stream, or of all streams with a prefix. A stream that is trimmed
 * whole needs none: it leaves the table of streams, so that neither its name nor its memory remains.
 */

export const floorCodec = fields({ key: text({ max: streamNameMaxBytes + 1 }), before: count() });
export type Floor = ValueOf<typeof floorCodec>;
export const floorRowBytes = 200;

/** No name contains the terminator, so a stream's key is a prefix of no other key. */
export const toFloorKey = ({ stream, prefix = '' }: StreamFilter): string =>
  stream === undefined ? prefix : `${stream}\0`;

export const fromFloorKey = (key: string): StreamFilter =>
  key.endsWith('\0') ? { stream: key.slice(0, -1) } : { prefix: key };

/** Returns the highest floor that covers all streams of a filter, or 1. */
export function findFloor(floors: PersistentMap<Floor>, filter: StreamFilter): number {
  let before = 1;
  if (floors.size === 0) return before;
  for (const floor of listCovering(floors, toFloorKey(filter)))
    before = Math.max(before, floor.before);
  return before;
}

/** Returns the rows whose keys are prefixes of a key. */
export function listCovering<Row extends object>(rows: PersistentMap<Row>, start: string): Row[] {
  const covering: Row[] = [];
  for (let key = start; ;) {
    // Every stored prefix of the key is also a prefix of the nearest row at or before the key.
    const [nearest] = rows.entriesBefore(`${key}\0`);
    if (nearest === undefined) return covering;
    const [nearestKey, row] = nearest;
    if (key.startsWith(nearestKey)) covering.push(row);
    if (nearestKey === '') return covering;
    let length = 0;
    while (length < nearestKey.length - 1 && nearestKey[length] === key[length]) length += 1;
    key = key.slice(0, length);
  }
}
