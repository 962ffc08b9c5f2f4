import { ClusterError } from '../../common/errors/cluster-error.ts';
import { system, type Timer } from '../../common/platform/system.ts';
import type { WatchName } from '../../machines/runtime/registry.ts';
import { deliverChanges, type FeedSubscriber, WatchFeed } from './watch-feed.ts';
import { watchRouting } from './watch-routing.ts';
import type { OpenWatchStream, WatchControl, WatchSpec } from './watch-stream.ts';

export type WatchGroupLimits = {
  readonly bufferMaxBytes: number;
  /** Maximum number of watches that replay history at the same time, each on its own stream. */
  readonly catchUpsMax: number;
  /**
   * If no history replay can start for this long, the watches that are queued for one are ended.
   */
  readonly catchUpStallMs: number;
};

export type StreamSource = Pick<WatchSpec<WatchName>, 'machine' | 'filter' | 'token'>;

const progressIntervalMs = 1000;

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
    if (this.#stream === undefined) this.#start();
    // Callbacks must not run before the caller has its handle, or in the middle of a publish.
    queueMicrotask(() => this.#attachToFeed(subscriber));
  }

  remove(subscriber: FeedSubscriber): void {
    this.#subscribers.delete(subscriber);
    this.#feed?.leave(subscriber);
    this.#stopCatchUp(subscriber);
    if (this.#subscribers.size === 0) this.#stop();
  }

  #start(): void {
    let startAsOf = 0;
    this.#stream = this.#openStream({
      ...this.#source,
      after: undefined,
      reader: { isShared: true },
      onRemovals: report => {
        startAsOf = report.asOf;
        for (const tail of this.#feed?.removeConcerned(report) ?? []) this.#queueCatchUp(tail);
      },
      onChanges: (changes, through) => {
        if (this.#feed === undefined) this.#createFeed(through, startAsOf);
        else this.#feed.publish(changes, through);
      },
      onEnd: error => this.#onStreamFailure(error),
    });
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
  }

  /**
   * Handles a failure of the shared stream. The cause, such as a compacted or oversized revision,
   * may not affect every watch in the group.
   */
  #onStreamFailure(error: ClusterError): void {
    const hadStarted = this.#feed !== undefined;
    this.#stop();
    if (hadStarted) this.#start();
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
