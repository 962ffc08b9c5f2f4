import { type EventSerializer, encodeChanges, type WatchMessage } from '../../api/watch-events.ts';
import type { ClusterWatch, WatchOptions } from '../../client/watch/cluster-watch.ts';
import { type WatchRouting, watchRouting } from '../../client/watch/watch-routing.ts';
import type { ClusterError } from '../../common/errors/cluster-error.ts';
import type { TailBounds, TailReader } from '../../common/journal-position.ts';
import { BufferGate } from '../../common/memory/buffer-gate.ts';
import type { BufferHolder, BufferOwner } from '../../common/memory/buffer-holder.ts';
import { getBufferBudget } from '../../common/memory/process-budget.ts';
import { scheduler } from '../../common/scheduling/scheduler.ts';
import { mebibyte } from '../../common/types.ts';
import type { WatchChange, WatchFilter, WatchName } from '../../machines/runtime/registry.ts';

/** A watch from the gateway to a server. */
type UpstreamWatch = Pick<ClusterWatch<WatchName>, 'close'>;
export type OpenWatch<Name extends WatchName> = (
  watch: Omit<WatchOptions<Name>, 'directory'>,
) => UpstreamWatch;

/** The state machine and filter to watch, and the serializer for its changes. */
export type WatchSubject<Name extends WatchName> = {
  readonly machine: Name;
  readonly filter: WatchFilter<Name>;
  readonly reader?: TailReader;
  readonly bounds?: TailBounds;
  readonly serialize: EventSerializer<WatchChange<Name>, object | string>;
  /** What a tail's event ID has after its `@`. If set, a `position` event follows each event. */
  readonly history?: string | undefined;
};

type PacedWatchOptions<Name extends WatchName> = {
  readonly open: OpenWatch<Name>;
  readonly subject: WatchSubject<Name>;
  readonly after: number;
  /** The client in whose name the watch waits for memory. */
  readonly owner: BufferOwner;
  /** Whether a reader can take another message. Call `resume` when that becomes true. */
  isReady(): boolean;
  onMessage(message: WatchMessage): void;
  onEnd(error: ClusterError): void;
};

/** Beyond this many received bytes, the upstream watch is closed until they have been delivered. */
const queueMaxBytes = 4 * mebibyte;
/** A message ends with the revision at which it reaches this size. */
const messageMaxBytes = 256 * 1024;

/**
 * Encodes the changes of an upstream watch only as fast as they are read, and as the budgets for
 * memory and time allow. It can drop changes at any time, and read them again from the server's
 * history. Pausing the upstream watch instead would leave megabytes uncounted in gRPC's buffers.
 */
export class PacedWatch<Name extends WatchName> {
  readonly #options: PacedWatchOptions<Name>;
  readonly #routing: WatchRouting<Name>;
  readonly #queueHolder: BufferHolder;
  readonly #receiveGate: BufferGate;
  readonly #sendGate: BufferGate;
  #upstream: UpstreamWatch | undefined;
  /** The changes after `#deliveredRevision`, up to `#receivedRevision`. */
  #queue: WatchChange<Name>[] = [];
  #deliveredRevision: number;
  #receivedRevision: number;
  #error: ClusterError | undefined;
  #isClosed = false;

  constructor(options: PacedWatchOptions<Name>) {
    const budget = getBufferBudget();
    const owner = { ...options.owner, evict: () => this.#dropQueue() };
    this.#options = options;
    this.#routing = watchRouting[options.subject.machine];
    this.#queueHolder = budget.open(owner, 'changes');
    this.#receiveGate = new BufferGate(budget.open(owner, 'changes'), () => this.resume());
    this.#sendGate = new BufferGate(budget.open(owner, 'response'), () => this.resume());
    this.#deliveredRevision = options.after;
    this.#receivedRevision = options.after;
    this.#openUpstream();
  }

  /** Whether it has stopped receiving changes, and so may be far behind the cluster. */
  get isSuspended(): boolean {
    return this.#upstream === undefined;
  }

  resume(): void {
    scheduler.wake(this.#advance);
  }

  close(): void {
    this.#isClosed = true;
    this.#dropQueue();
    this.#queueHolder.close();
    this.#receiveGate.close();
    this.#sendGate.close();
  }

  #openUpstream(): void {
    const { open, subject } = this.#options;
    this.#upstream = open({
      machine: subject.machine,
      filter: subject.filter,
      after: this.#receivedRevision,
      reader: subject.reader,
      onChanges: (changes, through) => this.#receive(changes, through),
      onEnd: error => {
        this.#error = error;
        this.resume();
      },
    });
  }

  #receive(changes: readonly WatchChange<Name>[], through: number): void {
    let bytes = 0;
    for (const change of changes) bytes += this.#routing.sizeBytes(change);
    const fitsQueue = this.#queue.length === 0 || this.#queueHolder.bytes + bytes <= queueMaxBytes;
    // The queue must not be evicted to make room for the changes that follow it.
    this.#queueHolder.setState('busy');
    if (fitsQueue && this.#receiveGate.pass(bytes)) {
      for (const change of changes) this.#queue.push(change);
      this.#queueHolder.add(bytes);
      this.#receivedRevision = Math.max(this.#receivedRevision, through);
    } else this.#suspend();
    this.resume();
  }

  readonly #advance = (): void => {
    if (this.#isClosed) return;
    const isReady = this.#options.isReady();
    const isDelivered = this.#deliveredRevision >= this.#receivedRevision;
    this.#queueHolder.setState(isReady ? 'busy' : 'cache');
    if (!isReady || isDelivered) this.#sendGate.release();
    if (this.#error !== undefined && (isDelivered || !isReady)) {
      this.close();
      this.#options.onEnd(this.#error);
    } else if (!isReady) this.#receiveGate.release();
    else if (!isDelivered) this.#deliverMessage();
    else if (this.isSuspended && !this.#receiveGate.isWaiting) this.#openUpstream();
  };

  #deliverMessage(): void {
    const { count, bytes, through } = this.#measureMessage();
    if (!this.#sendGate.pass(bytes)) return;
    this.#sendGate.release();
    const { subject, onMessage } = this.#options;
    const before = this.#deliveredRevision;
    this.#deliveredRevision = through;
    this.#queueHolder.add(-bytes);
    const changes = this.#queue.splice(0, count);
    const message = encodeChanges(changes, { before, through }, subject.serialize, subject.history);
    // The position of a tail with `after` must remain an entry of its stream.
    const isSilent = message.isProgress && subject.reader?.continuesStream;
    onMessage(isSilent ? { ...message, bytes: Buffer.alloc(0) } : message);
    if (this.#queue.length > 0 || this.isSuspended || this.#error !== undefined) this.resume();
  }

  #measureMessage(): { count: number; bytes: number; through: number } {
    let [count, bytes, through] = [0, 0, 0];
    for (const change of this.#queue) {
      const revision = this.#routing.revision(change);
      if (bytes >= messageMaxBytes && revision !== through) return { count, bytes, through };
      count += 1;
      bytes += this.#routing.sizeBytes(change);
      through = revision;
    }
    return { count, bytes, through: this.#receivedRevision };
  }

  #suspend(): void {
    this.#upstream?.close();
    this.#upstream = undefined;
  }

  #dropQueue(): void {
    this.#suspend();
    this.#queue = [];
    this.#queueHolder.resize(0);
    this.#receivedRevision = this.#deliveredRevision;
  }
}
