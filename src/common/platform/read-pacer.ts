import { MinHeap } from '../collections/min-heap.ts';
import { mebibyte } from '../types.ts';

/** The bytes that all paced sources of a process together may read or copy in one turn. */
export const readBytesPerTurn = 2 * mebibyte;
/** A source takes one turn for this many bytes. A shorter one never waits. */
export const readPortionBytes = 64 * 1024;

type Waiter = { readonly bytes: number; resume(): void };

/** Shares each turn of the event loop among lines. Within a line, the lowest rank goes first. */
class ReadTurns {
  /** The line whose turn is next comes first. */
  readonly #lines = new Map<string, MinHeap<Waiter>>();
  /** Only a wait starts a new turn, which spares ordinary traffic an immediate per turn. */
  #spentBytes = 0;

  tryTake(bytes: number): boolean {
    if (this.#lines.size > 0 || this.#spentBytes >= readBytesPerTurn) return false;
    this.#spentBytes += bytes;
    return true;
  }

  wait(line: string, rank: number, waiter: Waiter): void {
    if (this.#lines.size === 0) setImmediate(() => this.#startTurn());
    const waiters = this.#lines.get(line) ?? new MinHeap<Waiter>();
    waiters.insert(rank, waiter);
    this.#lines.set(line, waiters);
  }

  #startTurn(): void {
    const granted: Waiter[] = [];
    this.#spentBytes = 0;
    for (const [line, waiters] of this.#lines) {
      if (this.#spentBytes >= readBytesPerTurn) break;
      const waiter = waiters.removeFirst() as Waiter;
      granted.push(waiter);
      this.#spentBytes += waiter.bytes;
      // The iteration visits a line that is inserted again, after the others.
      this.#lines.delete(line);
      if (waiters.size > 0) this.#lines.set(line, waiters);
    }
    if (this.#lines.size > 0) setImmediate(() => this.#startTurn());
    for (const { resume } of granted) resume();
  }
}

const turns = new ReadTurns();

type Source = { pause(): unknown; resume(): unknown };

/**
 * Makes an upload or a connection take turns with the others. Node.js reads up to 2 MiB from every
 * readable socket before it runs the next timer, so a few hundred would hold up the heartbeats for
 * long enough to cause an election.
 */
export class ReadPacer {
  readonly #source: Source;
  readonly #line: string;
  readonly #startedAtMs: number | undefined;
  #owedBytes = 0;
  #isWaiting = false;

  /**
   * A source of bounded length can give its `startedAtMs`. It then passes the later ones of its line,
   * so that some finish under overload.
   */
  constructor(source: Source, line: string, startedAtMs?: number) {
    this.#source = source;
    this.#line = line;
    this.#startedAtMs = startedAtMs;
  }

  /** Counts bytes that were read, or that resuming will copy. Pauses the source if it must wait. */
  count(bytes: number): void {
    this.#owedBytes += bytes;
    if (!this.#isWaiting && this.#owedBytes >= readPortionBytes) {
      if (!turns.tryTake(this.#owedBytes)) this.#wait(this.#owedBytes);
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
    turns.wait(this.#line, this.#startedAtMs ?? performance.now(), { bytes, resume });
  }
}
