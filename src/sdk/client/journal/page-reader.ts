import { mergedReadLimits } from '../../../common/journal-filter.ts';
import { system } from '../../../common/platform/system.ts';
import { CallMerger } from '../../session/call-merger.ts';
import type { ClientSession, EntryPageBody } from '../transport/transport.ts';
import {
  decodePage,
  type LogPage,
  type PageRequest,
  readPage,
  requestPage,
  requireKept,
  toParameters,
} from './journal-entries.ts';

/** How long reads travel alone after a group has failed. Its cause, such as large pages, may last. */
const failurePauseMs = 5000;

/** Implements `client.log.read`. Small concurrent reads become one query with several ranges. */
export class PageReader {
  readonly #session: ClientSession;
  readonly #merger: CallMerger<EntryPageBody>;
  /** The number of small reads in flight. */
  #openCount = 0;
  #pausedUntilMs = Number.NEGATIVE_INFINITY;

  constructor(session: ClientSession) {
    this.#session = session;
    this.#merger = new CallMerger(
      {
        sendAlone: (range, timeoutMs) => requestPage(session, { timeoutMs }, JSON.parse(range)),
        sendTogether: (ranges, timeoutMs) => this.#sendTogether(ranges, timeoutMs),
        callsMax: mergedReadLimits.ranges,
        isUnordered: true,
      },
      session.timeoutMs,
    );
  }

  read<Data>(options: PageRequest): Promise<LogPage<Data>> {
    const mayMerge = this.#session.supports('readPages') && isMergeable(options);
    return mayMerge ? this.#readSmall(options) : readPage(this.#session, options);
  }

  async #readSmall<Data>(options: PageRequest): Promise<LogPage<Data>> {
    // A lone read does not wait for others.
    const isAlone = this.#openCount === 0 || system.now() < this.#pausedUntilMs;
    const parameters = toParameters(options, false);
    this.#openCount += 1;
    try {
      const page = await (isAlone
        ? requestPage(this.#session, options, parameters)
        : this.#merger.send(JSON.stringify(parameters), true));
      return decodePage(requireKept(page, options));
    } finally {
      this.#openCount -= 1;
    }
  }

  /** Makes one attempt. After any failure, each read is repeated alone, and so gets its own error. */
  #sendTogether(
    ranges: readonly string[],
    timeoutMs: number,
  ): Promise<readonly EntryPageBody[] | undefined> {
    return this.#session.read({ timeoutMs }, async (transport, attempt) => {
      try {
        return (await transport.readPages?.(ranges, attempt))?.pages;
      } catch {
        this.#pausedUntilMs = system.now() + failurePauseMs;
        return undefined;
      }
    });
  }
}

/** A search by prefix or time may take long, and would delay the rest of its group. */
const isMergeable = (options: PageRequest): boolean =>
  (options.limit ?? Number.POSITIVE_INFINITY) <= mergedReadLimits.pageEntries &&
  options.consistency !== 'quorum' &&
  (options.signal ?? options.timeoutMs) === undefined &&
  (options.prefix ?? options.since ?? options.until) === undefined;
