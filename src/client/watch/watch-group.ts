import { ClusterError } from '../../common/errors/cluster-error.ts';
import { system, type Timer } from '../../common/platform/system.ts';
import { admitsStream, createStreamBitmap } from '../../common/stream-bitmap.ts';
import type { WatchName } from '../../machines/runtime/registry.ts';
import { deliverChanges, type FeedSubscriber, WatchFeed } from './watch-feed.ts';
import { type WatchRouting, watchRouting } from './watch-routing.ts';
import type { OpenWatchStream, WatchControl, WatchSpec } from './watch-stream.ts';

export type WatchGroupLimits = {
  readonly bufferMaxBytes: number;
  /** Maximum number of watches that replay history at the same time, each on its own stream. */
  readonly catchUpsMax: number;
  /**
   * If no history replay can start for this long, the watches that are queued for one are ended.
   */
  readonly catchUpStallMs: number;
  /**
   * After this many replies that no member wanted, a stream of the journal is narrowed to its members'
   * streams. They cost more than the two requests that narrow it and widen it again.
   */
  readonly unwantedRepliesMax: number;
};

export type StreamSource = Pick<WatchSpec<WatchName>, 'machine' | 'filter' | 'token'>;

const progressIntervalMs = 1000;
/** Listing this many members' streams costs about as much as one reply. */
const membersPerReply = 100;

/**
 * Serves many watches from one stream, which is open while the group has members. A watch that
 * starts before the feed's buffer first catches up on a filtered stream of its own. So does a tail
 * that a removal of entries may concern, because only a server can decide whether it must end.
 */
export class WatchGroup {
  readonly #openStream: OpenWatchStream;
  readonly #source: StreamSource;
  readonly #limits: WatchGroupLimits;
  readonly #onStart: () => void;
  readonly #subscribers = new Set<FeedSubscriber>();
  readonly #catchUpStreams = new Map<FeedSubscriber, WatchControl>();
  readonly #catchUpQueue = new Set<FeedSubscriber>();
  #stream: WatchControl | undefined;
  /** Undefined until the server has sent the revision at which the stream starts. */
  #feed: WatchFeed | undefined;
  /** Where the stream continues if it is replaced. */
  #position: { through?: number; asOf?: number } = {};
  /** Set while the stream is narrowed. It admits the streams of all subscribers. */
  #streamBitmap: Uint8Array | undefined;
  #unwantedCount = 0;
  #progressTimer: Timer | undefined;
  #stallTimer: Timer | undefined;

  /** `onStart` is called whenever a server has accepted the shared stream. */
  constructor(
    openStream: OpenWatchStream,
    source: StreamSource,
    limits: WatchGroupLimits,
    onStart: () => void,
  ) {
    this.#onStart = onStart;
    this.#openStream = openStream;
    this.#source = source;
    this.#limits = limits;
  }

  add(subscriber: FeedSubscriber): void {
    this.#subscribers.add(subscriber);
    if (this.#stream === undefined) this.#open();
    else if (!this.#carriesChangesOf(subscriber)) this.#widen();
    // Callbacks must not run before the caller has its handle, or in the middle of a publish.
    queueMicrotask(() => this.#attachToFeed(subscriber));
  }

  remove(subscriber: FeedSubscriber): void {
    this.#subscribers.delete(subscriber);
    this.#feed?.leave(subscriber);
    this.#stopCatchUp(subscriber);
    if (this.#subscribers.size === 0) this.#stop();
  }

  /** Opens the shared stream, or replaces it without a gap. */
  #open(streamBitmap?: Uint8Array): void {
    const position = this.#position;
    this.#stream?.close();
    this.#streamBitmap = streamBitmap;
    this.#unwantedCount = 0;
    this.#stream = this.#openStream({
      ...this.#source,
      after: position.through,
      reader: { isShared: true, asOf: position.asOf, streamBitmap },
      onRemovals: report => {
        position.asOf = report.asOf;
        for (const tail of this.#feed?.removeConcerned(report) ?? []) this.#queueCatchUp(tail);
      },
      onChanges: (changes, through) => {
        position.through = through;
        if (this.#feed === undefined) this.#createFeed(through, position.asOf ?? 0);
        else if (!this.#feed.publish(changes, through) && changes.length > 0) this.#countUnwanted();
      },
      onEnd: error => this.#onStreamFailure(error),
    });
  }

  #getStream({ spec }: FeedSubscriber): string | undefined {
    const routing: WatchRouting<WatchName> = watchRouting[this.#source.machine];
    return routing.getStream?.(spec.filter);
  }

  #carriesChangesOf(subscriber: FeedSubscriber): boolean {
    if (this.#streamBitmap === undefined) return true;
    const stream = this.#getStream(subscriber);
    return stream !== undefined && admitsStream(this.#streamBitmap, stream);
  }

  #widen(): void {
    this.#feed?.startAfter(this.#position.through ?? 0);
    this.#open();
  }

  #countUnwanted(): void {
    if (this.#streamBitmap !== undefined) return;
    this.#unwantedCount += 1;
    const { size } = this.#subscribers;
    if (this.#unwantedCount < this.#limits.unwantedRepliesMax + Math.floor(size / membersPerReply))
      return;
    this.#unwantedCount = 0;
    const streams = [...this.#subscribers].map(subscriber => this.#getStream(subscriber));
    if (streams.every(stream => stream !== undefined)) this.#open(createStreamBitmap(streams));
  }

  #createFeed(after: number, asOf: number): void {
    const routing = watchRouting[this.#source.machine];
    const feed = new WatchFeed(routing, after, this.#limits.bufferMaxBytes, asOf);
    this.#feed = feed;
    this.#progressTimer = system
      .setInterval(() => feed.reportProgress(), progressIntervalMs)
      .unref();
    for (const subscriber of [...this.#subscribers]) this.#attachToFeed(subscriber);
    this.#onStart();
  }

  #stop(): void {
    for (const subscriber of this.#subscribers) this.#feed?.leave(subscriber);
    system.clearTimeout(this.#progressTimer);
    this.#stream?.close();
    this.#stream = undefined;
    this.#feed = undefined;
    this.#position = {};
  }

  /**
   * Handles a failure of the shared stream. The cause, such as a compacted or oversized revision,
   * may not affect every watch in the group.
   */
  #onStreamFailure(error: ClusterError): void {
    const hadStarted = this.#feed !== undefined;
    this.#stop();
    if (hadStarted) this.#open();
    else for (const subscriber of [...this.#subscribers]) this.#endWatch(subscriber, error);
  }

  #attachToFeed(subscriber: FeedSubscriber): void {
    const feed = this.#feed;
    if (feed === undefined || feed.has(subscriber) || !this.#subscribers.has(subscriber)) return;
    if (feed.canJoin(subscriber)) {
      this.#stopCatchUp(subscriber);
      feed.join(subscriber);
    } else if (!this.#catchUpStreams.has(subscriber)) this.#queueCatchUp(subscriber);
  }

  #queueCatchUp(subscriber: FeedSubscriber): void {
    this.#catchUpQueue.add(subscriber);
    this.#startCatchUps();
  }

  #startCatchUps(): void {
    for (const subscriber of this.#catchUpQueue) {
      if (this.#catchUpStreams.size >= this.#limits.catchUpsMax) {
        this.#stallTimer ??= system.setTimeout(
          () => this.#rejectQueuedWatches(),
          this.#limits.catchUpStallMs,
        );
        return;
      }
      this.#catchUpQueue.delete(subscriber);
      this.#stallTimer?.refresh();
      const stream = this.#openStream({
        ...subscriber.spec,
        after: subscriber.through,
        reader: { ...subscriber.spec.reader, asOf: subscriber.asOf },
        onRemovals: ({ asOf }) => {
          subscriber.asOf = asOf;
          // The changes of the same reply come first.
          queueMicrotask(() => this.#attachToFeed(subscriber));
        },
        onChanges: (changes, through) => {
          deliverChanges(subscriber, changes, through);
          this.#attachToFeed(subscriber);
        },
        onEnd: error => this.#endWatch(subscriber, error),
      });
      this.#catchUpStreams.set(subscriber, stream);
    }
    system.clearTimeout(this.#stallTimer);
    this.#stallTimer = undefined;
  }

  #stopCatchUp(subscriber: FeedSubscriber): void {
    this.#catchUpQueue.delete(subscriber);
    this.#catchUpStreams.get(subscriber)?.close();
    this.#catchUpStreams.delete(subscriber);
    this.#startCatchUps();
  }

  #rejectQueuedWatches(): void {
    const { catchUpsMax, catchUpStallMs } = this.#limits;
    const error = new ClusterError(
      'overloaded',
      `cannot replay history for this watch: ${catchUpsMax} other watches have been replaying ` +
        `history for ${catchUpStallMs} ms; open this watch again later`,
    );
    for (const subscriber of [...this.#catchUpQueue]) this.#endWatch(subscriber, error);
  }

  #endWatch(subscriber: FeedSubscriber, error: ClusterError): void {
    if (!this.#subscribers.has(subscriber)) return;
    this.remove(subscriber);
    subscriber.spec.onEnd(error);
  }
}
