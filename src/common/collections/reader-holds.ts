/** The positions of active readers, which a store must keep unchanged until they end. */
export class ReaderHolds {
  readonly #holds = new Set<{ readonly position: number }>();

  get lowest(): number {
    return Math.min(...[...this.#holds].map(({ position }) => position));
  }

  /** Returns the function that ends the hold. */
  add(position: number): () => void {
    const hold = { position };
    this.#holds.add(hold);
    return () => {
      this.#holds.delete(hold);
    };
  }

  /** Returns a function that tells whether all present holds have ended. */
  watch(): () => boolean {
    const present = [...this.#holds];
    return () => !present.some(hold => this.#holds.has(hold));
  }
}
