import { RequestProblem } from '../../api/core/problem.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { commandTimeoutMs } from '../support/command-timeout.ts';
import { InputError, type ObjectText } from './object-splitter.ts';

/** How long an import that has started waits for a failover or a restart. */
const outageTimeoutMs = 30_000;
const limitCodes: readonly string[] = ['tooLarge', 'wrongShape'];

export type AppendObjects = (
  objects: readonly ObjectText[],
  timeoutMs: number,
) => Promise<Readonly<Record<'first' | 'last', number>>>;

type Journal = { readonly append: AppendObjects };

/**
 * Appends objects in order and counts them. One request is in flight at a time, so after a failure
 * the stored objects are exactly a prefix of the input.
 */
export class JournalImport {
  skipped = 0;
  stored = 0;
  /** The number of objects after the stored ones whose write has an unknown outcome. */
  uncertain = 0;
  firstSeq: number | undefined;
  lastSeq: number | undefined;
  readonly #journal: Journal;
  readonly #skipCount: number;

  constructor(journal: Journal, skipCount: number) {
    this.#journal = journal;
    this.#skipCount = skipCount;
  }

  async add(objects: readonly ObjectText[]): Promise<void> {
    const skipCount = Math.min(objects.length, this.#skipCount - this.skipped);
    this.skipped += skipCount;
    await this.#append(objects.slice(skipCount));
  }

  async #append(objects: readonly ObjectText[]): Promise<void> {
    const [firstObject] = objects;
    if (firstObject === undefined) return;
    const timeoutMs = this.stored === 0 ? commandTimeoutMs : outageTimeoutMs;
    try {
      const { first, last } = await this.#journal.append(objects, timeoutMs);
      this.stored += objects.length;
      this.firstSeq ??= first;
      this.lastSeq = last;
    } catch (error) {
      if (error instanceof ClusterError && error.outcome === 'unknown') {
        this.uncertain = objects.length;
      }
      if (!(error instanceof RequestProblem && limitCodes.includes(error.code))) throw error;
      // Halve the request until it fits, or until the object that exceeds a limit is found.
      if (objects.length === 1) {
        throw new InputError(firstObject.line, `the object was rejected: ${error.message}`);
      }
      const half = findMiddle(objects);
      await this.#append(objects.slice(0, half));
      await this.#append(objects.slice(half));
    }
  }
}

/** Returns where to halve objects. It splits an append only if they have no other. */
function findMiddle(objects: readonly ObjectText[]): number {
  const half = Math.ceil(objects.length / 2);
  const starts = objects
    .keys()
    .filter(index => index > 0 && !objects[index]?.continuesAppend)
    .toArray();
  return starts.find(index => index >= half) ?? starts.at(-1) ?? half;
}
