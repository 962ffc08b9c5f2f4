import type { ConditionReport } from '../../common/conditions/condition.ts';
import { CostLimiter } from '../../common/scheduling/cost-limiter.ts';
import { mebibyte } from '../../common/types.ts';
import type { TransactCommand } from '../../machines/runtime/command.ts';
import {
  bytesToRows,
  getWriteKind,
  isDivisible,
  isExpensiveWrite,
} from '../../machines/runtime/quota/write-cost.ts';
import { transactionCost } from '../../machines/runtime/transaction.ts';
import type { AdmissionRejection } from './admission.ts';
import { describeCaller } from './describe-caller.ts';
import type { HostContext } from './host-context.ts';

/** The expensive writes that may be proposed but not applied, on a fast network. */
export const unappliedMaxRows = 4096;
/** The time that the cluster needs for `unappliedMaxRows`. */
const unappliedMaxMs = 25;
export const waitingMaxBytes = 32 * mebibyte;
const waitingWritesMax = 10_000;

export type ExpensiveWrite = {
  /** The position of the transaction among all transactions of its message. */
  readonly index: number;
  readonly rows: number;
  readonly kind: string;
  readonly principal: TransactCommand['items'][number]['principal'];
};

export const sumRows = (writes: readonly ExpensiveWrite[]): number =>
  writes.reduce((sum, { rows }) => sum + rows, 0);

type Context = Pick<HostContext, 'host' | 'applyLoop' | 'requests' | 'clock' | 'timers'>;

/**
 * Bounds the cost that the leader has proposed but not applied. The order of the log is final, so a
 * cheap write can pass expensive ones only before they are proposed.
 */
export class WriteScheduler {
  readonly #context: Context;
  readonly #maxCost: number | undefined;
  readonly #limiter: CostLimiter;
  /** The proposed messages with expensive writes, by the index of their last entry. */
  #unapplied: { readonly index: number; readonly rows: number }[] = [];
  #waitingBytes = 0;

  constructor(context: Context, transactionMaxCost?: number) {
    this.#maxCost = transactionMaxCost;
    this.#context = context;
    this.#limiter = new CostLimiter(context, {
      getBudgetRows: () => this.#budgetRows,
      isPerIteration: false,
      waitingMax: waitingWritesMax,
    });
    context.requests.onAdvance(() => this.#finishThrough(context.applyLoop.state.appliedIndex));
    context.requests.onDeposed(() => {
      this.#limiter.refuseWaiters();
      this.#finishThrough(Number.POSITIVE_INFINITY);
    });
  }

  get hasWaiters(): boolean {
    return this.#limiter.hasWaiters;
  }

  /** On the leader, rejects the first transaction that exceeds `limits.transactionMaxCost`. */
  checkCost(commands: readonly TransactCommand[]): AdmissionRejection | undefined {
    const { host, applyLoop } = this.#context;
    if (this.#maxCost === undefined || host.view().role !== 'leader') return undefined;
    for (const [index, { transaction }] of commands.flatMap(({ items }) => items).entries()) {
      const cost = transactionCost(applyLoop.state.states, transaction);
      if (cost <= this.#maxCost || !isDivisible(transaction)) continue;
      const detail =
        `the transaction touches about ${cost} keys, jobs or other items, and ` +
        `limits.transactionMaxCost allows ${this.#maxCost}; split it into at least ` +
        `${Math.ceil(cost / this.#maxCost)} transactions with fewer operations, fewer jobs or narrower ranges, or raise the limit`;
      return { reason: 'tooCostly', detail, indexes: [index] };
    }
    return undefined;
  }

  /** The transactions of one entry share its size equally. Clients send a large one alone. */
  findExpensive(
    payloads: readonly Uint8Array[],
    commands: readonly TransactCommand[],
  ): ExpensiveWrite[] {
    const { states } = this.#context.applyLoop.state;
    const writes: ExpensiveWrite[] = [];
    let index = 0;
    for (const [offset, { items }] of commands.entries()) {
      const sizeRows = bytesToRows((payloads[offset]?.length ?? 0) / items.length);
      for (const { transaction, principal } of items) {
        const rows = Math.max(sizeRows, transactionCost(states, transaction));
        if (isExpensiveWrite(transaction, rows))
          writes.push({ index, rows, kind: getWriteKind(transaction), principal });
        index += 1;
      }
    }
    return writes;
  }

  /** Returns the writes that would exceed the budget even if nothing else were unapplied. */
  findExcess(writes: readonly ExpensiveWrite[]): readonly ExpensiveWrite[] {
    const budgetRows = this.#budgetRows;
    let totalRows = 0;
    return writes.filter(({ rows }) => {
      const isExcess = totalRows >= budgetRows;
      totalRows += rows;
      return isExcess;
    });
  }

  /** Returns whether writes of this cost may be proposed at once. If so, call `finishAt`. */
  tryStart(rows: number): boolean {
    return this.#limiter.tryStart(rows);
  }

  /** Whether a message of this size may wait. One that comes alone always may. */
  hasRoomToWait(sizeBytes: number): boolean {
    return this.#waitingBytes === 0 || this.#waitingBytes + sizeBytes <= waitingMaxBytes;
  }

  /** Resolves to true when the message may be proposed. If so, call `finishAt`. */
  async wait(
    writes: readonly ExpensiveWrite[],
    message: { readonly address: string; readonly sizeBytes: number; readonly waitMaxMs: number },
  ): Promise<boolean> {
    const { address, sizeBytes, waitMaxMs } = message;
    const { kind, principal } = writes.reduce((a, b) => (b.rows > a.rows ? b : a));
    const caller = describeCaller(this.#context, { address, principal });
    this.#waitingBytes += sizeBytes;
    const hasTurn = await this.#limiter.wait({ kind, caller, rows: sumRows(writes), waitMaxMs });
    this.#waitingBytes -= sizeBytes;
    return hasTurn;
  }

  /** Ends a turn when the entry at `index` is applied, or at once if nothing was appended. */
  finishAt(index: number | undefined, rows: number): void {
    if (index === undefined) this.#limiter.finish(rows);
    else this.#unapplied.push({ index, rows });
  }

  listConditions(): ConditionReport[] {
    const remedy = 'Make that client send smaller writes, or fewer at once.';
    return this.#limiter.listConditions(this.#context.host.view().identity.id, 'writes', remedy);
  }

  /** Entries that travel on a long link delay no others, and a fixed budget would idle the link. */
  get #budgetRows(): number {
    return unappliedMaxRows * (1 + this.#context.host.view().quorumRoundTripMs / unappliedMaxMs);
  }

  #finishThrough(appliedIndex: number): void {
    if (this.#unapplied.length === 0) return;
    for (const { index, rows } of this.#unapplied)
      if (index <= appliedIndex) this.#limiter.finish(rows);
    this.#unapplied = this.#unapplied.filter(({ index }) => index > appliedIndex);
  }
}
