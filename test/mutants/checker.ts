import type { Mutant } from './mutant.ts';

/** Something that sees bugs without any seeds: what is wrong, in words, or nothing. */
export type Checker = {
  readonly name: string;
  /** The folders of `src` whose bugs it sees. */
  readonly rooms?: readonly string[];
  /** Or it sees those alone that are hunted in this way. */
  readonly focus?: Mutant['focus'];
  run(): Promise<string | undefined> | string | undefined;
};
