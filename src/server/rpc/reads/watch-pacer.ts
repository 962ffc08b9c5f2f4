import type { RemovalReport } from '../../../common/journal-position.ts';
import { BufferGate } from '../../../common/memory/buffer-gate.ts';
import type { BufferHolder } from '../../../common/memory/buffer-holder.ts';
import { isBacklogFull } from '../../../common/memory/outbox.ts';
import { scheduler } from '../../../common/scheduling/scheduler.ts';
import { defaultWatchLimits, type Watcher } from '../../../host/core/machine-watch.ts';
import type { EntryTrace__Output as EntryTrace } from '../../../transport/generated/gossipraft/EntryTrace.ts';
import type { WatchReply } from '../../../transport/generated/gossipraft/WatchReply.ts';
import { CountedWriter, type MessageStream } from '../../../transport/grpc/counted-writer.ts';
import type { CallBuffers } from '../call-buffers.ts';

type Source = { ping(): void; advance(): void };
export type SourceWatcher<Change> = Watcher<Change> & { continueLater(): void };

type PacerOptions<Change> = {
  readonly stream: MessageStream<WatchReply>;
  readonly buffers: CallBuffers;
  readonly after: number | undefined;
  /** Creates the watch that reads the changes after a cursor. */
  createSource(
    watcher: SourceWatcher<Change>,
    after: number | undefined,
    asOf: number | undefined,
  ): Source;
  /** For a source that reads asynchronously: whether its next page may be large. */
  readonly isFarBehind: ((cursor: number) => boolean) | undefined;
  /** Returns undefined if the caller may no longer receive changes. */
  encode(changes: readonly Change[]): Uint8Array[] | undefined;
  /** For a source of journal entries: lists their trace contexts. */
  readonly listTraces?: ((changes: readonly Change[]) => EntryTrace[]) | undefined;
  readonly end: Watcher<Change>['end'];
  onFailure(error: unknown): void;
};

const messageOverheadBytes = 64;
/** The watches that want to read a large revision. Only the first may, or each would hold a part. */
const largeReads = new Set<() => void>();

/**
 * Runs the source of one Watch call within the budgets for memory and time. A page that cannot be
 * sent now is dropped with its source, and a new source reads it again from the history.
 */
export class WatchPacer<Change> {
  readonly #options: PacerOptions<Change>;
  readonly #backlog: BufferHolder;
  readonly #writer: CountedWriter<WatchReply>;
  readonly #gate: BufferGate;
  #source: Source;
  /** The cursor of the last message. */
  #cursor: number | undefined;
  /** The `asOf` of the last message with a report. */
  #asOf: number | undefined;
  #hasPartialPage = false;
  #isStarting = true;
  #isStopped = false;

  constructor(options: PacerOptions<Change>) {
    this.#options = options;
    this.#backlog = options.buffers.open('response');
    this.#writer = new CountedWriter(options.stream, this.#backlog);
    this.#gate = new BufferGate(options.buffers.open('response'), this.advance);
    this.#cursor = options.after;
    this.#source = this.#createSource();
  }

  ping(): void {
    this.#source.ping();
  }

  /** Sends pending changes. Call it when the state advances. */
  readonly advance = (): void => scheduler.wake(this.#run);

  stop(): void {
    this.#isStopped = true;
    this.#gate.close();
    this.#endTurn();
  }

  get #isBlocked(): boolean {
    return this.#gate.isWaiting || isBacklogFull(this.#backlog, defaultWatchLimits.backlogMaxBytes);
  }

  readonly #run = (): void => {
    if (this.#isStopped || !this.#writer.isOpen) {
      this.stop();
      return;
    }
    if (this.#isBlocked) {
      this.#gate.release();
      if (this.#hasPartialPage) this.#dropPage();
      this.#endTurn();
      return;
    }
    if (largeReads.has(this.#run) && !this.#takeTurn()) return;
    const source = this.#source;
    this.#hasPartialPage = false;
    try {
      source.advance();
    } catch (error) {
      this.#options.onFailure(error);
    }
    // Report at once that the watch has caught up, even if no change matched its filter.
    if (this.#isStarting) this.ping();
    this.#isStarting = false;
    const isReading = this.#hasPartialPage || this.#options.isFarBehind !== undefined;
    if (!isReading && source === this.#source) this.#endTurn();
  };

  #createSource(): Source {
    const pacer = this;
    const watcher: SourceWatcher<Change> = {
      get isClosed() {
        return !pacer.#writer.isOpen || pacer.#source !== source;
      },
      // The source reads a page only while this is below its limit.
      get waitingBytes() {
        return pacer.#mayRead() ? 0 : Number.POSITIVE_INFINITY;
      },
      send: (changes, through, report) => this.#send(changes, through, report),
      end: refusal => {
        this.stop();
        this.#options.end(refusal);
      },
      continueLater: () => {
        this.#hasPartialPage = true;
        if (this.#takeTurn()) scheduler.defer(this.#run);
        else this.#dropPage();
      },
    };
    const source = this.#options.createSource(watcher, this.#cursor, this.#asOf);
    return source;
  }

  #mayRead(): boolean {
    if (this.#isBlocked || this.#isStopped) return false;
    if (!scheduler.isOver)
      return this.#options.isFarBehind?.(this.#cursor ?? 0) !== true || this.#takeTurn();
    scheduler.defer(this.#run);
    return false;
  }

  #send(changes: readonly Change[], through: number, report?: RemovalReport): void {
    const encodedChanges = this.#options.encode(changes);
    if (encodedChanges === undefined) return;
    const entryTraces = this.#options.listTraces?.(changes) ?? [];
    const { asOf = 0, removed = [] } = report ?? {};
    const bytes =
      removed.reduce((sum, { key }) => sum + key.length, 0) +
      encodedChanges.reduce((sum, { length }) => sum + length, messageOverheadBytes) +
      entryTraces.reduce((sum, { trace }) => sum + trace.length, 0);
    if (through !== this.#cursor) this.#endTurn();
    if (!this.#gate.pass(bytes)) {
      this.#dropPage();
      return;
    }
    if (changes.length > 0) this.#gate.release();
    this.#cursor = through;
    this.#asOf = report?.asOf;
    const reply = { changes: encodedChanges, through, entryTraces, asOf, removed: [...removed] };
    this.#writer.write(reply, bytes, this.advance);
  }

  #dropPage(): void {
    this.#hasPartialPage = false;
    this.#source = this.#createSource();
  }

  #takeTurn(): boolean {
    const [first] = largeReads.add(this.#run);
    return first === this.#run;
  }

  #endTurn(): void {
    const [first, next] = largeReads;
    largeReads.delete(this.#run);
    if (first === this.#run && next !== undefined) scheduler.defer(next);
  }
}
