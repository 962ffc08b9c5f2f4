/**
 * The same entries in a new map, for one that entries pass through by the thousand.
 *
 * Once V8 has moved a map to its old generation, it allocates every later table of that map there.
 * Discarded tables still point at their values, so every value that has passed through survives
 * until a full collection. A new map is young again, and its values die young.
 */
export const renewed = <Key, Value>(map: ReadonlyMap<Key, Value>): Map<Key, Value> => new Map(map);
