import { truncateUtf8 } from '../../../common/codec/byte-string.ts';
import { assertArgument, stringSchema } from '../../../common/errors/arguments.ts';
import { ClusterError } from '../../../common/errors/cluster-error.ts';
import { logLineMaxBytes } from '../../../machines/jobs/job-log.ts';

const linesPerRequestMax = 100;
const pendingLinesMax = 10_000;
const truncationMark = '…';

type Batch = { readonly lines: string[]; readonly total: Promise<number> };

/** Writes one attempt's log lines in order. Lines that arrive during a request share the next. */
export class LogWriter {
  readonly #append: (lines: readonly string[]) => Promise<number>;
  readonly #onError: (error: unknown) => void;
  /** The batch that has not been sent yet. */
  #open: Batch | undefined;
  #flushed: Promise<unknown> = Promise.resolve();
  #pendingCount = 0;

  constructor(
    append: (lines: readonly string[]) => Promise<number>,
    onError: (error: unknown) => void,
  ) {
    this.#append = append;
    this.#onError = onError;
  }

  /** Resolves once every line so far is stored or has failed. */
  get flushed(): Promise<unknown> {
    return this.#flushed;
  }

  /**
   * Resolves with the line's number, counted from 1. A failure also goes to `onError`, so a caller
   * that does not await the line causes no unhandled rejection.
   */
  write(line: string): Promise<number> {
    const written = this.#enqueue(toStoredLine(line));
    written.catch(this.#onError);
    return written;
  }

  async #enqueue(line: string): Promise<number> {
    if (this.#pendingCount >= pendingLinesMax) {
      throw new ClusterError('overloaded', `${pendingLinesMax} log lines are unsent; await log()`);
    }
    if (this.#open === undefined || this.#open.lines.length >= linesPerRequestMax) {
      this.#open = this.#createBatch();
    }
    const { lines, total } = this.#open;
    const position = lines.push(line);
    this.#pendingCount += 1;
    return (await total) - lines.length + position;
  }

  #createBatch(): Batch {
    const lines: string[] = [];
    const total = this.#flushed.then(() => {
      if (this.#open?.lines === lines) this.#open = undefined;
      this.#pendingCount -= lines.length;
      return this.#append(lines);
    });
    this.#flushed = total.catch(() => undefined);
    return { lines, total };
  }
}

/** Checks a line, and cuts it to the size limit. */
export function toStoredLine(line: string): string {
  assertArgument('log', 'line', stringSchema, line);
  const text = line.toWellFormed();
  if (Buffer.byteLength(text) <= logLineMaxBytes) return text;
  return truncateUtf8(text, logLineMaxBytes - Buffer.byteLength(truncationMark)) + truncationMark;
}
