import { setImmediate as turnOfTheOthers } from 'node:timers/promises';
import { oldestLeft } from '../../api/core/problem.ts';
import { type ChangeWords, messageOf, newsIn, type WatchMessage } from '../../api/watch-events.ts';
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
  end(code: string, detail: string, more?: object): void;
  /** Calls `run` once the backlog has been flushed. */
  onceDrained(run: () => void): void;
};

/** A watch from the gateway to a server. */
type Upstream = Pick<ClusterWatch<WatchName>, 'close' | 'pause' | 'resume'>;
export type OpenWatch<Name extends WatchName> = (
  watch: Omit<WatchOptions<Name>, 'directory'>,
) => Upstream;

/** The state machine and filter to watch, and the serializer for its changes. */
export type WatchSubject<Name extends WatchName> = {
  readonly machine: Name;
  readonly filter: WatchFilter<Name>;
  readonly serialize: ChangeWords<WatchChange<Name>>;
};

/** The size of the replay buffer, which holds recent events for reconnecting clients. */
const keptMaxBytes = 3 * mebibyte;
const keptMaxMessages = 4096;
/** A reader with a larger backlog is disconnected. All readers share the same buffers. */
const backlogMaxBytes = 4 * mebibyte;
/** Leaves room in the backlog for the whole replay buffer, which a joining reader gets at once. */
const joinMaxBytes = backlogMaxBytes - keptMaxBytes;
/** Fan-out yields to the event loop after this many readers, so that it does not delay writes. */
const readersPerTurn = 64;
/** The maximum number of concurrent catch-up watches, for readers behind the replay buffer. */
const catchUpsMax = 32;
/** A reader that stalls this long while catching up is disconnected. */
const patienceMs = 10_000;

/**
 * Fans one upstream watch out to all readers with the same filter. Events are encoded once and held
 * in a replay buffer. A reader that is behind the buffer gets its own upstream watch until it has
 * caught up.
 */
export class SharedWatch<Name extends WatchName> {
  readonly #open: OpenWatch<Name>;
  readonly #subject: WatchSubject<Name>;
  readonly #upstream: Upstream;
  readonly #onOver: () => void;
  readonly #bufferShare: (readerCount: number) => number;
  #kept: WatchMessage[] = [];
  #keptBytes = 0;
  /** The buffer holds all events after this revision. */
  #floor: number;
  #through: number;
  readonly #readers = new Set<WatchReader>();
  readonly #behind: WatchReader[] = [];
  readonly #catchUps = new Map<WatchReader, Upstream>();
  #isTelling = false;

  constructor(options: {
    readonly open: OpenWatch<Name>;
    readonly subject: WatchSubject<Name>;
    readonly after: number;
    /** The fraction of a full replay buffer that this watch may use. Defaults to 1. */
    readonly bufferShare?: (readerCount: number) => number;
    /** Called when the last reader leaves or the cluster ends the watch. */
    readonly onOver: () => void;
  }) {
    const { open, subject, after, onOver } = options;
    this.#open = open;
    this.#subject = subject;
    this.#floor = after;
    this.#through = after;
    this.#onOver = onOver;
    this.#bufferShare = options.bufferShare ?? (() => 1);
    this.#upstream = open({
      machine: subject.machine,
      filter: subject.filter,
      after,
      onChanges: (changes, through) => this.#hear(changes, through),
      onEnd: error => this.#end(error),
    });
  }

  /** The number of open upstream watches, including catch-up watches. */
  get upstreamCount(): number {
    return 1 + this.#catchUps.size;
  }

  join(reader: WatchReader): void {
    this.#readers.add(reader);
    this.#tell(reader);
  }

  leave(reader: WatchReader): void {
    this.#readers.delete(reader);
    const place = this.#behind.indexOf(reader);
    if (place >= 0) this.#behind.splice(place, 1);
    this.#stopCatchUp(reader);
    const count = this.#readers.size + this.#behind.length + this.#catchUps.size;
    if (count > 0) return;
    this.#upstream.close();
    this.#onOver();
  }

  #hear(changes: readonly WatchChange<Name>[], through: number): void {
    const message = this.#inWords(changes, this.#through, through);
    this.#through = Math.max(this.#through, through);
    const last = this.#kept.at(-1);
    // Merge consecutive progress messages so that they do not fill the buffer.
    if (message.isProgress && last?.isProgress === true) {
      this.#kept.pop();
      this.#keptBytes -= last.bytes.length;
      this.#keep({ ...message, before: last.before });
    } else this.#keep(message);
    this.#forgetOldest();
    this.#tellAll().catch(() => undefined);
  }

  #inWords(changes: readonly WatchChange<Name>[], before: number, through: number): WatchMessage {
    return messageOf(changes, { before, through }, this.#subject.serialize);
  }

  #keep(message: WatchMessage): void {
    this.#kept.push(message);
    this.#keptBytes += message.bytes.length;
  }

  /** Evicts old messages. The newest always stays, because the readers have not received it yet. */
  #forgetOldest(): void {
    const share = Math.min(1, this.#bufferShare(this.#readers.size + this.#catchUps.size));
    let count = 0;
    for (const { through, bytes } of this.#kept.slice(0, -1)) {
      const isFine =
        this.#keptBytes <= share * keptMaxBytes &&
        this.#kept.length - count <= share * keptMaxMessages;
      if (isFine) break;
      count += 1;
      this.#keptBytes -= bytes.length;
      this.#floor = through;
    }
    if (count > 0) this.#kept = this.#kept.slice(count);
  }

  async #tellAll(): Promise<void> {
    if (this.#isTelling) return;
    this.#isTelling = true;
    for (let told = -1; told < this.#through; ) {
      told = this.#through;
      let count = 0;
      for (const reader of this.#readers) {
        this.#tell(reader);
        count += 1;
        if (count % readersPerTurn === 0) await turnOfTheOthers();
      }
    }
    this.#isTelling = false;
  }

  /** Sends the reader the buffered events it has not seen, or queues it for catch-up. */
  #tell(reader: WatchReader): void {
    if (reader.seen < this.#floor) {
      this.#readers.delete(reader);
      this.#behind.push(reader);
      this.#catchUpNext();
      return;
    }
    if (reader.seen >= this.#through) return;
    for (const message of this.#messagesAfter(reader.seen)) {
      if (!this.#give(reader, newsIn(message, reader.seen))) return;
      reader.seen = message.through;
    }
  }

  /** Searches from the end, because most readers lack only the newest message. */
  #messagesAfter(seen: number): readonly WatchMessage[] {
    let place = this.#kept.length;
    while ((this.#kept[place - 1]?.through ?? 0) > seen) place -= 1;
    return this.#kept.slice(place);
  }

  /** Writes to the reader, or disconnects it and returns false if its backlog is too large. */
  #give(reader: WatchReader, bytes: Buffer): boolean {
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

  #catchUpNext(): void {
    while (this.#catchUps.size < catchUpsMax) {
      const reader = this.#behind.shift();
      if (reader === undefined) return;
      this.#catchUp(reader);
    }
  }

  /** Replays missed events with backpressure: the upstream watch pauses while the reader lags. */
  #catchUp(reader: WatchReader): void {
    const { machine, filter } = this.#subject;
    const watch = this.#open({
      machine,
      filter,
      after: reader.seen,
      onChanges: (changes, through) => {
        reader.write(this.#inWords(changes, reader.seen, through).bytes);
        reader.seen = through;
        if (reader.backlogBytes <= joinMaxBytes) {
          this.#hasCaughtUp(reader);
          return;
        }
        watch.pause();
        // A stalled reader must not hold a catch-up slot that other readers are waiting for.
        const timer = setTimeout(() => this.#endAsLagging(reader), patienceMs);
        reader.onceDrained(() => {
          clearTimeout(timer);
          if (!this.#hasCaughtUp(reader)) watch.resume();
        });
      },
      onEnd: error => {
        this.leave(reader);
        reader.end(error.code, error.message, oldestLeft(error));
      },
    });
    this.#catchUps.set(reader, watch);
  }

  /** Moves the reader to the shared watch if it has reached the current start of the buffer. */
  #hasCaughtUp(reader: WatchReader): boolean {
    if (reader.seen < this.#floor || !this.#catchUps.has(reader)) return false;
    this.#stopCatchUp(reader);
    this.join(reader);
    return true;
  }

  #stopCatchUp(reader: WatchReader): void {
    this.#catchUps.get(reader)?.close();
    if (this.#catchUps.delete(reader)) this.#catchUpNext();
  }

  #end(error: ClusterError): void {
    const readers = [...this.#readers, ...this.#behind, ...this.#catchUps.keys()];
    for (const reader of readers) {
      this.leave(reader);
      reader.end(error.code, error.message, oldestLeft(error));
    }
  }
}
