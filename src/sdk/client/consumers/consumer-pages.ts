import { RequestProblem } from '../../../api/core/problem.ts';
import { ClusterError } from '../../../common/errors/cluster-error.ts';
import { fetchPage, type PageRequest } from '../journal/journal-entries.ts';
import { readAfter } from '../transport/bounded-reads.ts';
import type { ClientSession, ConsumerStatus, EntryPageBody } from '../transport/transport.ts';
import type { ConsumeOptions } from './consumer-options.ts';
import type { PageRange } from './read-ahead.ts';

/** Reads the pages of a consumer. Unless it has `allowTruncated`, none lies beyond a removed entry. */
export class ConsumerPages {
  readonly #session: ClientSession;
  readonly #name: string;
  readonly #options: ConsumeOptions;
  /** The removals up to this one are known to have spared the consumer. */
  #asOf: number | undefined;

  constructor(session: ClientSession, name: string, options: ConsumeOptions) {
    this.#session = session;
    this.#name = name;
    this.#options = options;
  }

  async readStatus(signal: AbortSignal): Promise<ConsumerStatus> {
    const { stream, prefix, timeoutMs } = this.#options;
    const name = this.#name;
    const { consumers } = await this.#session.read({ signal, timeoutMs }, (transport, attempt) =>
      transport.listConsumers({ name }, attempt),
    );
    const [stored] = consumers;
    if (stored !== undefined && stored.stream === stream && stored.prefix === prefix) return stored;
    const detail = `the consumer "${name}" was removed, or is not in the restored backup`;
    throw new RequestProblem('consumerNotFound', detail, 'Call consume again to create it.');
  }

  /** Forgets what was known about the previous position. */
  restart(): void {
    this.#asOf = undefined;
  }

  /** With `commitIndex`, the page need only reflect that log index. */
  async read(range: PageRange, signal: AbortSignal, commitIndex?: number): Promise<EntryPageBody> {
    const { stream, prefix, timeoutMs, allowTruncated } = this.#options;
    const request = { stream, prefix, timeoutMs, signal, ...range };
    if (allowTruncated) return await this.#fetch({ ...request, allowTruncated }, commitIndex);
    if (range.from === undefined) return await this.#readChecked(request, signal);
    try {
      return await this.#fetch({ ...request, asOf: this.#asOf }, commitIndex);
    } catch (error) {
      if (!(error instanceof ClusterError && error.code === 'forgotten')) throw error;
      const status = await this.readStatus(signal);
      if (status.overtaken) throw createOvertakenError(status, error.oldest);
      return await this.#readChecked({ ...request, allowTruncated: true }, signal);
    }
  }

  /** Whether an entry belongs to the same append as the one before it. False if that is removed. */
  async continuesAppend(seq: number, signal: AbortSignal): Promise<boolean> {
    if (seq === 1) return false;
    const { stream, prefix, timeoutMs } = this.#options;
    const range = { from: seq - 1, limit: 2, allowTruncated: true };
    const [item] = (await this.#fetch({ stream, prefix, timeoutMs, signal, ...range })).entries;
    return item?.seq === seq - 1 && item.count === 2;
  }

  /**
   * Only the consumer's record tells which deleted streams it does without. It is read after the
   * page, so that it reflects every removal that the page does.
   */
  async #readChecked(request: PageRequest, signal: AbortSignal): Promise<EntryPageBody> {
    const page = await this.#fetch(request);
    const status = await this.readStatus(signal);
    const { next, overtaken } = status;
    if (overtaken) throw createOvertakenError(status);
    if (next > (request.from ?? 0))
      throw new Error(`the consumer was moved to ${next} during a read`);
    if (!signal.aborted) this.#asOf = page.as_of;
    return page;
  }

  async #fetch(request: PageRequest, commitIndex?: number): Promise<EntryPageBody> {
    if (commitIndex !== undefined) {
      const page = await fetchPage(this.#session, request, readAfter(commitIndex));
      // The server may be behind the one that has reported an entry there.
      if (page.last >= (request.from ?? 0)) return page;
    }
    return await fetchPage(this.#session, request);
  }
}

function createOvertakenError({ name, next, lost }: ConsumerStatus, oldest?: number): ClusterError {
  const later = next === 0 ? 'the first entries of its streams' : `entries from ${next} on`;
  // A range from the journal's start would overstate what a new consumer lacks.
  const isExact = lost !== undefined && (next > 0 || lost.first > 1);
  const entries = isExact ? `entries from ${lost.first} to ${lost.last}` : later;
  const cause = `a deletion, a trim, damage or retention has removed ${entries} before the consumer "${name}" processed them`;
  const remedy = 'to continue without them, pass allowTruncated: true';
  return new ClusterError('forgotten', `${cause}; ${remedy}`, { oldest });
}
