import { ClusterError } from '../../../common/errors/cluster-error.ts';
import { readPage } from '../journal/journal-entries.ts';
import type { ClientSession } from '../transport/transport.ts';
import type { ConsumeOptions } from './consumer-options.ts';
import type { Batch } from './handler-runner.ts';
import { findPageEnd } from './position-store.ts';

type Rebuild = {
  /** The end of the journal when the rebuild began. */
  readonly lastSeq: number;
  /** The number of entries in the batches so far, and the last of them. */
  entryCount: number;
  checkedSeq: number;
  /** The entries of the latest batch, and the last entry that the consumer had passed before it. */
  latest: Batch<unknown>['entries'];
  passedSeq: number;
  isReported: boolean;
  /** Whether a batch has reached `lastSeq`. */
  hasEnded: boolean;
};

/**
 * Tells a consumer that starts at the oldest entry, once, if one of its streams has lost its start.
 * Any other consumer may have handled those entries before they were removed.
 */
export class RebuildCheck {
  readonly #session: ClientSession;
  readonly #name: string;
  readonly #options: ConsumeOptions;
  readonly #report: (error: ClusterError) => void;
  #rebuild: Rebuild | undefined;
  #wasAtStart = false;

  constructor(
    session: ClientSession,
    name: string,
    options: ConsumeOptions,
    report: (error: ClusterError) => void,
  ) {
    this.#session = session;
    this.#name = name;
    this.#options = options;
    this.#report = report;
  }

  /** Takes each batch before the handler does. */
  async check(batch: Batch<unknown>, signal: AbortSignal): Promise<void> {
    const rebuild = this.#follow(batch);
    if (rebuild === undefined || rebuild.isReported || rebuild.hasEnded) return;
    rebuild.passedSeq =
      rebuild.latest.findLast(({ seq }) => seq < batch.from)?.seq ?? rebuild.passedSeq;
    rebuild.latest = batch.entries;
    rebuild.isReported =
      (await this.#isTruncated(batch, rebuild, signal)) &&
      !(await this.#continuesStream(batch, rebuild, signal));
    rebuild.hasEnded = findPageEnd(batch) > rebuild.lastSeq;
    if (!rebuild.isReported) return;
    const { stream } = this.#options;
    const subject =
      stream === undefined
        ? 'some of its streams have lost their'
        : `the stream "${stream}" has lost its`;
    const cause = `the consumer "${this.#name}" starts at the oldest entry, but ${subject} first entries to a trim or to retention`;
    const effect =
      'it continues without those that it had not reached, so a state that needs every entry must start from a snapshot or a backup';
    this.#report(new ClusterError('forgotten', `${cause}; ${effect}`));
  }

  /** Begins a rebuild at the first position. A retry of the first batch keeps its report. */
  #follow({ from, last }: Batch<unknown>): Rebuild | undefined {
    const isAtStart = from <= 1;
    if (isAtStart) {
      const isReported = this.#wasAtStart && this.#rebuild?.isReported === true;
      const progress = { entryCount: 0, checkedSeq: 0, latest: [], passedSeq: 0 };
      this.#rebuild = { lastSeq: last, ...progress, isReported, hasEnded: false };
    }
    this.#wasAtStart = isAtStart;
    return this.#rebuild;
  }

  /** Only filtered pages have `truncated`. After a gap, other batches are read again with a filter. */
  async #isTruncated(
    { entries, truncated }: Batch<unknown>,
    rebuild: Rebuild,
    signal: AbortSignal,
  ): Promise<boolean> {
    const { stream, prefix, timeoutMs } = this.#options;
    if ((stream ?? prefix) !== undefined) return truncated === true;
    const unchecked = entries.filter(({ seq }) => seq > rebuild.checkedSeq);
    const { seq: checkedSeq = rebuild.checkedSeq } = unchecked.at(-1) ?? {};
    const entryCount = rebuild.entryCount + unchecked.length;
    const inStreams = unchecked.filter(entry => entry.stream !== undefined);
    const range = {
      prefix: '',
      from: inStreams[0]?.seq,
      limit: inStreams.length,
      timeoutMs,
      signal,
    };
    const isInDoubt = entryCount < checkedSeq && inStreams.length > 0;
    const page = isInDoubt ? await readPage(this.#session, range) : undefined;
    Object.assign(rebuild, { entryCount, checkedSeq });
    return page?.truncated === true;
  }

  /**
   * Whether the cluster confirms that the consumer's stream has lost only entries that it had passed.
   * For a prefix, this would take a read for each stream of each batch.
   */
  async #continuesStream(
    { from }: Batch<unknown>,
    { passedSeq: after }: Rebuild,
    signal: AbortSignal,
  ): Promise<boolean> {
    const { stream, timeoutMs } = this.#options;
    if (stream === undefined || after === 0 || after >= from) return false;
    try {
      await readPage(this.#session, { stream, after, limit: 1, timeoutMs, signal });
      return true;
    } catch (error) {
      // The next turn repeats the check after an outage.
      if (error instanceof ClusterError && error.code === 'forgotten') return false;
      throw error;
    }
  }
}
