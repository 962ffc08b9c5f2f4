import type { KeyRangeQuery } from '../../machines/kv/key-range.ts';

/* The options of the methods of `TextKeys`. */

/** Selects keys by `prefix`, or from `start` up to `end`. `{ start: '', end: '' }` is all keys. */
export type KeySelector = {
  /** Selects the keys with this prefix. Cannot be combined with `start` or `end`. */
  readonly prefix?: string;
  /** Inclusive lower bound. Defaults to the first key. */
  readonly start?: string;
  /** Exclusive upper bound. If it is empty or omitted, the range has no upper bound. */
  readonly end?: string;
};

export type TextKeysOptions = { readonly timeoutMs: number };

export type TextGetOptions = { readonly revision?: number };

export type TextSetOptions = {
  /** Milliseconds after which the key expires. By default it never expires. */
  readonly ttlMs?: number;
  /** ID of a lease to attach the key to; the key is deleted when it ends. Default: none. */
  readonly lease?: number;
  /** Whether to return the previous value. Defaults to false. */
  readonly prev?: boolean;
};

export type TextReadOptions = KeySelector & { readonly limit?: number } & Partial<
    Omit<KeyRangeQuery, 'start' | 'end' | 'limit'>
  >;
