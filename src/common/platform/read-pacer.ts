import { CostScheduler } from '../cost-scheduler.ts';
import { mebibyte, timerMaxMs } from '../types.ts';
import { systemTimers } from './system-timers.ts';

/** The bytes that all paced sources of a process together may read or copy in one turn. */
export const readBytesPerTurn = 2 * mebibyte;
/** A source takes one turn for this many bytes. A shorter one never waits. */
export const readPortionBytes = 64 * 1024;

const turns = new CostScheduler(
  { clock: { monotonicNow: () => performance.now() }, timers: systemTimers },
  // The limits on connections bound the waiters.
  { getBudgetRows: () => readBytesPerTurn, isPerTurn: true, waitingMax: Number.POSITIVE_INFINITY },
);

type Source = { pause(): unknown; resume(): unknown };

/**
 * Makes an upload or a connection take turns with the others. Node.js reads up to 2 MiB from every
 * readable socket before it runs the next timer, so a few hundred would hold up the heartbeats for
 * long enough to cause an election.
 */
export class ReadPacer {
  readonly #source: Source;
  readonly #line: string;
  #owedBytes = 0;
  #isWaiting = false;

  /** Sources wait in order within a line, and lines take turns. */
  constructor(source: Source, line: string) {
    this.#source = source;
    this.#line = line;
  }

  get isWaiting(): boolean {
    return this.#isWaiting;
  }

  /** Counts bytes that were read, or that resuming will copy. Pauses the source if it must wait. */
  count(bytes: number): void {
    this.#owedBytes += bytes;
    if (!this.#isWaiting && this.#owedBytes >= readPortionBytes) {
      const rows = this.#owedBytes;
      this.#owedBytes = 0;
      if (turns.tryStart(rows)) turns.finish(rows);
      else void this.#wait(rows);
    }
    if (this.#isWaiting) this.#source.pause();
  }

  async #wait(rows: number): Promise<void> {
    this.#isWaiting = true;
    await turns.wait({ kind: 'upload', caller: this.#line, rows, waitMaxMs: timerMaxMs });
    turns.finish(rows);
    this.#isWaiting = false;
    this.#source.resume();
  }
}
