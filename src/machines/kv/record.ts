import type { ByteString } from '../../common/codec/byte-string.ts';

/** Links one version of a key to its earlier versions. */
export type VersionLink = {
  /** The revision that created this version. */
  readonly modRevision: number;
  /** Index in `History.changes` of the change that created this version from the previous one. */
  readonly place: number;
  /**
   * Skip pointer to a change that holds a much older version, so that any of n versions is
   * reachable in O(log n) steps (Myers 1983). It is an index rather than a reference, so compaction
   * can drop old changes without visiting their keys.
   */
  readonly jump: number;
  /** Number of earlier versions, including compacted ones. */
  readonly depth: number;
};

/** A key's value and metadata. */
export type KeyRecord = VersionLink & {
  readonly value: ByteString;
  /** The content type of the value, as supplied by the client. */
  readonly type: string;
  /** Number of writes to the key, starting at 1 when it is created. */
  readonly version: number;
  readonly createRevision: number;
  /** ID of the lease that the key is attached to, or 0 for none. */
  readonly lease: number;
  /** The fencing token if the key represents a lock, otherwise 0. */
  readonly token: number;
};

/** Marks a key as deleted from `modRevision` on. */
export type Tombstone = VersionLink & { readonly value: undefined };

export type KeyVersion = KeyRecord | Tombstone;

export const isRecord = (version: KeyVersion | undefined): version is KeyRecord =>
  version?.value !== undefined;
