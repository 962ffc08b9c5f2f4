import { ClusterError } from '../../common/errors/cluster-error.ts';
import type { WatchName } from '../../machines/runtime/registry.ts';
import { deliver, type FeedSubscriber, WatchFeed } from './watch-feed.ts';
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

type Source = Pick<WatchSpec<WatchName>, 'machine' | 'filter' | 'token'>;

const progressIntervalMs = 1000;

/**
 * Serves many watches from one stream, which is open while the group has members. A watch that
 * starts before the feed's buffer first catches up on a filtered stream of its own.
 */
export class WatchGroup {
  readonly #openStream: OpenWatchStream;
  readonly #source: Source;
  readonly #limits: WatchGroupLimits;
  readonly #members = new Set<FeedSubscriber>();
  readonly #catchUpStreams = new Map<FeedSubscriber, WatchControl>();
  readonly #catchUpQueue = new Set<FeedSubscriber>();
  #stream: WatchControl | undefined;
  /** Undefined until the server has sent the revision at which the stream starts. */
  #feed: WatchFeed | undefined;
  #progressTimer: NodeJS.Timeout | undefined;
  #stallTimer: NodeJS.Timeout | undefined;

  constructor(openStream: OpenWatchStream, source: Source, limits: WatchGroupLimits) {
    this.#openStream = openStream;
    this.#source = source;
    this.#limits = limits;
  }

  add(member: FeedSubscriber): void {
    this.#members.add(member);
    if (this.#stream === undefined) this.#start();
    // Callbacks must not run before the caller has its handle, or in the middle of a publish.
    queueMicrotask(() => this.#attach(member));
  }

  remove(member: FeedSubscriber): void {
    this.#members.delete(member);
    this.#feed?.leave(member);
    this.#stopCatchUp(member);
    if (this.#members.size === 0) this.#stop();
  }

  #start(): void {
    this.#stream = this.#openStream({
      ...this.#source,
      after: undefined,
      onChanges: (changes, through) => {
        if (this.#feed === undefined) this.#createFeed(through);
        else this.#feed.publish(changes, through);
      },
      onEnd: error => this.#recover(error),
    });
  }

  #createFeed(after: number): void {
    const routing = watchRouting[this.#source.machine];
    const feed = new WatchFeed(routing, after, this.#limits.bufferMaxBytes);
    this.#feed = feed;
    this.#progressTimer = setInterval(() => feed.reportProgress(), progressIntervalMs).unref();
    for (const member of [...this.#members]) this.#attach(member);
  }

  #stop(): void {
    for (const member of this.#members) this.#feed?.leave(member);
    clearInterval(this.#progressTimer);
    this.#stream?.close();
    this.#stream = undefined;
    this.#feed = undefined;
  }

  /**
   * Handles a failure of the shared stream. The cause, such as a compacted or oversized revision,
   * may not affect every watch in the group.
   */
  #recover(error: ClusterError): void {
    const hadStarted = this.#feed !== undefined;
    this.#stop();
    if (hadStarted) this.#start();
    else for (const member of [...this.#members]) this.#end(member, error);
  }

  #attach(member: FeedSubscriber): void {
    const feed = this.#feed;
    if (feed === undefined || feed.has(member) || !this.#members.has(member)) return;
    if (feed.canJoin(member)) {
      this.#stopCatchUp(member);
      feed.join(member);
    } else if (!this.#catchUpStreams.has(member)) {
      this.#catchUpQueue.add(member);
      this.#startCatchUps();
    }
  }

  #startCatchUps(): void {
    for (const member of this.#catchUpQueue) {
      if (this.#catchUpStreams.size >= this.#limits.catchUpsMax) {
        this.#stallTimer ??= setTimeout(
          () => this.#rejectQueuedWatches(),
          this.#limits.catchUpStallMs,
        );
        return;
      }
      this.#catchUpQueue.delete(member);
      this.#stallTimer?.refresh();
      const stream = this.#openStream({
        ...member.spec,
        after: member.through,
        onChanges: (changes, through) => {
          deliver(member, changes, through);
          this.#attach(member);
        },
        onEnd: error => this.#end(member, error),
      });
      this.#catchUpStreams.set(member, stream);
    }
    clearTimeout(this.#stallTimer);
    this.#stallTimer = undefined;
  }

  #stopCatchUp(member: FeedSubscriber): void {
    this.#catchUpQueue.delete(member);
    this.#catchUpStreams.get(member)?.close();
    this.#catchUpStreams.delete(member);
    this.#startCatchUps();
  }

  #rejectQueuedWatches(): void {
    const { catchUpsMax, catchUpStallMs } = this.#limits;
    const error = new ClusterError(
      'overloaded',
      `${catchUpsMax} other watches have been replaying history for ${catchUpStallMs} ms; ` +
        'open this watch again later',
    );
    for (const member of [...this.#catchUpQueue]) this.#end(member, error);
  }

  #end(member: FeedSubscriber, error: ClusterError): void {
    if (!this.#members.has(member)) return;
    this.remove(member);
    member.spec.onEnd(error);
  }
}
