import { ClusterError } from '../../common/errors/cluster-error.ts';
import { system } from '../../common/platform/system.ts';
import { CostLimiter, cheapMaxRows } from '../../common/scheduling/cost-limiter.ts';
import { systemTimers } from '../../common/scheduling/system-timers.ts';
import { mebibyte } from '../../common/types.ts';
import { encodeRequest, type TransactRequest } from '../../machines/runtime/command.ts';
import { isRemedyTransaction } from '../../machines/runtime/quota/remedies.ts';
import {
  bytesToRows,
  getWriteKind,
  isExpensiveWrite,
  writeBacklogMessage,
} from '../../machines/runtime/quota/write-cost.ts';
import type { ForwardedToken } from '../../transport/wire/access.ts';
import { closedError } from '../connection/no-leader-error.ts';
import { CommandPipeline, type PipelineOptions } from './command-pipeline.ts';
import type { CommandResponse, EncodedWrite } from './pending-command.ts';

/** From this many pending bytes on, large writes leave the main lane without asking the leader. */
const mainLaneMaxBytes = mebibyte;
/** The bulk lane sends no more while this much is unacknowledged. */
const bulkWindowBytes = 8 * mebibyte;
/** A write that gets its turn needs this much of its deadline to commit, or else half of it. */
const commitReserveMs = 2000;
/** The bytes by which a remedy may exceed the limit on pending writes. */
const spareBytes = mebibyte;

const environment = { clock: { monotonicNow: () => system.now() }, timers: systemTimers };

export type SubmitOptions = {
  readonly timeoutMs: number;
  readonly token?: ForwardedToken;
  readonly onBulk?: EncodedWrite['onBulk'];
};

/**
 * Keeps the cheap writes of a client or gateway from waiting behind its expensive ones. Writes use
 * the main lane for as long as the leader accepts them at once. The others move to the bulk lane.
 * It has its own streams, and its own session, because a session keeps the result of every write
 * after its oldest unfinished one.
 */
export class WriteLanes {
  readonly main: CommandPipeline;
  /** Connects with its first write. */
  readonly #bulk: CommandPipeline;
  readonly #window = new CostLimiter(environment, {
    getBudgetRows: () => bytesToRows(bulkWindowBytes),
    isPerIteration: false,
    // `pendingMaxBytes` bounds them.
    waitingMax: Number.POSITIVE_INFINITY,
  });
  readonly #pendingMaxBytes: number;
  readonly #finder: PipelineOptions['finder'];
  #bulkBytes = 0;
  #isClosed = false;

  /** Writes beyond `pendingMaxBytes` are rejected. Those in the bulk lane cannot use it all up. */
  constructor(options: PipelineOptions & { readonly pendingMaxBytes: number }) {
    this.#pendingMaxBytes = options.pendingMaxBytes;
    this.#finder = options.finder;
    this.main = new CommandPipeline(options, write => this.#submitBulk(write));
    this.#bulk = new CommandPipeline(options);
  }

  get pendingBytes(): number {
    return this.main.pendingBytes + this.#bulkBytes;
  }

  get sent(): CommandPipeline['sent'] {
    const [main, bulk] = [this.main.sent, this.#bulk.sent];
    return { commands: main.commands + bulk.commands, messages: main.messages + bulk.messages };
  }

  /** Resolves when the transaction is committed and applied. Rejects with a ClusterError. */
  submit(
    unencoded: TransactRequest,
    { timeoutMs, token, onBulk }: SubmitOptions,
  ): Promise<CommandResponse> {
    if (this.#isClosed) return Promise.reject(closedError());
    const { transaction } = unencoded;
    const request = encodeRequest(unencoded);
    const isBusy = this.#bulkBytes > 0 || this.main.pendingBytes >= mainLaneMaxBytes;
    const isBulk = isBusy && isExpensiveWrite(transaction, bytesToRows(request.length));
    const pendingBytes = isBulk ? this.pendingBytes : this.main.pendingBytes;
    const excessBytes = pendingBytes + request.length - this.#pendingMaxBytes;
    if (excessBytes > 0 && (excessBytes > spareBytes || !isRemedyTransaction(transaction))) {
      const message = 'too many uncommitted writes are pending in this client or gateway';
      return Promise.reject(new ClusterError('overloaded', message));
    }
    const endsAtMs = system.now() + timeoutMs;
    const waitsUntilMs = endsAtMs - Math.min(commitReserveMs, timeoutMs / 2);
    const kind = getWriteKind(transaction);
    const write = { request, token, kind, endsAtMs, waitsUntilMs, onBulk };
    return isBulk ? this.#submitBulk(write) : this.main.submit(write);
  }

  close(): void {
    this.#isClosed = true;
    this.#window.refuseWaiters();
    this.main.close();
    this.#bulk.close();
  }

  async #submitBulk(write: EncodedWrite): Promise<CommandResponse> {
    const { request, token, kind, waitsUntilMs, onBulk } = write;
    // Only the leader knows the cost of a small write, and it has said that this one is expensive.
    const rows = Math.max(bytesToRows(request.length), cheapMaxRows + 1);
    onBulk?.();
    this.#bulkBytes += request.length;
    const waitMaxMs = Math.max(0, waitsUntilMs - system.now());
    const hasTurn =
      this.#window.tryStart(rows) ||
      (await this.#window.wait({ kind, caller: token ?? '', rows, waitMaxMs }));
    try {
      if (hasTurn) return await this.#bulk.submit(write);
      throw this.#isClosed ? closedError() : this.#createNoTurnError();
    } finally {
      this.#bulkBytes -= request.length;
      if (hasTurn) this.#window.finish(rows);
    }
  }

  #createNoTurnError(): ClusterError {
    if (this.main.leader === undefined) return this.#finder.noLeaderError;
    return new ClusterError('overloaded', writeBacklogMessage);
  }
}
