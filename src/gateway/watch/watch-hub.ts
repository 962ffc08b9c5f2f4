import type { ClusterClient } from '../../client/cluster-client.ts';
import type { ReadOptions } from '../../client/read/query.ts';
import { keyRange } from '../../machines/kv/key-range.ts';
import type { WatchName } from '../../machines/runtime/registry.ts';
import { SharedWatch, type WatchReader, type WatchSubject } from './shared-watch.ts';
import type { StreamLimiter } from './stream-limiter.ts';

const revisionTimeoutMs = 1000;
/** All watches together retain as many recent events as this number of full replay buffers. */
const replayBuffersMax = 16;

/** A shared watch on any state machine. */
type AnyWatch = Pick<SharedWatch<WatchName>, 'join' | 'leave' | 'upstreamCount'>;

/** Manages the gateway's watches. Clients with the same filter share one upstream watch. */
export class WatchHub {
  readonly #client: ClusterClient;
  readonly #streams: StreamLimiter;
  /** Keyed by state machine and filter. */
  readonly #watches = new Map<string, AnyWatch>();

  constructor(client: ClusterClient, streams: StreamLimiter) {
    this.#streams = streams;
    this.#client = client;
  }

  /** The number of open upstream watches. */
  get upstreamCount(): number {
    return [...this.#watches.values()].reduce((sum, watch) => sum + watch.upstreamCount, 0);
  }

  /** Returns the state machine's current revision, using a linearizable read. */
  newestRevision(machine: WatchName, timeoutMs: number): Promise<number> {
    return this.#readRevision(machine, { consistency: 'lease' }, timeoutMs);
  }

  /** Subscribes the reader to changes after `reader.seen`. Returns a function that unsubscribes. */
  async join<Name extends WatchName>(
    subject: WatchSubject<Name>,
    reader: WatchReader,
  ): Promise<() => void> {
    const name = JSON.stringify([subject.machine, subject.filter]);
    if (!this.#watches.has(name)) {
      const after = await this.#getStartRevision(subject.machine, reader.seen);
      // Another request may have opened the watch during the await.
      if (!this.#watches.has(name)) this.#openShared(name, subject, after);
    }
    const watch = this.#watches.get(name);
    watch?.join(reader);
    return () => watch?.leave(reader);
  }

  #openShared<Name extends WatchName>(
    name: string,
    subject: WatchSubject<Name>,
    after: number,
  ): void {
    const watch: SharedWatch<Name> = new SharedWatch({
      open: options => this.#client.watch(options),
      subject,
      after,
      bufferShare: readers => (replayBuffersMax * readers) / Math.max(1, this.#streams.count),
      onClose: () => {
        if (this.#watches.get(name) === watch) this.#watches.delete(name);
      },
    });
    this.#watches.set(name, watch);
  }

  /**
   * Picks the starting revision of a shared watch: the current revision on any server. Starting at
   * the first reader's revision would delay later readers if it were far in the past or future.
   */
  #getStartRevision(machine: WatchName, seen: number): Promise<number> {
    const readOptions = { consistency: 'local' } as const;
    return this.#readRevision(machine, readOptions, revisionTimeoutMs).catch(() => seen);
  }

  async #readRevision(
    machine: WatchName,
    readOptions: ReadOptions,
    timeoutMs: number,
  ): Promise<number> {
    if (machine === 'jobs') {
      const { answer } = await this.#client.query('jobs.newest', {}, readOptions, timeoutMs);
      return answer.revision;
    }
    const query = keyRange({ limit: 1, countOnly: true });
    const { answer } = await this.#client.query('keys.range', query, readOptions, timeoutMs);
    return answer.revision;
  }
}
