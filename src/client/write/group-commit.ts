/** Two groups under way keep the disks busy while the next one gathers. */
const groupsUnderWayMax = 2;
/** Where acknowledgements come from far, nothing is gained by a longer wait for them. */
const gatherMaxMs = 20;

/**
 * When the next group of commands leaves: small messages that overtake each other cost more than a
 * moment's wait.
 */
export class GroupCommit {
  readonly #look: () => void;
  #sentAtMs = Number.NEGATIVE_INFINITY;
  #timer: NodeJS.Timeout | undefined;

  /** `look` is called when a group that was held back may leave. */
  constructor(look: () => void) {
    this.#look = look;
  }

  /** May those who wait leave, while so many others are under way, in so many groups? */
  isDue(
    waitingCount: number,
    { size, messageCount }: { readonly size: number; readonly messageCount: number },
  ): boolean {
    if (messageCount < groupsUnderWayMax && waitingCount >= size) return true;
    const leftMs = this.#sentAtMs + gatherMaxMs - performance.now();
    if (leftMs <= 0) return true;
    this.#timer ??= setTimeout(() => {
      this.#timer = undefined;
      this.#look();
    }, leftMs);
    return false;
  }

  sent(): void {
    this.#sentAtMs = performance.now();
  }

  close(): void {
    clearTimeout(this.#timer);
  }
}
