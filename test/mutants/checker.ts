import type { Mutant } from './mutant.ts';

/**
 * A check that can kill mutants without the simulator. `run` returns a failure message or
 * undefined.
 */
export type Checker = {
  readonly name: string;
  /** The top-level directories of `src` that this checker covers. */
  readonly modules?: readonly string[];
  /** If set, the checker runs only for mutants in this category (see `Mutant.focus`). */
  readonly focus?: Mutant['focus'];
  run(): Promise<string | undefined> | string | undefined;
};
