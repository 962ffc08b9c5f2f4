import { type ByteString, toBuffer } from '../../../common/codec/byte-string.ts';
import { scheduler } from '../../../common/scheduling/scheduler.ts';
import { scannedKeysMax } from '../../../machines/kv/change.ts';
import { needsRangeRead } from '../../../machines/kv/permissions.ts';
import { type KeyBounds, toKeyRange } from '../../../machines/kv/reserved.ts';
import { countKeys, type KeyEntry, scanKeys } from '../../../machines/kv/select.ts';
import type { KeysState } from '../../../machines/kv/state.ts';
import type { AccessRule } from '../../../server/access/access-control.ts';
import { dataRule } from '../../core/caller.ts';
import { etcdError } from '../../wire/errors.ts';
import { toBounds } from '../../wire/key-value.ts';
import { type Bytes, readBytes } from '../../wire/messages.ts';

const inlineScanMaxKeys = 100;

/**
 * The keys under `NAME/`, which form a lock or an election in the order of their create revisions.
 * The first key holds the lock. etcd's client-side locks use the same layout.
 */
export class Queue {
  readonly prefix: ByteString;
  readonly bounds: KeyBounds;
  /** The right to read all keys of the queue. */
  readonly rule: AccessRule;

  constructor(name: Bytes) {
    const text = readBytes(name);
    this.prefix = `${text}/` as ByteString;
    const end = `${text}0` as ByteString;
    this.bounds = toBounds({ key: toBuffer(this.prefix), range_end: toBuffer(end) });
    this.rule = dataRule(() => needsRangeRead(this.bounds));
  }

  /** Await it before a scan, so that many scans of a long queue cannot delay heartbeats. */
  whenScanIsDue(keys: KeysState): Promise<void> | undefined {
    const isLong = this.#count(keys) > inlineScanMaxKeys;
    return isLong ? scheduler.admit('etcd lock scan') : undefined;
  }

  /** Throws if the queue, with `addedCount` more keys, is too long to scan. */
  requireRoom(keys: KeysState, addedCount: number): void {
    if (this.#count(keys) + addedCount <= scannedKeysMax) return;
    throw etcdError('rangeTooLarge', `a lock or election can have at most ${scannedKeysMax} keys`);
  }

  /** Returns the first key at a retained revision, by default the newest. */
  findFirst(keys: KeysState, revision?: number): KeyEntry | undefined {
    let first: KeyEntry | undefined;
    for (const entry of this.#scan(keys, revision)) {
      if (first === undefined || entry[1].createRevision < first[1].createRevision) first = entry;
    }
    return first;
  }

  /** Returns the last key that was created before `revision`. */
  findLastBefore(keys: KeysState, revision: number): ByteString | undefined {
    let last: ByteString | undefined;
    let lastRevision = 0;
    for (const [key, { createRevision }] of this.#scan(keys)) {
      if (createRevision >= revision || createRevision <= lastRevision) continue;
      last = key;
      lastRevision = createRevision;
    }
    return last;
  }

  #scan(keys: KeysState, revision?: number): Iterable<KeyEntry> {
    this.requireRoom(keys, 0);
    return scanKeys(keys, toKeyRange(this.bounds), revision);
  }

  #count(keys: KeysState): number {
    return countKeys(keys, toKeyRange(this.bounds));
  }
}
