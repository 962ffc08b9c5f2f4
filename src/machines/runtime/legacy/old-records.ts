import { MalformedBytes } from '../../../common/codec/byte-reader.ts';
import { type ByteString, decodeUtf8Bytes } from '../../../common/codec/byte-string.ts';
import { murmur3 } from '../../../common/codec/murmur3.ts';
import { PersistentMap } from '../../../common/collections/persistent-map.ts';
import type { LogClock } from '../apply/log-clock.ts';
import { addLegacyRecord, addPage, type LegacyIdempotencyPage } from './old-idempotency.ts';
import type { LegacyCheckpoint } from './old-journal.ts';
import { type LegacyLock, type LegacyRecord, restoreContents } from './old-key-values.ts';
import type { LegacyBatchLocation, LegacyResult } from './old-result.ts';
import { addResult, type LegacySession } from './old-sessions.ts';
import { createLegacyState, type LegacyLimits, type LegacyState } from './old-state.ts';

/* Reads the state records of snapshot format 1 and of backup formats up to 2. */

const openBraceByte = '{'.charCodeAt(0);
const keysRecordPrefix = Buffer.from('{"t":"keys"');

/** A legacy record is JSON. A current record starts with a machine code, which is never `{`. */
export const isLegacyRecord = (record: Uint8Array): boolean => record[0] === openBraceByte;

/**
 * Counts the keys in a record. Checks the type prefix first, to avoid parsing other large records.
 */
export function countLegacyKeys(record: Uint8Array): number {
  if (
    !decodeUtf8Bytes(record.subarray(0, keysRecordPrefix.length)).startsWith(
      keysRecordPrefix.toString(),
    )
  ) {
    return 0;
  }
  const { items } = JSON.parse(decodeUtf8Bytes(record)) as { readonly items: readonly unknown[] };
  return items.length;
}

type KeyRow = readonly [
  key: ByteString,
  value: ByteString,
  type: string,
  version: number,
  createRevision: number,
  modRevision: number,
  expiresAtMs: number | null,
];
/** An idempotency record of version 0.1, dated by its log entry's timestamp. */
type TimestampedRecord = { readonly placement: LegacyBatchLocation; readonly wallMs: number };

/** The first record of a legacy snapshot. */
export type LegacyStateHeader = {
  readonly t: 'head';
  readonly appliedIndex: number;
  readonly clock: LogClock;
  readonly lastSeq: number;
  /** Absent in snapshots of version 0.1. */
  readonly idempotency?: { readonly maxBytes: number; readonly forgottenAtMs?: number };
};

type LegacyStateRecord =
  | LegacyStateHeader
  | { readonly t: 'session'; readonly id: number; readonly floor: number }
  | { readonly t: 'answers'; readonly items: readonly (readonly [number, LegacyResult])[] }
  | { readonly t: 'uses'; readonly items: readonly (readonly [string, TimestampedRecord])[] }
  | ({ readonly t: 'idempotency' } & LegacyIdempotencyPage)
  | { readonly t: 'batches'; readonly items: readonly (readonly [string, LegacyBatchLocation])[] }
  | { readonly t: 'checkpoints'; readonly items: readonly LegacyCheckpoint[] }
  | { readonly t: 'withoutEffect' | 'failureTaken'; readonly items: readonly number[] }
  | { readonly t: 'keys'; readonly items: readonly KeyRow[] }
  | { readonly t: 'locks'; readonly items: readonly (readonly [string, LegacyLock])[] }
  /** The changes of one revision. Ignored, because key history is not migrated. */
  | { readonly t: 'version' };

const toRecord = ([, value, type, version, createRevision, modRevision, expiresAtMs]: KeyRow) => ({
  value,
  type,
  version,
  createRevision,
  modRevision,
  expiresAtMs: expiresAtMs ?? undefined,
});

/** Rebuilds a legacy state from its snapshot records, which must be added in order. */
export class LegacyStateBuilder {
  readonly #state: LegacyState;
  readonly #keys: (readonly [string, LegacyRecord])[] = [];
  readonly #locks: (readonly [string, LegacyLock])[] = [];
  #session: LegacySession | undefined;
  #appliedIndex = 0;
  #lastRecordAtMs = Number.NEGATIVE_INFINITY;

  constructor(limits?: LegacyLimits) {
    this.#state = createLegacyState(limits);
  }

  /** Adds the next record. Throws `MalformedBytes` if it is invalid. */
  add(record: Uint8Array): void {
    let parsedRecord: LegacyStateRecord;
    try {
      parsedRecord = JSON.parse(decodeUtf8Bytes(record)) as LegacyStateRecord;
    } catch {
      throw new MalformedBytes('a legacy snapshot record is not valid JSON');
    }
    this.#add(parsedRecord);
  }

  #add(record: LegacyStateRecord): void {
    switch (record.t) {
      case 'head':
        this.#readHeader(record);
        break;
      case 'session':
        this.#session = { answers: new Map(), floor: record.floor, valueBytes: 0 };
        this.#state.sessions.byId.set(record.id, this.#session);
        break;
      case 'answers':
        for (const [sequence, result] of record.items) {
          if (this.#session === undefined) break;
          addResult(this.#state.sessions, this.#session, sequence, result);
        }
        break;
      case 'keys':
        for (const row of record.items) this.#keys.push([row[0], toRecord(row)]);
        break;
      case 'locks':
        for (const item of record.items) this.#locks.push(item);
        break;
      case 'version':
        break;
      default:
        this.#addListRecord(record);
    }
  }

  #addListRecord(
    record: Exclude<
      LegacyStateRecord,
      { t: 'head' | 'session' | 'answers' | 'keys' | 'locks' | 'version' }
    >,
  ): void {
    const { uses: idempotencyTable, journal } = this.#state;
    switch (record.t) {
      case 'uses':
        for (const [key, entry] of record.items) this.#addIdempotencyRecord(key, entry);
        break;
      case 'idempotency':
        addPage(idempotencyTable, record);
        break;
      case 'batches':
        for (const [id, batchLocation] of record.items) journal.byBatchId.set(id, batchLocation);
        break;
      case 'checkpoints':
        for (const checkpoint of record.items) journal.counting.checkpoints.push(checkpoint);
        break;
      case 'withoutEffect':
      case 'failureTaken':
        for (const index of record.items) journal.counting[record.t].push(index);
        break;
      default:
        throw new MalformedBytes('a legacy snapshot record has an unknown kind');
    }
  }

  #addIdempotencyRecord(
    key: string,
    { placement: batchLocation, wallMs }: TimestampedRecord,
  ): void {
    const { uses: idempotencyTable, clock } = this.#state;
    const atMs = clock.nowMs - Math.max(0, clock.wallMs - wallMs);
    this.#lastRecordAtMs = Math.max(this.#lastRecordAtMs, atMs);
    addLegacyRecord(idempotencyTable, {
      hash: murmur3(key),
      placement: batchLocation,
      atMs: this.#lastRecordAtMs,
    });
  }

  #readHeader({ appliedIndex, clock, lastSeq, idempotency }: LegacyStateHeader): void {
    this.#appliedIndex = appliedIndex;
    this.#state.clock = clock;
    this.#state.journal.lastSeq = lastSeq;
    Object.assign(this.#state.uses, idempotency);
  }

  /** Returns the state. Call it after adding all records. */
  finish(): { readonly state: LegacyState; readonly appliedIndex: number } {
    const locks = PersistentMap.fromSorted(this.#locks);
    this.#state.contents = restoreContents(PersistentMap.fromSorted(this.#keys), locks);
    return { state: this.#state, appliedIndex: this.#appliedIndex };
  }
}
