import { type KeyRangeQuery, keyRange } from '../../machines/kv/key-range.ts';

/** Builds a `keys.range` query from a caller's options. An undefined option gets its default. */
export function buildRangeQuery(options: Parameters<typeof keyRange>[0]): KeyRangeQuery {
  const defined = Object.entries(options).filter(([, value]) => value !== undefined);
  return keyRange({ ...Object.fromEntries(defined), limit: options.limit });
}
