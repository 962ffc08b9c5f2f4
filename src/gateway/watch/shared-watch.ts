import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import { toResumeFields } from '../../api/core/problem.ts';
import { sliceEventsAfter, type WatchMessage } from '../../api/watch-events.ts';
import type { ClusterError } from '../../common/errors/cluster-error.ts';
import { type TailBounds, toCheckedReader } from '../../common/journal-position.ts';
import type { BufferHolder, BufferOwner } from '../../common/memory/buffer-holder.ts';
import { getBufferBudget } from '../../common/memory/process-budget.ts';
import { mebibyte } from '../../common/types.ts';
import type { WatchName } from '../../machines/runtime/registry.ts';
import { type OpenWatch, PacedWatch, type WatchSubject } from './paced-watch.ts';

/** A client connection that receives watch events. */
export type WatchReader = {
  /** The last revision sent to this reader. */
  seen: number;
  readonly owner: BufferOwner;
  /** Whether the client must read before it gets more. */
  readonly isFull: boolean;
  write(bytes: Buffer): void;
  /** Sends an `end` event and closes the stream. */
  end(code: string, detail: string, extra?: object): void;
  /** Calls `run` once the reader is no longer full. */
  onceDrained(run: () => void): void;
};

/** The size of the replay buffer, which holds recent events for reconnecting clients. */
const bufferMaxBytes = 3 * mebibyte;
const bufferMaxMessages = 4096;
/** Fan-out yields to the event loop after this many readers, so that it does not delay writes. */
const readersPerBatch = 64;
/** The maximum number of concurrent catch-up watches, for readers behind the replay buffer. */
const catchUpsMax = 32;

/**
 * Fans one upstream watch out to all readers with the same filter. Events are encoded once and held
 * in a replay buffer. A reader that is behind the buffer gets its own upstream watch until it has
 * caught up. A reader that is full is parked: it keeps only its revision until it has drained.
 */
export class SharedWatch<Name extends WatchName> {
  readonly #openWatch: OpenWatch<Name>;
  readonly #subject: WatchSubject<Name>;
  readonly #owner: BufferOwner;
  #upstream: PacedWatch<Name>;
  readonly #bufferHolder: BufferHolder;
  readonly #onClose: () => void;
  readonly #getBufferShare: (readerCount: number) => number;
  #buffer: WatchMessage[] = [];
  #bufferBytes = 0;
  /** The buffer holds all events after this revision. */
  #bufferStartRevision: number;
  #lastRevision: number;
  #removalCount = 0;
  /** Up to this revision, the buffer may hold journal entries that have been removed since. */
  #staleThrough = 0;
  readonly #readers = new Set<WatchReader>();
  readonly #parkedReaders = new Set<WatchReader>();
  readonly #catchUpQueue: WatchReader[] = [];
  readonly #catchUpWatches = new Map<WatchReader, PacedWatch<Name>>();
  #isBroadcasting = false;

  constructor(options: {
    readonly open: OpenWatch<Name>;
    readonly subject: WatchSubject<Name>;
    readonly after: number;
    /** The client that opened the watch. */
    readonly owner: BufferOwner;
    /** The fraction of a full replay buffer that this watch may use. Defaults to 1. */
    readonly bufferShare?: (readerCount: number) => number;
    /** Called when the last reader leaves or the cluster ends the watch. */
    readonly onClose: () => void;
  }) {
    const { open, subject, after, owner, onClose } = options;
    this.#openWatch = open;
    this.#subject = subject;
    this.#owner = owner;
    this.#bufferStartRevision = after;
    this.#lastRevision = after;
    this.#onClose = onClose;
    this.#getBufferShare = options.bufferShare ?? (() => 1);
    const evict = (): void => this.#evictOldest(0);
    this.#bufferHolder = getBufferBudget().open({ ...owner, evict }, 'changes');
    this.#upstream = this.#openUpstream();
  }

  /** The number of open upstream watches, including catch-up watches. */
  get upstreamCount(): number {
    const watches = [this.#upstream, ...this.#catchUpWatches.values()];
    return watches.filter(({ isSuspended }) => !isSuspended).length;
  }

  /** Whether it has stopped for its slow readers. A new reader should not have to wait for it. */
  get isSuspended(): boolean {
    return this.#readers.size === 0 && this.#upstream.isSuspended;
  }

  /** Makes readers that join get the entries that precede a removal from a server. */
  noteRemovals({ asOf, lastSeq = this.#lastRevision }: TailBounds): void {
    if (asOf !== undefined && asOf <= this.#removalCount) return;
    this.#removalCount = asOf ?? this.#removalCount;
    this.#staleThrough = Math.max(this.#staleThrough, lastSeq);
  }

  join(reader: WatchReader): void {
    if (reader.seen < this.#staleThrough) {
      this.#queueCatchUp(reader);
      return;
    }
    this.#readers.add(reader);
    this.#deliver(reader);
    if (this.#readers.size === 1) this.#upstream.resume();
  }

  leave(reader: WatchReader): void {
    this.#readers.delete(reader);
    this.#parkedReaders.delete(reader);
    const index = this.#catchUpQueue.indexOf(reader);
    if (index >= 0) this.#catchUpQueue.splice(index, 1);
    this.#stopCatchUp(reader);
    const catchUpCount = this.#catchUpQueue.length + this.#catchUpWatches.size;
    if (this.#readers.size + this.#parkedReaders.size + catchUpCount > 0) return;
    this.#upstream.close();
    this.#bufferHolder.close();
    this.#onClose();
  }

  #openUpstream(): PacedWatch<Name> {
    // A reader that catches up may have been checked against fewer removals than the first one.
    const { reader, bounds } = this.#subject;
    return new PacedWatch({
      open: this.#openWatch,
      subject: reader
        ? { ...this.#subject, reader: toCheckedReader(reader, bounds) }
        : this.#subject,
      after: this.#lastRevision,
      owner: this.#owner,
      isReady: () => this.#readers.size > 0,
      onMessage: message => this.#onMessage(message),
      onEnd: error => this.#onUpstreamEnd(error),
    });
  }

  #onMessage(message: WatchMessage): void {
    this.#lastRevision = message.through;
    const lastMessage = this.#buffer.at(-1);
    // Merge consecutive progress messages so that they do not fill the buffer.
    if (message.isProgress && lastMessage?.isProgress === true) {
      this.#buffer.pop();
      this.#release(lastMessage);
      this.#append({ ...message, before: lastMessage.before });
    } else this.#append(message);
    if (this.#isBroadcasting) this.#trimBuffer();
    else this.#broadcast().catch(() => undefined);
  }

  #append(message: WatchMessage): void {
    this.#buffer.push(message);
    this.#bufferBytes += message.bytes.length;
    this.#bufferHolder.addBuffer(message.bytes);
  }

  #release({ bytes }: WatchMessage): void {
    this.#bufferBytes -= bytes.length;
    this.#bufferHolder.releaseBuffer(bytes);
  }

  #trimBuffer(): void {
    const share = this.#getBufferShare(this.#readers.size + this.#catchUpWatches.size);
    this.#evictOldest(Math.min(1, share));
    this.#bufferHolder.setState('cache');
  }

  /** Shrinks the buffer to a fraction of its limits. A message that is being broadcast stays. */
  #evictOldest(bufferFraction: number): void {
    const evictableCount = this.#buffer.length - (this.#isBroadcasting ? 1 : 0);
    let count = 0;
    for (const message of this.#buffer) {
      const isWithinLimits =
        this.#bufferBytes <= bufferFraction * bufferMaxBytes &&
        this.#buffer.length - count <= bufferFraction * bufferMaxMessages;
      if (isWithinLimits || count === evictableCount) break;
      count += 1;
      this.#release(message);
      this.#bufferStartRevision = message.through;
    }
    if (count > 0) this.#buffer = this.#buffer.slice(count);
  }

  async #broadcast(): Promise<void> {
    this.#isBroadcasting = true;
    for (let deliveredRevision = -1; deliveredRevision < this.#lastRevision;) {
      deliveredRevision = this.#lastRevision;
      let count = 0;
      for (const reader of this.#readers) {
        this.#deliver(reader);
        count += 1;
        if (count % readersPerBatch === 0) await yieldToEventLoop();
      }
    }
    this.#isBroadcasting = false;
    this.#trimBuffer();
  }

  /** Sends the reader the buffered events it has not seen, or queues it for catch-up. */
  #deliver(reader: WatchReader): void {
    if (reader.seen < this.#bufferStartRevision) {
      this.#readers.delete(reader);
      this.#queueCatchUp(reader);
      return;
    }
    if (reader.seen >= this.#lastRevision) return;
    for (const message of this.#messagesAfter(reader.seen)) {
      if (reader.isFull) break;
      const bytes = sliceEventsAfter(message, reader.seen);
      if (bytes.length > 0) reader.write(bytes);
      reader.seen = message.through;
    }
    if (reader.isFull) this.#park(reader);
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

  #park(reader: WatchReader): void {
    this.#readers.delete(reader);
    this.#parkedReaders.add(reader);
    reader.onceDrained(() => {
      if (this.#parkedReaders.delete(reader)) this.join(reader);
    });
  }

  #queueCatchUp(reader: WatchReader): void {
    this.#catchUpQueue.push(reader);
    this.#startQueuedCatchUps();
  }

  #startQueuedCatchUps(): void {
    while (this.#catchUpQueue.length > 0) {
      if (this.#catchUpWatches.size >= catchUpsMax && !this.#freeCatchUpSlot()) return;
      this.#catchUp(this.#catchUpQueue.shift() as WatchReader);
    }
  }

  /** A stalled reader must not hold a catch-up slot that other readers are waiting for. */
  #freeCatchUpSlot(): boolean {
    for (const [reader, watch] of this.#catchUpWatches) {
      if (!reader.isFull) continue;
      watch.close();
      this.#catchUpWatches.delete(reader);
      this.#park(reader);
      return true;
    }
    return false;
  }

  /** Replays missed events as fast as the reader reads them. */
  #catchUp(reader: WatchReader): void {
    let isAwaitingDrain = false;
    const resume = (): void => {
      isAwaitingDrain = false;
      watch.resume();
    };
    const watch: PacedWatch<Name> = new PacedWatch({
      open: this.#openWatch,
      subject: this.#subject,
      after: reader.seen,
      owner: reader.owner,
      isReady: () => {
        if (!reader.isFull) return true;
        if (!isAwaitingDrain) reader.onceDrained(resume);
        isAwaitingDrain = true;
        return false;
      },
      onMessage: ({ bytes, through }) => {
        reader.write(bytes);
        reader.seen = through;
        if (through < Math.max(this.#bufferStartRevision, this.#staleThrough))
          return this.#startQueuedCatchUps();
        this.#stopCatchUp(reader);
        this.join(reader);
      },
      onEnd: error => {
        this.leave(reader);
        reader.end(error.code, error.message, toResumeFields(error));
      },
    });
    this.#catchUpWatches.set(reader, watch);
  }

  #stopCatchUp(reader: WatchReader): void {
    this.#catchUpWatches.get(reader)?.close();
    if (this.#catchUpWatches.delete(reader)) this.#startQueuedCatchUps();
  }

  /**
   * Ends the readers that the error concerns. The upstream watch may be far behind a reader, if it
   * started on a server that was replaying its log. Such a reader loses nothing to a compaction.
   */
  #onUpstreamEnd(error: ClusterError): void {
    const { code } = error;
    // The journal reports its oldest entry, and not the oldest cursor.
    const oldest = (error.oldest ?? 0) - Number(this.#subject.machine === 'journal.select');
    const canSkip = code === 'forgotten' && oldest > this.#lastRevision;
    const readers = [
      ...this.#readers,
      ...this.#parkedReaders,
      ...this.#catchUpQueue,
      ...this.#catchUpWatches.keys(),
    ];
    const affectedReaders = readers.filter(({ seen }) => !canSkip || seen < oldest);
    if (affectedReaders.length < readers.length) this.#skipTo(oldest);
    for (const reader of affectedReaders) {
      this.leave(reader);
      reader.end(code, error.message, toResumeFields(error));
    }
  }

  #skipTo(revision: number): void {
    for (const message of this.#buffer.splice(0)) this.#release(message);
    this.#bufferStartRevision = revision;
    this.#lastRevision = revision;
    this.#upstream = this.#openUpstream();
  }
}
