import { flag, optional } from '../../common/codec/codecs.ts';
import { changesOf, QueryRefused, type QueryView } from '../contract/machine.ts';
import { type Change, placesOf, versionAt } from './history.ts';
import { boundShape, type Item, itemOf, itemShape, revisionShape } from './item.ts';
import { storedKeyShape } from './migrated-key.ts';
import { ttlOf } from './read-range.ts';
import { isRecord, type KeyRecord } from './record.ts';
import { isWithin, type KeyRange, rangeOf } from './reserved.ts';
import { type KeysState, newestRevision, oldestRevision } from './state.ts';

/** Maximum changes scanned per call, which bounds the work even if none matches the filter. */
const lookedAtMax = 20_000;

type Wants = {
  readonly puts: boolean;
  readonly deletes: boolean;
  readonly withPrevious: boolean;
};
type WatchedChange = {
  readonly key: Change['key'];
  readonly revision: number;
  readonly item: Item | undefined;
  readonly previous: Item | undefined;
};

/** The change feed for key watches. The cursor is a revision, which is always delivered whole. */
export const changes = changesOf({
  takes: { start: boundShape, end: boundShape, puts: flag, deletes: flag, withPrevious: flag },
  gives: {
    key: storedKeyShape,
    revision: revisionShape,
    /** Omitted if the key was deleted. */
    item: optional(itemShape),
    previous: optional(itemShape),
  },
  place: newestRevision,
  after: (state: KeysState, { place, maxBytes }, filter, view) => {
    demandTold(state, place);
    const within = rangeOf(filter);
    const told: WatchedChange[] = [];
    let bytes = 0;
    let looked = 0;
    let through = place;
    while (through < newestRevision(state) && bytes < maxBytes && looked < lookedAtMax) {
      through += 1;
      const { from, end } = placesOf(state.history, through);
      looked += end - from;
      for (const change of wanted(state, { from, end }, within, filter)) {
        const one = toldOf(state, change, through, filter, view);
        told.push(one);
        bytes += one.key.length + (one.item?.bytes ?? 0) + (one.previous?.bytes ?? 0);
      }
    }
    return { changes: told, through };
  },
});

/** Throws `QueryRefused` if the changes after `cursor` have been compacted. */
function demandTold(state: KeysState, place: number): void {
  const oldest = oldestRevision(state);
  if (place >= oldest || place >= newestRevision(state)) return;
  const detail =
    `the changes of revision ${place + 1} have been compacted; only changes after revision ` +
    `${oldest} are available`;
  throw new QueryRefused('forgotten', detail, oldest);
}

function* wanted(
  { history }: KeysState,
  { from, end }: { readonly from: number; readonly end: number },
  within: KeyRange,
  { puts, deletes }: Wants,
): Generator<Change> {
  for (let place = from; place < end; place += 1) {
    const change = history.changes.get(place);
    if (change === undefined || !isWithin(within, change.key)) continue;
    // Skip a key that one transaction both created and deleted: it was never visible.
    if (change.isDelete ? deletes && isRecord(change.before) : puts) yield change;
  }
}

function toldOf(
  { keys, deleted, history }: KeysState,
  { key, before }: Change,
  revision: number,
  { withPrevious }: Wants,
  view: QueryView,
): WatchedChange {
  const newest = keys.get(key) ?? deleted.get(key);
  const version = versionAt(history, newest, revision);
  const item = (record: KeyRecord): Item =>
    itemOf(key, record, { withValue: true, ttlMs: ttlOf(record, view) });
  return {
    key,
    revision,
    item: isRecord(version) ? item(version) : undefined,
    previous: withPrevious && isRecord(before) ? item(before) : undefined,
  };
}
