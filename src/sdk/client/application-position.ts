import { ClusterError } from '../../common/errors/cluster-error.ts';
import { AbortScope, sleep, unlessAborted } from '../../common/platform/abort.ts';
import { system } from '../../common/platform/system.ts';
import { expect, isRecord, reject } from './checks.ts';
import { type ConsumeOptions, HandlerTimeoutError } from './consumer-options.ts';
import { readPage } from './journal-entries.ts';
import type { ClientSession } from './transport.ts';

/** How often an idle consumer asks, so that it notices a rebuild or a restored database. */
const idleCheckMs = 5000;
const resultPath = 'log.consume: the result of loadPosition';

const checkNext = expect(
  'the "end" of the last batch, or 0 for the oldest entry (convert a bigint or a string with Number)',
  next => Number.isSafeInteger(next) && Number(next) >= 0,
);
const checkHistory = expect(
  'the "history" of the last batch, or null before the first one',
  history => history === null || (typeof history === 'string' && history !== ''),
);

type Position = { readonly next: number; readonly history: string | undefined };

/** The position of a consumer that the application stores. The cluster holds only a copy. */
export class ApplicationPosition {
  readonly #session: ClientSession;
  readonly #name: string;
  readonly #options: ConsumeOptions;

  constructor(session: ClientSession, name: string, options: ConsumeOptions) {
    this.#session = session;
    this.#name = name;
    this.#options = options;
  }

  /** Asks the application, and rejects with `restored` or `forgotten` if it cannot continue there. */
  async load(signal: AbortSignal): Promise<Position> {
    const position = await this.#ask(signal);
    if (position.next > 0) await this.#verify(position, signal);
    return position;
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

  async #ask(signal: AbortSignal): Promise<Position> {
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

  async #verify({ next, history }: Position, signal: AbortSignal): Promise<void> {
    const { stream, prefix, timeoutMs } = this.#options;
    const range = { stream, prefix, from: next, history, limit: 1, timeoutMs, signal };
    const subject = `the consumer "${this.#name}" cannot continue at the application's position ${next}`;
    const remedy = 'rebuild what the application has derived, and reset its position to 0';
    const { last } = await readPage(this.#session, range).catch((error: unknown) => {
      if (!(error instanceof ClusterError) || !['restored', 'forgotten'].includes(error.code))
        throw error;
      const { code, message, lastShared, oldest } = error;
      throw new ClusterError(code, `${subject}: ${message}; ${remedy}`, { lastShared, oldest });
    });
    if (next <= last + 1) return;
    const cause = `the journal ends at entry ${last}, so the position belongs to another cluster`;
    throw new ClusterError('restored', `${subject}: ${cause}; ${remedy}`);
  }
}

function toPosition(stored: unknown): Position {
  if (!isRecord(stored)) reject(resultPath, stored, '{ next, history }, or undefined');
  checkNext(stored['next'], `${resultPath}.next`);
  checkHistory(stored['history'], `${resultPath}.history`);
  const { next, history } = stored as { next: number; history: string | null };
  return { next, history: history ?? undefined };
}
