import type { ClusterClient } from '../../client/cluster-client.ts';
import type { ReadOptions } from '../../client/read/query.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import type { StreamFilter } from '../../common/journal-filter.ts';
import type { BufferOwner } from '../../common/memory/buffer-holder.ts';
import { revisionProbe } from '../../machines/kv/key-range.ts';
import type { WatchName } from '../../machines/runtime/registry.ts';
import { readBounds } from '../../requests/journal-reads.ts';
import type { WatchSubject } from './paced-watch.ts';
import { SharedWatch, type WatchReader } from './shared-watch.ts';
import type { StreamLimiter } from './stream-limiter.ts';

const revisionTimeoutMs = 1000;
/** Limit on the replay buffers of all watches together, as a multiple of one full buffer. */
const replayBuffersMax = 16;

type Feed = { readonly machine: WatchName; readonly filter?: unknown };

/** A shared watch on any state machine. */
type AnyWatch = Pick<
  SharedWatch<WatchName>,
  'join' | 'leave' | 'noteRemovals' | 'upstreamCount' | 'isSuspended'
>;

/**
 * Manages the gateway's watches. Callers with the same token and filter share an upstream watch.
 */
export class WatchHub {
  readonly #streamLimiter: StreamLimiter;
  /** Keyed by token and subject. */
  readonly #watches = new Map<string, AnyWatch>();

  constructor(streams: StreamLimiter) {
    this.#streamLimiter = streams;
  }

  /** The number of open upstream watches. */
  get upstreamCount(): number {
    return [...this.#watches.values()].reduce((sum, watch) => sum + watch.upstreamCount, 0);
  }

  /** Returns the state machine's current revision, using a linearizable read. */
  newestRevision(caller: ClusterClient, feed: Feed, timeoutMs: number): Promise<number> {
    return this.#readRevision(caller, feed, { consistency: 'lease' }, timeoutMs);
  }

  /** Subscribes the reader to changes after `reader.seen`. Returns a function that unsubscribes. */
  async join<Name extends WatchName>(
    caller: ClusterClient,
    subject: WatchSubject<Name>,
    reader: WatchReader,
  ): Promise<() => void> {
    // Never share a watch between tokens. The server checks only the token that opened the watch,
    // so revoking another would not end its stream.
    const { machine, filter, history } = subject;
    const watchKey = JSON.stringify([caller.token, machine, filter, history, subject.reader]);
    const canJoin = (): boolean => this.#watches.get(watchKey)?.isSuspended === false;
    if (!canJoin()) {
      const after =
        subject.bounds?.lastSeq ?? (await this.#getStartRevision(caller, subject, reader.seen));
      // Another request may have opened the watch during the await.
      if (!canJoin()) this.#openShared(caller, watchKey, { subject, after, owner: reader.owner });
    }
    const watch = this.#watches.get(watchKey);
    if (subject.bounds !== undefined) watch?.noteRemovals(subject.bounds);
    watch?.join(reader);
    return () => watch?.leave(reader);
  }

  #openShared<Name extends WatchName>(
    caller: ClusterClient,
    watchKey: string,
    start: { readonly subject: WatchSubject<Name>; readonly after: number; owner: BufferOwner },
  ): void {
    const watch: SharedWatch<Name> = new SharedWatch({
      open: options => caller.watch(options),
      ...start,
      bufferShare: readers => (replayBuffersMax * readers) / Math.max(1, this.#streamLimiter.count),
      onClose: () => {
        if (this.#watches.get(watchKey) === watch) this.#watches.delete(watchKey);
      },
    });
    this.#watches.set(watchKey, watch);
  }

  /**
   * Picks the starting revision of a shared watch: the current revision on any server. Starting at
   * the first reader's revision would delay later readers if it were far in the past or future.
   */
  #getStartRevision(caller: ClusterClient, feed: Feed, seen: number): Promise<number> {
    const readOptions = { consistency: 'local' } as const;
    return this.#readRevision(caller, feed, readOptions, revisionTimeoutMs).catch(() => seen);
  }

  async #readRevision(
    caller: ClusterClient,
    { machine, filter }: Feed,
    readOptions: ReadOptions,
    timeoutMs: number,
  ): Promise<number> {
    if (machine === 'journal' || machine === 'journal.select') {
      const selection = filter as StreamFilter & { readonly history?: string };
      const { lastSeq, history } = await readBounds(caller, selection, readOptions, timeoutMs);
      // The end of another history would make a position that was taken back look like a future one.
      if (selection.history === undefined || selection.history === history) return lastSeq;
      throw new ClusterError('restored', `the history "${selection.history}" has ended`);
    }
    if (machine === 'jobs' || machine === 'jobs.details') {
      const { answer } = await caller.query('jobs.newest', {}, readOptions, timeoutMs);
      return answer.revision;
    }
    const { answer } = await caller.query('keys.range', revisionProbe, readOptions, timeoutMs);
    return answer.revision;
  }
}
