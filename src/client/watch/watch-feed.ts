import type { RemovalReport } from '../../common/journal-position.ts';
import type { WatchChange, WatchName } from '../../machines/runtime/registry.ts';
import { PrefixIndex } from './prefix-index.ts';
import { matchScopes } from './removal-routing.ts';
import type { WatchRouting } from './watch-routing.ts';
import type { WatchSpec } from './watch-stream.ts';

type AnyChange = WatchChange<WatchName>;

export type FeedSubscriber = {
  readonly spec: WatchSpec<WatchName>;
  /** Every matching change up to this revision has been delivered. */
  through: number;
  /** No removal of journal entries up to this one concerns the subscriber. */
  asOf?: number | undefined;
};

/**
 * Maximum number of subscribers that are sent the current revision in one progress report.
 * Subscribers are served round-robin, so the cost does not grow with their number.
 */
const progressBatchMax = 1000;

/**
 * Distributes the changes of one unfiltered stream to its subscribers. Recent changes are buffered,
 * so that a subscriber that is slightly behind can join without a gap.
 */
export class WatchFeed {
  readonly #routing: WatchRouting<WatchName>;
  readonly #bufferMaxBytes: number;
  readonly #subscribers = new Set<FeedSubscriber>();
  /** The subscribers that are due a progress report. The first has waited for longest. */
  readonly #unreported = new Set<FeedSubscriber>();
  readonly #subscribersByPrefix = new PrefixIndex<FeedSubscriber>();
  #buffer: AnyChange[] = [];
  #bufferBytes = 0;
  /** The buffer has every change after this revision. */
  #bufferStartRevision: number;
  #publishedRevision: number;
  /** The latest removal of journal entries that the stream has reported, or that preceded it. */
  #asOf: number;
  /** The value of `#asOf` when all tails were last due a progress report. */
  #reportedAsOf: number;

  constructor(routing: WatchRouting<WatchName>, after: number, bufferMaxBytes: number, asOf = 0) {
    this.#asOf = asOf;
    this.#reportedAsOf = asOf;
    this.#routing = routing;
    this.#bufferMaxBytes = bufferMaxBytes;
    this.#bufferStartRevision = after;
    this.#publishedRevision = after;
  }

  canJoin(subscriber: FeedSubscriber): boolean {
    const { through, spec } = subscriber;
    const start = Math.max(this.#bufferStartRevision, spec.reader?.beganAfter ?? 0);
    return start <= through && !mayConcern(subscriber, { asOf: this.#asOf, last: start });
  }

  /** Removes and returns the subscribers that a server must check before they can join again. */
  removeConcerned({ asOf, removed }: RemovalReport): FeedSubscriber[] {
    const concerned = new Set<FeedSubscriber>();
    for (const [subscriber, { last }] of matchScopes(
      removed,
      this.#subscribers,
      this.#subscribersByPrefix,
    )) {
      const through = Math.max(subscriber.through, this.#publishedRevision);
      if (mayConcern({ ...subscriber, through }, { asOf, last })) concerned.add(subscriber);
    }
    for (const subscriber of concerned) this.leave(subscriber);
    this.#asOf = asOf;
    // The buffer may hold removed entries, which the report need not name, and may lack later ones.
    this.#buffer = [];
    this.#bufferBytes = 0;
    this.startAfter(this.#publishedRevision);
    for (const { last } of removed) this.startAfter(last);
    return [...concerned];
  }

  has(subscriber: FeedSubscriber): boolean {
    return this.#subscribers.has(subscriber);
  }

  /** Adds the subscriber and delivers the buffered changes it missed. Requires `canJoin`. */
  join(subscriber: FeedSubscriber): void {
    this.#subscribers.add(subscriber);
    this.#unreported.add(subscriber);
    this.#subscribersByPrefix.add(this.#routing.topicPrefix(subscriber.spec.filter), subscriber);
    const lastSeenIndex = this.#buffer.findLastIndex(
      change => !this.#isUnseenChange(subscriber, change),
    );
    const missedChanges = this.#buffer
      .slice(lastSeenIndex + 1)
      .filter(change => this.#shouldDeliver(subscriber, change));
    deliverChanges(subscriber, missedChanges, this.#publishedRevision);
  }

  leave(subscriber: FeedSubscriber): void {
    if (!this.#subscribers.delete(subscriber)) return;
    this.#unreported.delete(subscriber);
    this.#subscribersByPrefix.delete(this.#routing.topicPrefix(subscriber.spec.filter), subscriber);
    // Otherwise an idle subscriber could resume at a revision that is already compacted.
    subscriber.through = Math.max(subscriber.through, this.#publishedRevision);
    subscriber.asOf = Math.max(subscriber.asOf ?? 0, this.#asOf);
  }

  /** Returns whether a subscriber wanted any of the changes. */
  publish(changes: readonly AnyChange[], throughRevision: number): boolean {
    const batches = this.#groupBySubscriber(changes);
    for (const [subscriber, batch] of batches) {
      // An earlier callback may have closed or paused this subscriber.
      if (this.has(subscriber)) deliverChanges(subscriber, batch, throughRevision);
    }
    // Advance only now: a subscriber that leaves during the loop has not seen these changes.
    this.#publishedRevision = throughRevision;
    this.#append(changes);
    return batches.size > 0;
  }

  /** Lets no subscriber join before this revision, because the buffer lacks changes up to it. */
  startAfter(revision: number): void {
    this.#bufferStartRevision = Math.max(this.#bufferStartRevision, revision);
  }

  /**
   * Reports the current revision to the next batch of subscribers. A tail of one stream gets one report
   * after it has joined. Without `after`, it also gets one after removals, because the merged marks of
   * other streams could refuse its old position.
   */
  reportProgress(): void {
    if (this.#reportedAsOf !== this.#asOf)
      for (const subscriber of this.#subscribers)
        if (!subscriber.spec.reader?.continuesStream) this.#unreported.add(subscriber);
    this.#reportedAsOf = this.#asOf;
    for (const subscriber of this.#unreported.values().take(progressBatchMax).toArray()) {
      if (!this.#unreported.delete(subscriber)) continue;
      if (this.#routing.getStream?.(subscriber.spec.filter) === undefined)
        this.#unreported.add(subscriber);
      deliverChanges(subscriber, [], this.#publishedRevision);
    }
  }

  #groupBySubscriber(changes: readonly AnyChange[]): Map<FeedSubscriber, AnyChange[]> {
    const batches = new Map<FeedSubscriber, AnyChange[]>();
    for (const change of changes) {
      for (const subscriber of this.#subscribersByPrefix.find(this.#routing.topics(change))) {
        if (!this.#shouldDeliver(subscriber, change)) continue;
        const batch = batches.get(subscriber);
        if (batch === undefined) batches.set(subscriber, [change]);
        else batch.push(change);
      }
    }
    return batches;
  }

  #shouldDeliver(subscriber: FeedSubscriber, change: AnyChange): boolean {
    return (
      this.#isUnseenChange(subscriber, change) &&
      this.#routing.matches(subscriber.spec.filter, change)
    );
  }

  #isUnseenChange(subscriber: FeedSubscriber, change: AnyChange): boolean {
    return this.#routing.revision(change) > subscriber.through;
  }

  #append(changes: readonly AnyChange[]): void {
    for (const change of changes) {
      this.#buffer.push(change);
      this.#bufferBytes += this.#routing.sizeBytes(change);
    }
    if (this.#bufferBytes <= this.#bufferMaxBytes) return;
    // Drop half at once to amortize the copy.
    let droppedCount = 0;
    for (const change of this.#buffer) {
      if (this.#bufferBytes <= this.#bufferMaxBytes / 2) break;
      droppedCount += 1;
      this.#bufferBytes -= this.#routing.sizeBytes(change);
      this.startAfter(this.#routing.revision(change));
    }
    this.#buffer = this.#buffer.slice(droppedCount);
  }
}

/** Whether a removal of entries up to `last` could end a tail, if they were of its streams. */
const mayConcern = (
  { spec: { reader }, through, asOf = 0 }: FeedSubscriber,
  removal: { readonly asOf: number; readonly last: number },
): boolean =>
  !reader?.allowTruncated &&
  asOf < removal.asOf &&
  (reader?.beganAfter !== undefined || through < removal.last);

/** Passes changes to a subscriber, unless it is already at or past `through`. */
export function deliverChanges(
  subscriber: FeedSubscriber,
  changes: readonly AnyChange[],
  through: number,
): void {
  if (through <= subscriber.through) return;
  subscriber.through = through;
  try {
    subscriber.spec.onChanges(changes, through);
  } catch (error) {
    // Rethrow later, so that one failing callback cannot make other subscribers miss changes.
    queueMicrotask(() => {
      throw error;
    });
  }
}
