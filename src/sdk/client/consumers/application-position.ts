import { ClusterError } from '../../../common/errors/cluster-error.ts';
import { InvalidArgumentError } from '../../../common/errors/invalid-argument.ts';
import { AbortScope, sleep, unlessAborted } from '../../../common/platform/abort.ts';
import { system } from '../../../common/platform/system.ts';
import { expect, isRecord, reject } from '../arguments/checks.ts';
import { type LogPage, readPage } from '../journal/journal-entries.ts';
import type { HeldLock } from '../leases/locks.ts';
import type { ClientSession, ConsumerStatus } from '../transport/transport.ts';
import { type ConsumeOptions, HandlerTimeoutError } from './consumer-options.ts';
import type { Batch } from './handler-runner.ts';
import type { Position, PositionActions, PositionStore } from './position-store.ts';

/** How often an idle consumer asks, so that it notices a rebuild or a restored database. */
const idleCheckMs = 5000;
/** A handler that never stores its position must not make the consumer spin. */
const unstoredPauseMs = 1000;
const resultPath = 'log.consume: the result of loadPosition';

const checkNext = expect(
  'the "end" of the last batch, or 0 for the oldest entry (convert a bigint or a string with Number)',
  next => Number.isSafeInteger(next) && Number(next) >= 0,
);
const checkHistory = expect(
  'the "history" of the last batch, or null before the first one',
  history => history === null || (typeof history === 'string' && history !== ''),
);

type LoadedPosition = Pick<Position, 'next' | 'history'>;

/** The position of a consumer that the application stores. The cluster holds only a copy. */
export class ApplicationPosition implements PositionStore {
  readonly #session: ClientSession;
  readonly #name: string;
  readonly #options: ConsumeOptions;
  readonly #consumer: PositionActions;

  constructor(
    session: ClientSession,
    name: string,
    options: ConsumeOptions,
    consumer: PositionActions,
  ) {
    this.#session = session;
    this.#name = name;
    this.#options = options;
    this.#consumer = consumer;
  }

  /** Moves the cluster's position to the application's, so that the lag and the alerts are true. */
  async resume({ next: storedNext }: ConsumerStatus, lock: HeldLock): Promise<Position> {
    const consumer = this.#consumer;
    // A new record accepts the streams that were deleted before it, but the application is older.
    const isStrict = storedNext === 0 && this.#options.allowTruncated !== true;
    const { next, history } = await this.#load(lock.signal, isStrict).catch(
      async (error: unknown) => {
        await consumer.storeError(error, storedNext);
        const isRestored = error instanceof ClusterError && error.code === 'restored';
        if (isRestored || error instanceof InvalidArgumentError) consumer.fail(error);
        throw error;
      },
    );
    if (next < storedNext)
      consumer.report(
        new Error(`the application's position went back from ${storedNext} to ${next}`),
      );
    if (next !== storedNext) await consumer.move({ from: storedNext, end: next, history }, lock);
    return { next, from: next, history };
  }

  /** A restore that takes back only entries of other streams must not affect the application. */
  findEnd({ entries }: LogPage<unknown>, next: number): number {
    return (entries.at(-1)?.seq ?? next - 1) + 1;
  }

  /** After a restore, the cluster's position is right, but the application's may be ahead. */
  getHistory({ history }: Batch<unknown>): string | undefined {
    return history;
  }

  /** Only the handler moves this position. */
  anchor({ from }: Batch<unknown>): Promise<number> {
    return Promise.resolve(from);
  }

  /** A handler can return although its transaction has failed, and no later batch would reveal that. */
  async confirm({ end }: Batch<unknown>, signal: AbortSignal): Promise<boolean> {
    if ((await this.#load(signal)).next === end) return true;
    await sleep(unstoredPauseMs, signal);
    return false;
  }

  /** Resolves once the application reports another position or fails, or when `signal` aborts. */
  async waitForChange(next: number, signal: AbortSignal): Promise<void> {
    const isUnchanged = (): Promise<boolean> =>
      this.#ask(signal).then(
        position => position.next === next,
        () => false,
      );
    do await sleep(idleCheckMs, signal);
    while (!signal.aborted && (await isUnchanged()));
  }

  /** Asks the application, and rejects with `restored`, or if `isStrict` with `forgotten`, if it cannot continue there. */
  async #load(signal: AbortSignal, isStrict = false): Promise<LoadedPosition> {
    const position = await this.#ask(signal);
    if (position.next > 0) await this.#verify(position, signal, isStrict);
    return position;
  }

  async #ask(signal: AbortSignal): Promise<LoadedPosition> {
    const { loadPosition, from = 0, handlerTimeoutMs } = this.#options;
    const scope = new AbortScope(signal);
    const expire = (): void =>
      scope.abort(
        new HandlerTimeoutError(`loadPosition did not finish within ${handlerTimeoutMs} ms`),
      );
    const timer = handlerTimeoutMs ? system.setTimeout(expire, handlerTimeoutMs) : undefined;
    try {
      const stored = await unlessAborted(Promise.resolve(loadPosition?.()), scope.signal);
      return toPosition(stored ?? { next: from, history: null });
    } finally {
      system.clearTimeout(timer);
      scope.detach();
    }
  }

  async #verify(
    { next, history }: LoadedPosition,
    signal: AbortSignal,
    isStrict: boolean,
  ): Promise<void> {
    const { stream, prefix, timeoutMs } = this.#options;
    const range = { stream, prefix, from: next, history, limit: 1, timeoutMs, signal };
    const subject = `the consumer "${this.#name}" cannot continue at the application's position ${next}`;
    const remedy = 'rebuild what the application has derived, and reset its position to 0';
    const { last } = await readPage(this.#session, range).catch((error: unknown) => {
      if (!(error instanceof ClusterError) || !['restored', 'forgotten'].includes(error.code))
        throw error;
      const { code, lastShared, oldest } = error;
      // The first page finds out whether the loss concerns this consumer.
      if (code === 'forgotten' && !isStrict) return { last: next };
      // The remedy in the read's own message is for readers that hold their position themselves.
      const advice =
        code === 'restored'
          ? `${describeRestore(lastShared)}; ${remedy}`
          : `a deletion, a trim, damage or retention has removed later entries${oldest ? ` up to ${oldest - 1}` : ''}; ${remedy}, or pass allowTruncated: true to continue without them`;
      throw new ClusterError(code, `${subject}: ${advice}`, { lastShared, oldest });
    });
    if (next <= last + 1) return;
    const cause = `the journal ends at entry ${last}, so the position belongs to another cluster`;
    throw new ClusterError('restored', `${subject}: ${cause}; ${remedy}`);
  }
}

const describeRestore = (lastShared: number | undefined): string =>
  lastShared
    ? `the cluster was restored, and the entries after ${lastShared} were taken back`
    : 'it belongs to another cluster, or the cluster was restored to a point before it';

function toPosition(stored: unknown): LoadedPosition {
  if (!isRecord(stored)) reject(resultPath, stored, '{ next, history }, or undefined');
  checkNext(stored['next'], `${resultPath}.next`);
  checkHistory(stored['history'], `${resultPath}.history`);
  const { next, history } = stored as { next: number; history: string | null };
  return { next, history: history ?? undefined };
}
