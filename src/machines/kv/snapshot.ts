import type { ByteReader } from '../../common/codec/byte-reader.ts';
import type { ByteString } from '../../common/codec/byte-string.ts';
import type { ByteWriter } from '../../common/codec/byte-writer.ts';
import type { Codec, ValueOf } from '../../common/codec/codec.ts';
import {
  byteString,
  count,
  fields,
  flag,
  float,
  oneOf,
  optional,
} from '../../common/codec/codecs.ts';
import { PersistentMap } from '../../common/collections/persistent-map.ts';
import { PersistentQueue } from '../../common/collections/persistent-queue.ts';
import { derived, persisted, persistedValue } from '../contract/machine.ts';
import {
  appendRevision,
  type Change,
  type ChangeSet,
  getChangeRange,
  getOldestRevision,
  type History,
} from './history.ts';
import { contentTypeCodec, internContentType } from './item.ts';
import { buildLeaseIndex } from './lease-index.ts';
import { sumMapBytes } from './memory.ts';
import { isRecord, type KeyRecord, type Tombstone } from './record.ts';
import { defaultHistoryLimits, type KeysState } from './state.ts';

const keyCodec = byteString();

/**
 * Snapshot codec for a key record. It is hand-written so that decoding can intern the content type,
 * which a million records may share.
 */
const recordCodec: Codec<KeyRecord> = {
  write: (writer: ByteWriter, record: KeyRecord): void => {
    keyCodec.write(writer, record.value);
    contentTypeCodec.write(writer, record.type);
    writer.count(record.version);
    writer.count(record.createRevision);
    writer.count(record.modRevision);
    writer.count(record.lease);
    writer.count(record.token);
    writer.count(record.place);
    writer.count(record.jump);
    writer.count(record.depth);
  },
  read: (reader: ByteReader): KeyRecord => ({
    value: keyCodec.read(reader),
    type: internContentType(contentTypeCodec.read(reader)),
    version: reader.count(),
    createRevision: reader.count(),
    modRevision: reader.count(),
    lease: reader.count(),
    token: reader.count(),
    place: reader.count(),
    jump: reader.count(),
    depth: reader.count(),
  }),
};

const versionLinkCodec = fields({
  modRevision: count(),
  /** The index in `History.changes` of the change that created this version. */
  place: count(),
  jump: count(),
  depth: count(),
});
const tombstoneCodec: Codec<Tombstone> = {
  write: versionLinkCodec.write,
  read: reader => ({ value: undefined, ...versionLinkCodec.read(reader) }),
};

const getRowKey = ({ key }: { readonly key: ByteString }): string => key;

const keys = persisted({
  row: fields({ key: keyCodec, record: recordCodec }),
  *capture(keys: PersistentMap<KeyRecord>) {
    for (const [key, record] of keys.entries()) yield { key: key as ByteString, record };
  },
  restore: rows => PersistentMap.fromSortedRows(rows, getRowKey, ({ record }) => record),
});

const deleted = persisted({
  row: fields({
    key: keyCodec,
    /** The deleted key's tombstone. */
    stone: tombstoneCodec,
  }),
  *capture(deleted: PersistentMap<Tombstone>) {
    for (const [key, stone] of deleted.entries()) yield { key: key as ByteString, stone };
  },
  restore: rows => PersistentMap.fromSortedRows(rows, getRowKey, ({ stone }) => stone),
});

/**
 * One snapshot record of the key history. A `start` record comes first, then each revision followed
 * by its key changes.
 */
type HistoryRow =
  | { readonly is: 'start'; readonly oldest: number; readonly place: number }
  | { readonly is: 'set'; readonly nowMs: number }
  | ({ readonly is: 'change' } & ValueOf<typeof changeCodec>);

const changeCodec = fields({
  key: keyCodec,
  record: optional(recordCodec),
  /** The tombstone, if the key was deleted at that version. */
  stone: optional(tombstoneCodec),
  isDelete: flag,
});

const historyRowCodec = oneOf<HistoryRow>('is', {
  start: {
    code: 1,
    shape: fields({
      oldest: count(),
      /** The index of the oldest retained change. */
      place: count(),
    }),
  },
  set: { code: 2, shape: fields({ nowMs: float }) },
  change: { code: 3, shape: changeCodec },
});

function* iterateHistoryRows(history: History): Generator<HistoryRow> {
  const { changeSets, changes } = history;
  yield { is: 'start', oldest: getOldestRevision(history), place: changes.first };
  let revision = changeSets.first;
  for (const { nowMs } of changeSets.items()) {
    yield { is: 'set', nowMs };
    const { from, end } = getChangeRange(history, revision);
    for (let changeIndex = from; changeIndex < end; changeIndex += 1) {
      const change = changes.get(changeIndex);
      if (change !== undefined) yield toChangeRow(change);
    }
    revision += 1;
  }
}

function toChangeRow({ key, before, isDelete }: Change): HistoryRow {
  const record = isRecord(before) ? before : undefined;
  const tombstone = before === undefined || isRecord(before) ? undefined : before;
  return { is: 'change', key, record, stone: tombstone, isDelete };
}

function restoreHistory(rows: readonly HistoryRow[]): History {
  let history: History = emptyHistory({ oldest: 0, place: 0 });
  let nowMs: number | undefined;
  let pendingChanges: Change[] = [];
  const flush = (): void => {
    if (nowMs !== undefined) history = appendRevision(history, nowMs, pendingChanges);
    pendingChanges = [];
  };
  for (const row of rows) {
    if (row.is === 'start') history = emptyHistory(row);
    else if (row.is === 'set') {
      flush();
      nowMs = row.nowMs;
    } else {
      const { key, record, stone: tombstone, isDelete } = row;
      pendingChanges.push({ key, before: record ?? tombstone, isDelete });
    }
  }
  flush();
  return history;
}

/** Returns an empty history whose next revision is `oldest + 1`. */
export const emptyHistory = ({
  oldest,
  place: changeIndex,
}: {
  readonly oldest: number;
  readonly place: number;
}): History => ({
  changeSets: PersistentQueue.emptyAt<ChangeSet>(oldest + 1),
  changes: PersistentQueue.emptyAt<Change>(changeIndex),
  bytes: 0,
});

const history = persisted({
  row: historyRowCodec,
  capture: iterateHistoryRows,
  restore: restoreHistory,
});

const limitsSection = persistedValue(
  fields({ setsMax: count({ min: 1 }), bytesMax: count({ min: 1 }), ageMs: count() }),
  defaultHistoryLimits,
);

export const snapshotSections = {
  keys,
  deleted,
  history,
  limits: limitsSection,
  attached: derived((state: KeysState) => buildLeaseIndex(state.keys)),
  liveBytes: derived((state: KeysState) => sumMapBytes(state.keys)),
};
