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
    rebuild.isReported = await this.#isTruncated(batch, rebuild, signal);
    rebuild.hasEnded = findPageEnd(batch) > rebuild.lastSeq;
    if (!rebuild.isReported) return;
    const { stream } = this.#options;
    const subject =
      stream === undefined
        ? 'some of its streams have lost their'
        : `the stream "${stream}" has lost its`;
    const cause = `the consumer "${this.#name}" starts at the oldest entry, but ${subject} first entries to a trim or to retention`;
    const effect =
      'it continues without them, so a state that needs every entry must start from a snapshot or a backup';
    this.#report(new ClusterError('forgotten', `${cause}; ${effect}`));
  }

  /** Begins a rebuild at the first position. A retry of the first batch keeps its report. */
  #follow({ from, last }: Batch<unknown>): Rebuild | undefined {
    const isAtStart = from <= 1;
    if (isAtStart) {
      const isReported = this.#wasAtStart && this.#rebuild?.isReported === true;
      this.#rebuild = { lastSeq: last, entryCount: 0, checkedSeq: 0, isReported, hasEnded: false };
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
}
