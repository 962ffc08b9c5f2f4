import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import { oldestRevisionField } from '../../api/core/problem.ts';
import {
  type EventSerializer,
  encodeChanges,
  sliceEventsAfter,
  type WatchMessage,
} from '../../api/watch-events.ts';
import type { ClusterWatch, WatchOptions } from '../../client/watch/cluster-watch.ts';
import type { ClusterError } from '../../common/errors/cluster-error.ts';
import { mebibyte } from '../../common/types.ts';
import type { WatchChange, WatchFilter, WatchName } from '../../machines/runtime/registry.ts';

/** A client connection that receives watch events. */
export type WatchReader = {
  /** The last revision sent to this reader. */
  seen: number;
  /** Bytes written but not yet flushed to the client. */
  readonly backlogBytes: number;
  write(bytes: Buffer): void;
  /** Sends an `end` event and closes the stream. */
  end(code: string, detail: string, extra?: object): void;
  /** Calls `run` once the backlog has been flushed. */
  onceDrained(run: () => void): void;
};

/** A watch from the gateway to a server. */
type UpstreamWatch = Pick<ClusterWatch<WatchName>, 'close' | 'pause' | 'resume'>;
export type OpenWatch<Name extends WatchName> = (
  watch: Omit<WatchOptions<Name>, 'directory'>,
) => UpstreamWatch;

/** The state machine and filter to watch, and the serializer for its changes. */
export type WatchSubject<Name extends WatchName> = {
  readonly machine: Name;
  readonly filter: WatchFilter<Name>;
  readonly serialize: EventSerializer<WatchChange<Name>, object | string>;
};

/** The size of the replay buffer, which holds recent events for reconnecting clients. */
const bufferMaxBytes = 3 * mebibyte;
const bufferMaxMessages = 4096;
/**
 * A client with more unsent bytes than this is disconnected. Backlogs reference shared event
 * buffers, so the memory is not multiplied per client.
 */
const backlogMaxBytes = 4 * mebibyte;
/**
 * Maximum backlog with which a client can rejoin the shared watch. It leaves space for the whole
 * replay buffer, which is sent at once on joining.
 */
const rejoinBacklogMaxBytes = backlogMaxBytes - bufferMaxBytes;
/** Fan-out yields to the event loop after this many readers, so that it does not delay writes. */
const readersPerBatch = 64;
/** The maximum number of concurrent catch-up watches, for readers behind the replay buffer. */
const catchUpsMax = 32;
/** A reader that stalls this long while catching up is disconnected. */
const drainTimeoutMs = 10_000;

/**
 * Fans one upstream watch out to all readers with the same filter. Events are encoded once and held
 * in a replay buffer. A reader that is behind the buffer gets its own upstream watch until it has
 * caught up.
 */
export class SharedWatch<Name extends WatchName> {
  readonly #openWatch: OpenWatch<Name>;
  readonly #subject: WatchSubject<Name>;
  readonly #upstream: UpstreamWatch;
  readonly #onClose: () => void;
  readonly #getBufferShare: (readerCount: number) => number;
  #buffer: WatchMessage[] = [];
  #bufferBytes = 0;
  /** The buffer holds all events after this revision. */
  #bufferStartRevision: number;
  #lastRevision: number;
  readonly #readers = new Set<WatchReader>();
  readonly #catchUpQueue: WatchReader[] = [];
  readonly #catchUpWatches = new Map<WatchReader, UpstreamWatch>();
  #isBroadcasting = false;

  constructor(options: {
    readonly open: OpenWatch<Name>;
    readonly subject: WatchSubject<Name>;
    readonly after: number;
    /** The fraction of a full replay buffer that this watch may use. Defaults to 1. */
    readonly bufferShare?: (readerCount: number) => number;
    /** Called when the last reader leaves or the cluster ends the watch. */
    readonly onClose: () => void;
  }) {
    const { open, subject, after, onClose } = options;
    this.#openWatch = open;
    this.#subject = subject;
    this.#bufferStartRevision = after;
    this.#lastRevision = after;
    this.#onClose = onClose;
    this.#getBufferShare = options.bufferShare ?? (() => 1);
    this.#upstream = open({
      machine: subject.machine,
      filter: subject.filter,
      after,
      onChanges: (changes, through) => this.#onChanges(changes, through),
      onEnd: error => this.#end(error),
    });
  }

  /** The number of open upstream watches, including catch-up watches. */
  get upstreamCount(): number {
    return 1 + this.#catchUpWatches.size;
  }

  join(reader: WatchReader): void {
    this.#readers.add(reader);
    this.#deliver(reader);
  }

  leave(reader: WatchReader): void {
    this.#readers.delete(reader);
    const index = this.#catchUpQueue.indexOf(reader);
    if (index >= 0) this.#catchUpQueue.splice(index, 1);
    this.#stopCatchUp(reader);
    const count = this.#readers.size + this.#catchUpQueue.length + this.#catchUpWatches.size;
    if (count > 0) return;
    this.#upstream.close();
    this.#onClose();
  }

  #onChanges(changes: readonly WatchChange<Name>[], through: number): void {
    const message = this.#encode(changes, this.#lastRevision, through);
    this.#lastRevision = Math.max(this.#lastRevision, through);
    const lastMessage = this.#buffer.at(-1);
    // Merge consecutive progress messages so that they do not fill the buffer.
    if (message.isProgress && lastMessage?.isProgress === true) {
      this.#buffer.pop();
      this.#bufferBytes -= lastMessage.bytes.length;
      this.#append({ ...message, before: lastMessage.before });
    } else this.#append(message);
    this.#evictOldest();
    this.#broadcast().catch(() => undefined);
  }

  #encode(changes: readonly WatchChange<Name>[], before: number, through: number): WatchMessage {
    return encodeChanges(changes, { before, through }, this.#subject.serialize);
  }

  #append(message: WatchMessage): void {
    this.#buffer.push(message);
    this.#bufferBytes += message.bytes.length;
  }

  /** Evicts old messages. The newest always stays, because the readers have not received it yet. */
  #evictOldest(): void {
    const bufferFraction = Math.min(
      1,
      this.#getBufferShare(this.#readers.size + this.#catchUpWatches.size),
    );
    let count = 0;
    for (const { through, bytes } of this.#buffer.slice(0, -1)) {
      const isWithinLimits =
        this.#bufferBytes <= bufferFraction * bufferMaxBytes &&
        this.#buffer.length - count <= bufferFraction * bufferMaxMessages;
      if (isWithinLimits) break;
      count += 1;
      this.#bufferBytes -= bytes.length;
      this.#bufferStartRevision = through;
    }
    if (count > 0) this.#buffer = this.#buffer.slice(count);
  }

  async #broadcast(): Promise<void> {
    if (this.#isBroadcasting) return;
    this.#isBroadcasting = true;
    for (let deliveredRevision = -1; deliveredRevision < this.#lastRevision; ) {
      deliveredRevision = this.#lastRevision;
      let count = 0;
      for (const reader of this.#readers) {
        this.#deliver(reader);
        count += 1;
        if (count % readersPerBatch === 0) await yieldToEventLoop();
      }
    }
    this.#isBroadcasting = false;
  }

  /** Sends the reader the buffered events it has not seen, or queues it for catch-up. */
  #deliver(reader: WatchReader): void {
    if (reader.seen < this.#bufferStartRevision) {
      this.#readers.delete(reader);
      this.#catchUpQueue.push(reader);
      this.#startQueuedCatchUps();
      return;
    }
    if (reader.seen >= this.#lastRevision) return;
    for (const message of this.#messagesAfter(reader.seen)) {
      if (!this.#tryWrite(reader, sliceEventsAfter(message, reader.seen))) return;
      reader.seen = message.through;
    }
  }

  /**
   * Returns the buffered messages after revision `seen`. It searches from the end, because most
   * readers lack only the newest message.
   */
  #messagesAfter(seen: number): readonly WatchMessage[] {
    let index = this.#buffer.length;
    while ((this.#buffer[index - 1]?.through ?? 0) > seen) index -= 1;
    return this.#buffer.slice(index);
  }

  /** Writes to the reader, or disconnects it and returns false if its backlog is too large. */
  #tryWrite(reader: WatchReader, bytes: Buffer): boolean {
    if (reader.backlogBytes > backlogMaxBytes) {
      this.#endAsLagging(reader);
      return false;
    }
    if (bytes.length > 0) reader.write(bytes);
    return true;
  }

  #endAsLagging(reader: WatchReader): void {
    this.leave(reader);
    reader.end('lagging', 'the client is reading too slowly; reconnect with Last-Event-ID');
  }

  #startQueuedCatchUps(): void {
    while (this.#catchUpWatches.size < catchUpsMax) {
      const reader = this.#catchUpQueue.shift();
      if (reader === undefined) return;
      this.#catchUp(reader);
    }
  }

  /** Replays missed events with backpressure: the upstream watch pauses while the reader lags. */
  #catchUp(reader: WatchReader): void {
    const { machine, filter } = this.#subject;
    const watch = this.#openWatch({
      machine,
      filter,
      after: reader.seen,
      onChanges: (changes, through) => {
        reader.write(this.#encode(changes, reader.seen, through).bytes);
        reader.seen = through;
        if (reader.backlogBytes <= rejoinBacklogMaxBytes) {
          this.#tryRejoin(reader);
          return;
        }
        watch.pause();
        // A stalled reader must not hold a catch-up slot that other readers are waiting for.
        const timer = setTimeout(() => this.#endAsLagging(reader), drainTimeoutMs);
        reader.onceDrained(() => {
          clearTimeout(timer);
          if (!this.#tryRejoin(reader)) watch.resume();
        });
      },
      onEnd: error => {
        this.leave(reader);
        reader.end(error.code, error.message, oldestRevisionField(error));
      },
    });
    this.#catchUpWatches.set(reader, watch);
  }

  /** Moves the reader to the shared watch if it has reached the current start of the buffer. */
  #tryRejoin(reader: WatchReader): boolean {
    if (reader.seen < this.#bufferStartRevision || !this.#catchUpWatches.has(reader)) return false;
    this.#stopCatchUp(reader);
    this.join(reader);
    return true;
  }

  #stopCatchUp(reader: WatchReader): void {
    this.#catchUpWatches.get(reader)?.close();
    if (this.#catchUpWatches.delete(reader)) this.#startQueuedCatchUps();
  }

  #end(error: ClusterError): void {
    const readers = [...this.#readers, ...this.#catchUpQueue, ...this.#catchUpWatches.keys()];
    for (const reader of readers) {
      this.leave(reader);
      reader.end(error.code, error.message, oldestRevisionField(error));
    }
  }
}
