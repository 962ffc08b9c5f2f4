import { system } from '../../common/platform/system.ts';

/** Each small result lets this many reads start, so 64 reads take three rounds. */
const growthFactor = 8;

/**
 * Starts the reads of one frame or shared request gradually. A read's size is known only after it has run,
 * and a large result is discarded. A request of 64 large reads thus costs one of them.
 */
export class ReadWindow {
  readonly #waiters = new Set<(mayRun: boolean) => void>();
  #room = 1;
  #isClosed = false;

  /** Returns true if the read may run without waiting. */
  tryEnter(): boolean {
    if (this.#room <= 0 || this.#isClosed) return false;
    this.#room -= 1;
    return true;
  }

  /** Resolves to true when the read may run, or to false if the client must repeat it alone. */
  enter(waitMaxMs: number): Promise<boolean> {
    return new Promise(resolve => {
      const end = (mayRun: boolean): void => {
        system.clearTimeout(timer);
        this.#waiters.delete(end);
        resolve(mayRun);
      };
      const timer = system.setTimeout(() => end(false), waitMaxMs);
      this.#waiters.add(end);
      this.#endWaits();
    });
  }

  /** Call it after a read with a small result. */
  widen(): void {
    this.#room += growthFactor;
    this.#endWaits();
  }

  /** Starts no further read. */
  close(): void {
    this.#isClosed = true;
    this.#endWaits();
  }

  #endWaits(): void {
    for (const end of this.#waiters) {
      if (this.#room <= 0 && !this.#isClosed) return;
      this.#room -= 1;
      end(!this.#isClosed);
    }
  }
}
