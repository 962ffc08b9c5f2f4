/**
 * Copies a map, to reduce garbage collection work for maps with high turnover.
 *
 * Once V8 promotes a map to the old generation, it allocates all its later hash tables there.
 * Discarded tables still reference their values, which then survive until a full collection. A copy
 * starts in the young generation again.
 */
export const copyMap = <Key, Value>(map: ReadonlyMap<Key, Value>): Map<Key, Value> => new Map(map);
