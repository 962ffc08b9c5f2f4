import { MinHeap } from '../collections/min-heap.ts';
import { mebibyte } from '../types.ts';
import { FairQueue } from './fair-queue.ts';

/** The bytes that all paced sources of a process together may read or copy in one iteration. */
export const readBytesPerIteration = 2 * mebibyte;
/** A source is admitted for this many bytes. A shorter one never waits. */
export const readPortionBytes = 64 * 1024;

type Waiter = { readonly bytes: number; resume(): void };

/** Within a queue, the oldest source goes first. */
const waiting = new FairQueue(() => new MinHeap<Waiter>());
/** Only a wait resets this, which spares ordinary traffic an immediate per iteration. */
let spentBytes = 0;

function resumeWaiters(): void {
  const granted: Waiter[] = [];
  spentBytes = 0;
  while (spentBytes < readBytesPerIteration && waiting.first !== undefined) {
    const waiter = waiting.first.removeFirst() as Waiter;
    granted.push(waiter);
    spentBytes += waiter.bytes;
    waiting.charge();
  }
  if (waiting.queues.size > 0) setImmediate(resumeWaiters);
  for (const { resume } of granted) resume();
}

type Source = { pause(): unknown; resume(): unknown };

/**
 * Makes an upload or a connection take turns with the others. Node.js reads up to 2 MiB from every
 * readable socket before it runs the next timer, so a few hundred would hold up the heartbeats for
 * long enough to cause an election.
 */
export class ReadPacer {
  readonly #source: Source;
  readonly #queue: string;
  readonly #startedAtMs: number | undefined;
  #owedBytes = 0;
  #isWaiting = false;

  /**
   * A source of bounded length can give its `startedAtMs`. It then passes the later ones of its queue,
   * so that some finish under overload.
   */
  constructor(source: Source, queue: string, startedAtMs?: number) {
    this.#source = source;
    this.#queue = queue;
    this.#startedAtMs = startedAtMs;
  }

  /** Counts bytes that were read, or that resuming will copy. Pauses the source if it must wait. */
  count(bytes: number): void {
    this.#owedBytes += bytes;
    if (!this.#isWaiting && this.#owedBytes >= readPortionBytes) {
      if (waiting.queues.size > 0 || spentBytes >= readBytesPerIteration)
        this.#wait(this.#owedBytes);
      else spentBytes += this.#owedBytes;
      this.#owedBytes = 0;
    }
    if (this.#isWaiting) this.#source.pause();
  }

  #wait(bytes: number): void {
    const resume = (): void => {
      this.#isWaiting = false;
      this.#source.resume();
    };
    this.#isWaiting = true;
    if (waiting.queues.size === 0) setImmediate(resumeWaiters);
    waiting.open(this.#queue).insert(this.#startedAtMs ?? performance.now(), { bytes, resume });
  }
}
