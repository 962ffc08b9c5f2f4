import { endOfKey, toBuffer } from '../../common/codec/byte-string.ts';
import { binarySearch } from '../../common/collections/binary-search.ts';
import { scheduler } from '../../common/scheduling/scheduler.ts';
import { mebibyte } from '../../common/types.ts';
import type { PendingRequests } from '../../host/core/pending-requests.ts';
import type { States } from '../../machines/contract/draft.ts';
import { getLeasesState } from '../../machines/etcd/leases.ts';
import { getKeysState } from '../../machines/etcd/state.ts';
import { getChangeRange } from '../../machines/kv/history.ts';
import { compareKeys, newestRevision, oldestRevision } from '../../machines/kv/state.ts';
import type { AliasTable } from '../../machines/leases/aliases.ts';
import { ChangePage } from '../../machines/runtime/change-page.ts';
import { changesInParts } from '../../machines/runtime/query.ts';
import type { WatchChange, WatchFilter } from '../../machines/runtime/registry.ts';
import { toKeyValue } from '../wire/key-value.ts';
import { encode } from '../wire/messages.ts';
import { messageType } from '../wire/schema.ts';

const watchResponse = messageType('WatchResponse');
/** By number, because protobufjs does not encode an enum's name. */
const deleteEventType = 1;
/** A response ends with the revision at which it reaches this size. */
const pageMaxBytes = mebibyte / 2;
/** Watchers that are up to date outlive this many compactions between two flushes. */
const uncompactedStatesMax = 8;
export const noQueryContext = { nowMs: 0, wallMs: 0, leaseRemainingMs: () => undefined };

export type Subscription = {
  readonly filter: WatchFilter<'keys'>;
  /** Called when a change after `revision` may match. No earlier one did since the last call. */
  wake(revision: number): void;
};

/** A stream with responses to send. */
export type Sender = {
  /** Sends what it can in the time slice of all watches. To continue later, it calls `schedule`. */
  flush(): void;
  /** Called if `flush` throws. */
  fail(error: unknown): void;
};

/** Each of its changes is encoded as a WatchResponse without other fields. */
export type EventPage = ChangePage<WatchChange<'keys'>, Uint8Array>;

/**
 * Scans new changes once for all of a member's watchers, and wakes only those that they concern. A
 * watcher then reads its events from the key history, so a slow client costs no memory.
 */
export class WatchHub {
  readonly #getStates: () => States;
  readonly #requests: Pick<PendingRequests, 'awaitCommits'>;
  readonly #byKey = new Map<string, Set<Subscription>>();
  readonly #ranges = new Set<Subscription>();
  readonly #senders = new Set<Sender>();
  /** The pages of the current flush, which watchers with equal filters share. */
  readonly #pages = new Map<string, EventPage>();
  /** The page that is being collected over several turns. */
  #largePage: EventPage | undefined;
  #lastStates: States;
  /** The states before recent compactions, kept until the woken watchers have had their turn. */
  #uncompactedStates: readonly States[] = [];
  #size = 0;
  #revision = 0;

  constructor(getStates: () => States, requests: Pick<PendingRequests, 'awaitCommits'>) {
    this.#requests = requests;
    this.#getStates = getStates;
    this.#lastStates = getStates();
  }

  get size(): number {
    return this.#size;
  }

  /** Wakes the subscriptions that new changes concern, and returns the newest revision. */
  sync(): number {
    this.#lastStates = this.#getStates();
    return this.#scan(this.#lastStates);
  }

  /** Call it after each log entry, so that a compaction cancels no watcher that was up to date. */
  onEntry(): void {
    const before = this.#lastStates;
    this.#lastStates = this.#getStates();
    if (this.#size === 0 || getOldest(before) === getOldest(this.#lastStates)) return;
    this.#scan(before);
    if (this.#senders.size > 0)
      this.#uncompactedStates = [...this.#uncompactedStates, before].slice(-uncompactedStatesMax);
  }

  /** Returns a state that has the changes right after `cursor`, or undefined if they are gone. */
  findStates(cursor: number): States | undefined {
    const current = this.#getStates();
    if (getOldest(current) <= cursor) return current;
    return this.#uncompactedStates.findLast(
      states => getOldest(states) <= cursor && cursor < newestRevision(getKeysState(states)),
    );
  }

  #scan(states: States): number {
    const keys = getKeysState(states);
    const previous = this.#revision;
    this.#revision = newestRevision(keys);
    if (this.#revision === previous || this.#size === 0) return this.#revision;
    if (previous < oldestRevision(keys)) {
      // The changes are compacted, so any watcher may have missed one.
      for (const subscriptions of [this.#ranges, ...this.#byKey.values()]) {
        for (const subscription of subscriptions) subscription.wake(previous);
      }
    } else {
      const { from } = getChangeRange(keys.history, previous + 1);
      const changedKeys = Array.from(keys.history.changes.items(from), ({ key }) => key);
      this.#wakeMatching(changedKeys.sort(compareKeys), previous);
    }
    return this.#revision;
  }

  /** Call `sync` first. Returns a function that unsubscribes; call it once. */
  subscribe(subscription: Subscription): () => void {
    const { start, end } = subscription.filter;
    const isSingleKey = end === endOfKey(start);
    const subscriptions = isSingleKey ? (this.#byKey.get(start) ?? new Set()) : this.#ranges;
    if (isSingleKey) this.#byKey.set(start, subscriptions);
    subscriptions.add(subscription);
    this.#size += 1;
    const stopAwaiting = this.#requests.awaitCommits();
    return () => {
      stopAwaiting();
      this.#size -= 1;
      subscriptions.delete(subscription);
      if (isSingleKey && subscriptions.size === 0) this.#byKey.delete(start);
    };
  }

  schedule(sender: Sender): void {
    this.#senders.add(sender);
    scheduler.defer(this.#flush);
  }

  /** Returns the page of events after `cursor`, during a flush. The caller reads its parts. */
  openPage(filter: WatchFilter<'keys'>, cursor: number): EventPage {
    const { start, end, puts, deletes, withPrevious } = filter;
    const cacheKey = `${cursor} ${puts} ${deletes} ${withPrevious} ${start.length} ${start}${end}`;
    let page = this.#pages.get(cacheKey);
    if (page === undefined) {
      const states = this.findStates(cursor) ?? this.#getStates();
      const { aliases } = getLeasesState(states);
      const from = { cursor, maxBytes: pageMaxBytes };
      const parts = changesInParts(states, 'keys', from, filter, noQueryContext);
      page = new ChangePage(parts, change => encodeEvent(change, aliases));
      this.#pages.set(cacheKey, page);
    }
    return page;
  }

  /**
   * Returns whether a page may be read beyond its first part. Only one may at a time, or watchers
   * with different filters would each hold a partial copy of a very large revision.
   */
  startLargeRead(page: EventPage): boolean {
    if (!page.isComplete) this.#largePage ??= page;
    return page.isComplete || this.#largePage === page;
  }

  #wakeMatching(sortedKeys: readonly string[], revision: number): void {
    for (const key of sortedKeys) {
      for (const subscription of this.#byKey.get(key) ?? []) subscription.wake(revision);
    }
    for (const subscription of this.#ranges) {
      const { start, end } = subscription.filter;
      const first = binarySearch(0, sortedKeys.length, index => (sortedKeys[index] ?? '') >= start);
      const key = sortedKeys[first];
      if (key !== undefined && (end === '' || key < end)) subscription.wake(revision);
    }
  }

  readonly #flush = (): void => {
    for (const sender of [...this.#senders]) {
      // The senders that are left stay first in line.
      if (scheduler.isOver) {
        this.schedule(sender);
        break;
      }
      this.#senders.delete(sender);
      try {
        sender.flush();
      } catch (error) {
        sender.fail(error);
      }
    }
    if (this.#senders.size === 0) this.#uncompactedStates = [];
    // The watchers that began the large page may have gone, and others wait for it to end.
    if (this.#senders.size === 0 || this.#largePage?.readPart() !== undefined)
      this.#largePage = undefined;
    for (const [key, page] of this.#pages) if (page !== this.#largePage) this.#pages.delete(key);
  };
}

const getOldest = (states: States): number => oldestRevision(getKeysState(states));

function encodeEvent({ key, revision, item, previous }: WatchChange<'keys'>, aliases: AliasTable) {
  const event = {
    type: item === undefined ? deleteEventType : undefined,
    kv: item ? toKeyValue(key, item, aliases) : { key: toBuffer(key), mod_revision: revision },
    prev_kv: previous && toKeyValue(key, previous, aliases),
  };
  return encode(watchResponse, { events: [event] });
}
