import type { NodeId } from '../../consensus/state/types.ts';

/** How this server's state compared with the voters' at the checkpoint at log index `index`. */
export type Verdict =
  /** Nothing has been compared since this server started or installed a snapshot. */
  | { readonly type: 'unknown' }
  /** A majority of the voters has the same state. */
  | { readonly type: 'agrees'; readonly index: number }
  /** The voters in `agreeing`, a majority, share a state that differs from this server's. */
  | { readonly type: 'diverged'; readonly index: number; readonly agreeing: readonly NodeId[] }
  /** The voters differ, and no state is shared by a majority of them. */
  | { readonly type: 'noMajority'; readonly index: number };

/** Compares the hash of this server's replicated state with those of the other members. */
export class StateVerifier {
  readonly #listeners = new Set<(verdict: Verdict) => void>();
  #verdict: Verdict = { type: 'unknown' };

  /** The result of the latest conclusive comparison. */
  get verdict(): Verdict {
    return this.#verdict;
  }

  /** Calls `listener` whenever the verdict or its index changes. Returns a function that unsubscribes. */
  onChange(listener: (verdict: Verdict) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Forgets the verdict. Call it after the state has been replaced by a snapshot. */
  onStateReplaced(): void {
    this.#verdict = { type: 'unknown' };
    for (const listener of this.#listeners) listener(this.#verdict);
  }
}
