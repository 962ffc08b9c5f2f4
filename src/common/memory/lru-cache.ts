import { LRUCache } from 'lru-cache';

/** A map that drops its least recently used values beyond a size. It reads no clock. */
export type LruCache<Key extends {}, Value extends {}> = Pick<
  LRUCache<Key, Value>,
  'get' | 'set' | 'delete' | 'keys' | 'entries' | 'size' | 'calculatedSize'
>;

/** A value is measured when it is added, so one that grows must be deleted and added again. */
export const createLruCache = <Key extends {}, Value extends { readonly sizeBytes: number }>(
  maxBytes: number,
): LruCache<Key, Value> =>
  new LRUCache<Key, Value>({ maxSize: maxBytes, sizeCalculation: ({ sizeBytes }) => sizeBytes });
