import type { ClientDuplexStream } from '@grpc/grpc-js';
import { copyMap } from '../../common/collections/copy-map.ts';
import { system, type Timer } from '../../common/platform/system.ts';
import { scheduler } from '../../common/scheduling/scheduler.ts';
import type { NumberedQuery } from '../../transport/generated/gossipraft/NumberedQuery.ts';
import type { NumberedReply__Output as NumberedReply } from '../../transport/generated/gossipraft/NumberedReply.ts';
import type { QueriesReply__Output as QueriesReply } from '../../transport/generated/gossipraft/QueriesReply.ts';
import type { QueriesRequest } from '../../transport/generated/gossipraft/QueriesRequest.ts';
import type { QueryReply__Output as QueryReply } from '../../transport/generated/gossipraft/QueryReply.ts';
import type { QueryRequest } from '../../transport/generated/gossipraft/QueryRequest.ts';
import { countMissingBytes } from '../../transport/grpc/internals.ts';
import type { NamedCluster } from './cluster-identity.ts';
import { closedError } from './no-leader-error.ts';

type Query = Omit<QueryRequest, keyof NamedCluster>;
type Call = ClientDuplexStream<QueriesRequest, QueriesReply>;
type PendingQuery = {
  readonly query: Query;
  readonly startedAtMs: number;
  /** The server drops a reply that it cannot send by then. */
  readonly deadlineMs: number;
  readonly endsAtMs: number;
  timer: Timer;
  resolve(reply: QueryReply): void;
  reject(error: Error): void;
};

const inlineResultMaxBytes = 4096;
/** A reply that has not grown for this long is no longer arriving. */
const stallMs = 1000;

const getResultBytes = ({ reply }: NumberedReply): number => reply?.answer?.fields?.length ?? 0;

/**
 * Sends queries to one server, batching those of one event-loop iteration into one message. The
 * stream is opened on demand, and reopened by the next query after a failure.
 */
export class QueryStream {
  readonly #openCall: () => Call;
  readonly #getCluster: () => NamedCluster;
  #pendingQueries = new Map<number, PendingQuery>();
  #unsentIds: number[] = [];
  #lastId = 0;
  #call: Call | undefined;
  #isClosed = false;
  #messageCount = 0;
  /** The start of the newest query that has its reply. */
  #answeredStartMs = Number.NEGATIVE_INFINITY;

  constructor(open: () => Call, cluster: () => NamedCluster) {
    this.#openCall = open;
    this.#getCluster = cluster;
  }

  /**
   * Rejects with a ServiceError when the stream is lost; with an Error when time runs out. While
   * replies are arriving on a slow link, the query may outlast `timeoutMs`, up to `maxMs`.
   */
  query(query: Query, timeoutMs: number, maxMs = timeoutMs): Promise<QueryReply> {
    if (this.#isClosed) return Promise.reject(closedError());
    return new Promise((resolve, reject) => {
      this.#lastId += 1;
      const id = this.#lastId;
      const timer = system.setTimeout(() => this.#expire(id), timeoutMs);
      const startedAtMs = system.now();
      const [deadlineMs, endsAtMs] = [startedAtMs + timeoutMs, startedAtMs + maxMs];
      this.#pendingQueries.set(id, {
        query,
        startedAtMs,
        deadlineMs,
        endsAtMs,
        timer,
        resolve,
        reject,
      });
      if (this.#unsentIds.push(id) === 1) system.setImmediate(() => this.#send());
    });
  }

  close(): void {
    this.#isClosed = true;
    const call = this.#call;
    this.#call = undefined;
    for (const id of [...this.#pendingQueries.keys()]) this.#takePending(id)?.reject(closedError());
    call?.cancel();
  }

  /** Another attempt would only queue its reply behind this one, or compete for the same link. */
  #expire(id: number, previousProgress?: string): void {
    const pending = this.#pendingQueries.get(id);
    if (pending === undefined) return;
    const missingBytes = countMissingBytes(this.#call);
    const progress = `${this.#messageCount} ${missingBytes}`;
    const isArriving = missingBytes > 0 && progress !== previousProgress;
    // Replies keep their order, so one that the server has sent precedes those to such queries.
    const wasDropped = this.#answeredStartMs > pending.deadlineMs;
    const waitMs = Math.min(stallMs, pending.endsAtMs - system.now());
    if (isArriving && !wasDropped && waitMs >= 1)
      pending.timer = system.setTimeout(() => this.#expire(id, progress), waitMs);
    else this.#takePending(id)?.reject(new Error('the query timed out'));
  }

  #send(): void {
    const nowMs = system.now();
    const queries: NumberedQuery[] = [];
    for (const id of this.#unsentIds) {
      const pending = this.#pendingQueries.get(id);
      if (pending) queries.push({ id, leftMs: pending.deadlineMs - nowMs, query: pending.query });
    }
    this.#unsentIds = [];
    if (queries.length === 0) return;
    this.#call ??= this.#connect();
    this.#call.write({ queries, ...this.#getCluster() });
  }

  #connect(): Call {
    const call = this.#openCall();
    call.on('data', ({ replies }: QueriesReply) => {
      this.#messageCount += 1;
      const large: NumberedReply[] = [];
      for (const reply of replies) {
        if (getResultBytes(reply) > inlineResultMaxBytes) large.push(reply);
        else this.#resolveQuery(reply);
      }
      if (large.length > 0) void this.#resolveInTurns(call, large);
    });
    call.on('error', error => this.#onStreamFailure(call, error));
    call.on('end', () => this.#onStreamFailure(call, new Error('the server has ended the stream')));
    return call;
  }

  /** The callers decode their results and build responses. The pause bounds the waiting replies. */
  async #resolveInTurns(call: Call, replies: readonly NumberedReply[]): Promise<void> {
    call.pause();
    for (const reply of replies) {
      await scheduler.admit('query results');
      this.#resolveQuery(reply);
    }
    call.resume();
  }

  #resolveQuery({ id, reply, failure }: NumberedReply): void {
    const pendingQuery = this.#takePending(id);
    this.#answeredStartMs = Math.max(this.#answeredStartMs, pendingQuery?.startedAtMs ?? 0);
    if (reply !== null) pendingQuery?.resolve(reply);
    else pendingQuery?.reject(new Error(failure ?? 'the server sent an empty reply to the query'));
  }

  #takePending(id: number): PendingQuery | undefined {
    const pendingQuery = this.#pendingQueries.get(id);
    system.clearTimeout(pendingQuery?.timer);
    this.#pendingQueries.delete(id);
    if (this.#pendingQueries.size === 0) this.#pendingQueries = copyMap(this.#pendingQueries);
    return pendingQuery;
  }

  /** Rejects the queries that were sent on a failed stream. Unsent queries use the next stream. */
  #onStreamFailure(call: Call, error: Error): void {
    if (this.#call !== call) return;
    this.#call = undefined;
    const unsentIds = new Set(this.#unsentIds);
    for (const id of [...this.#pendingQueries.keys()])
      if (!unsentIds.has(id)) this.#takePending(id)?.reject(error);
  }
}
