import type { TrimBody, TrimRequest } from '../../api/journal-trim.ts';

/** `data` is the JSON text as it was stored. It is never parsed, so numbers keep their precision. */
export type Entry = { readonly seq: number; readonly term: number; readonly data: string };

export type Journal = {
  /**
   * Appends a JSON array of `count` objects exactly once, retrying for `timeoutMs`, and returns
   * their sequence numbers.
   */
  append(
    array: Buffer,
    count: number,
    timeoutMs: number,
  ): Promise<{ readonly first: number; readonly last: number }>;
  /** `firstKept` and `last` are the bounds of the whole journal. */
  read(
    from: number,
    limit: number,
  ): Promise<{ readonly entries: Entry[]; readonly firstKept: number; readonly last: number }>;
  trim(request: TrimRequest): Promise<TrimBody>;
  /** Yields each entry after a sequence number once. Reconnects for as long as it takes. */
  follow(after: number): AsyncIterable<readonly Entry[]>;
};
