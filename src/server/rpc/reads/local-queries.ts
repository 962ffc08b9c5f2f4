import { EventEmitter } from 'node:events';
import type { Metadata } from '@grpc/grpc-js';
import type { BufferHolder } from '../../../common/memory/buffer-holder.ts';
import { system, type Timer } from '../../../common/platform/system.ts';
import { getTimeLeftMs } from '../../../common/platform/time-limit.ts';
import { scheduler } from '../../../common/scheduling/scheduler.ts';
import type { LocalReply, Query } from '../../../transport/local/local-server.ts';
import { type Enter, localPeer } from '../../../transport/local/message-pipe.ts';
import { RpcCaller } from '../../access/rpc-caller.ts';
import type { ServerContext } from '../../core/server-context.ts';
import { CallBuffers } from '../call-buffers.ts';
import type { ClusterRequest } from '../handlers.ts';
import { refuseIfWrongCluster } from '../rejections.ts';
import { type PreparedReply, prepareRefusal } from './prepared-reply.ts';
import { inFlightQueriesMax, inlineQueriesMax, tooManyQueriesRefusal } from './queries.ts';
import { executeQuery } from './query.ts';
import { runWithinBudget } from './query-result.ts';

type PendingQuery = {
  readonly query: Query;
  readonly cluster: ClusterRequest;
  readonly deadlineMs: number;
  timer: Timer | undefined;
  resolve(reply: LocalReply): void;
  reject(error: Error): void;
  isSettled: boolean;
};

/**
 * A query may need no I/O, so a caller's loop could keep the event loop from sending heartbeats.
 * Further batches wait for its next iteration.
 */
const batchesPerIterationMax = 8;
/** A larger result waits for a turn, because copying it and building a response take time. */
const inlineResultMaxBytes = 32 * 1024;

/** Runs the queries of one client in this process. Those that arrive together form a batch. */
export class LocalQueries {
  readonly #context: ServerContext;
  readonly #enter: Enter;
  readonly #sender: RpcCaller;
  readonly #buffers: CallBuffers;
  /** The queries of this iteration of the event loop. Most end within it, and so need no timer. */
  #recent: PendingQuery[] = [];
  readonly #timed = new Set<PendingQuery>();
  readonly #unstarted: PendingQuery[] = [];
  #runningCount = 0;
  #batchCount = 0;
  #isScheduled = false;
  #isIterationScheduled = false;

  constructor(context: ServerContext, metadata: Metadata, enter: Enter) {
    this.#context = context;
    this.#enter = enter;
    const call = Object.assign(new EventEmitter(), {
      metadata,
      cancelled: false,
      getPeer: () => localPeer,
    });
    this.#sender = new RpcCaller(call);
    this.#buffers = new CallBuffers(call, 'Queries');
  }

  run(query: Query, cluster: ClusterRequest, timeoutMs: number): Promise<LocalReply> {
    return new Promise((resolve, reject) => {
      const deadlineMs = system.now() + timeoutMs;
      const pending = {
        query,
        cluster,
        deadlineMs,
        timer: undefined,
        resolve,
        reject,
        isSettled: false,
      };
      this.#recent.push(pending);
      this.#scheduleIteration();
      this.#unstarted.push(pending);
      this.#scheduleBatch();
    });
  }

  close(): void {
    for (const pending of [...this.#timed, ...this.#recent])
      this.#fail(pending, 'the channel was closed');
    this.#buffers.releaseAll();
  }

  /** The start is deferred, because the host is not reentrant. */
  #scheduleBatch(): void {
    if (this.#isScheduled || this.#unstarted.length === 0) return;
    if (this.#batchCount >= batchesPerIterationMax) return;
    this.#scheduleIteration();
    this.#batchCount += 1;
    this.#isScheduled = true;
    system.nextTick(() => this.#enter(this.#startBatch));
  }

  #scheduleIteration(): void {
    if (this.#isIterationScheduled) return;
    this.#isIterationScheduled = true;
    system.setImmediate(() => {
      this.#isIterationScheduled = false;
      for (const pending of this.#recent) if (!pending.isSettled) this.#startTimer(pending);
      this.#recent = [];
      this.#batchCount = 0;
      this.#scheduleBatch();
    });
  }

  #startTimer(pending: PendingQuery): void {
    const expire = (): void => this.#fail(pending, 'the query timed out');
    pending.timer = system.setTimeout(expire, getTimeLeftMs(pending.deadlineMs));
    this.#timed.add(pending);
  }

  readonly #startBatch = (): void => {
    const batch = this.#unstarted.splice(0, inlineQueriesMax);
    this.#isScheduled = false;
    this.#scheduleBatch();
    const nowMs = system.now();
    this.#context.requests.confirmTogether(() => {
      for (const pending of batch) if (!pending.isSettled) this.#start(pending, nowMs);
    });
  };

  #start(pending: PendingQuery, nowMs: number): void {
    const context = this.#context;
    const { query, cluster, deadlineMs } = pending;
    const refusal =
      refuseIfWrongCluster(context.cluster(), cluster) ??
      (this.#runningCount >= inFlightQueriesMax ? tooManyQueriesRefusal : undefined);
    if (refusal !== undefined) {
      this.#deliver(pending, prepareRefusal(refusal));
      return;
    }
    this.#runningCount += 1;
    const caller = this.#sender.forward(query.token);
    void runWithinBudget(
      {
        deadlineMs,
        execute: timeoutMs => executeQuery(context, query, timeoutMs, caller),
        openHolder: () => this.#buffers.open('result', caller, query.name),
        onReply: (reply, holder) => {
          this.#runningCount -= 1;
          if (reply.sizeBytes <= inlineResultMaxBytes) this.#deliver(pending, reply, holder);
          else
            void scheduler.admit(reply.sizeBytes).then(() => this.#deliver(pending, reply, holder));
        },
      },
      Math.max(0, deadlineMs - nowMs),
    );
  }

  #deliver(pending: PendingQuery, reply: PreparedReply, holder?: BufferHolder): void {
    if (holder !== undefined) this.#buffers.release(holder);
    if (this.#settle(pending)) pending.resolve(reply.copy());
  }

  #fail(pending: PendingQuery, reason: string): void {
    if (this.#settle(pending)) pending.reject(new Error(reason));
  }

  #settle(pending: PendingQuery): boolean {
    if (pending.isSettled) return false;
    pending.isSettled = true;
    if (pending.timer !== undefined) {
      system.clearTimeout(pending.timer);
      this.#timed.delete(pending);
    }
    return true;
  }
}
