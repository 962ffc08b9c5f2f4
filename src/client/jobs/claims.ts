import { EventEmitter, once } from 'node:events';
import { encode } from '../../common/codec/codec.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { Backoff } from '../../common/platform/backoff.ts';
import { system, type Timer, wait } from '../../common/platform/system.ts';
import { getJobId } from '../../machines/jobs/job.ts';
import {
  type ClaimRequest,
  claimRequestCodec,
} from '../../machines/jobs/operations/worker-operations.ts';
import { decodeQueryResult } from '../../machines/runtime/query.ts';
import type { ClaimedJob, QueryResult } from '../../machines/runtime/registry.ts';
import { singleOperation } from '../../machines/runtime/transaction.ts';
import { writeToken } from '../../transport/wire/access.ts';
import type { ClusterClient } from '../cluster-client.ts';
import { decodeOrThrow } from '../connection/decode-reply.ts';
import { closedError } from '../connection/no-leader-error.ts';
import type { WorkListener, WorkMessage, WorkStream } from '../connection/work-stream.ts';
import { attachJobNotes } from '../read/job-notes.ts';

/** The jobs granted to a claim request; empty if none became available in time. */
export type Claim = readonly ClaimedJob[];

/** Time that the leader has to report the result of a cancelled claim request. */
const cancelTimeoutMs = 3000;
const releaseTimeoutMs = 10_000;
const abandonedRequestsMax = 10_000;

type ClaimAction =
  { readonly type: 'release' } | { readonly type: 'heartbeat'; readonly progress: undefined };

type ClaimOptions = {
  readonly waitMs: number;
  readonly signal: AbortSignal;
  /** Another caller sends a settle request next, so the leader can append the claim with it. */
  readonly settleFollows?: boolean;
  /**
   * The client that carries the caller's token (see `withToken`). Defaults to the client passed to
   * the constructor.
   */
  readonly client?: ClusterClient;
};

type CallerRequest = ClaimRequest & { readonly client: ClusterClient };

type PendingClaim = {
  readonly request: CallerRequest;
  readonly resolve: (claim: Claim | Promise<Claim>) => void;
  readonly reject: (error: ClusterError) => void;
  isSettling: boolean;
  /** The request was resent after a reconnect, so an earlier response may have been lost. */
  wasResent: boolean;
  timer: Timer;
};

/**
 * The client that claimed each job. Releasing the job or renewing its lease goes through the same
 * client, so that it uses the claiming caller's token.
 */
const clientByJob = new WeakMap<ClaimedJob, ClusterClient>();
const findClaimingClient = ([job]: Claim): ClusterClient | undefined => job && clientByJob.get(job);

/** Claims jobs for workers, using either the client's own credentials or a forwarded token. */
export class JobClaims {
  readonly #client: ClusterClient;
  readonly #streams: Readonly<Record<'own' | 'anonymous' | 'forwarded', ClaimStream>>;

  constructor(client: ClusterClient) {
    const createStream = () => new ClaimStream(client);
    this.#client = client;
    this.#streams = { own: createStream(), anonymous: createStream(), forwarded: createStream() };
  }

  /** Number of pending claim requests. */
  get waitingCount(): number {
    return Object.values(this.#streams).reduce((sum, { waitingCount }) => sum + waitingCount, 0);
  }

  /**
   * Waits until jobs are available, `waitMs` passes or `signal` aborts. A caller that cannot
   * deliver the jobs to its worker must call `release`. Rejects with a ClusterError if no leader
   * reports the result.
   */
  claim(request: Omit<ClaimRequest, 'id'>, options: ClaimOptions): Promise<Claim> {
    return this.#selectStream(options).claim(request, options);
  }

  /**
   * Sends a claim in the message of a write, such as the worker's results, and the leader appends
   * both as one entry. `write` must submit it at once, through the claim's client. The two outcomes
   * are independent, and neither waits for the other.
   */
  claimWithWrite<Result>(
    request: Omit<ClaimRequest, 'id'>,
    options: ClaimOptions,
    write: () => Promise<Result>,
  ): { readonly claim: Promise<Claim>; readonly written: Promise<Result> } {
    let written: Promise<Result> | undefined;
    const writeOnce = (): Promise<Result> => {
      written ??= write();
      return written;
    };
    const claim = this.#selectStream(options).claim(request, options, writeOnce);
    return { claim, written: writeOnce() };
  }

  /** Requeues jobs that never reached their worker. */
  release(claim: Claim): void {
    this.#streams.own.release(claim);
  }

  /**
   * Like `close`, but first spends up to `timeoutMs` releasing jobs that are in flight to this
   * client. Otherwise their leases would expire and each would lose an attempt without running.
   */
  async drain(timeoutMs: number): Promise<void> {
    await Promise.all(Object.values(this.#streams).map(stream => stream.drain(timeoutMs)));
  }

  close(): void {
    for (const stream of Object.values(this.#streams)) stream.close();
  }

  /** Rejects all pending and future claim requests. */
  rejectAll(): void {
    for (const stream of Object.values(this.#streams)) stream.rejectAll();
  }

  #selectStream({ client: { token } = this.#client }: ClaimOptions): ClaimStream {
    if (token === undefined) return this.#streams.own;
    return token === '' ? this.#streams.anonymous : this.#streams.forwarded;
  }
}

/** Multiplexes claim requests over one stream to the leader, which opens on first use. */
class ClaimStream {
  readonly #client: ClusterClient;
  readonly #pendingClaims = new Map<string, PendingClaim>();
  /** Requests whose callers have stopped waiting. Jobs granted to them are released. */
  readonly #abandonedRequests = new Map<string, CallerRequest>();
  /** Emits `answered` after each response from the leader. */
  readonly #events = new EventEmitter();
  #stream: WorkStream | undefined;
  #hasConnectedBefore = false;
  #isClosing = false;
  #inFlightCount = 0;

  constructor(client: ClusterClient) {
    this.#client = client;
  }

  /** Number of pending claim requests. */
  get waitingCount(): number {
    return this.#pendingClaims.size;
  }

  claim(
    options: Omit<ClaimRequest, 'id'>,
    { waitMs, signal, settleFollows = false, client = this.#client }: ClaimOptions,
    write?: () => Promise<unknown>,
  ): Promise<Claim> {
    if (this.#isClosing) return Promise.reject(closedError());
    const request = { ...options, id: system.randomUUID(), client };
    const cancel = (): void => this.#cancelClaim(request.id);
    const claimPromise = new Promise<Claim>((resolve, reject) => {
      const isSettling = write !== undefined && waitMs === 0;
      const abandon = (): void => this.#abandon(pendingClaim, claimTimeoutError());
      const timer = isSettling
        ? system.setTimeout(abandon, cancelTimeoutMs)
        : system.setTimeout(cancel, waitMs);
      const pendingClaim = { request, resolve, reject, isSettling, wasResent: false, timer };
      this.#pendingClaims.set(request.id, pendingClaim);
      signal.addEventListener('abort', cancel);
      this.#stream ??= client.openWork({
        opened: () => this.#resendAll(),
        replied: (...reply) => this.#onReply(...reply),
        denied: (error, id) => this.#onDenied(error, id),
      });
      if (write === undefined) this.#sendClaim(request, settleFollows);
      else this.#sendWithWrite(this.#stream, pendingClaim, write);
      // A signal that is already aborted fires no event.
      if (signal.aborted) cancel();
    });
    return claimPromise.finally(() => signal.removeEventListener('abort', cancel));
  }

  release(claim: Claim): void {
    // If the release fails, the jobs are recovered when their leases expire.
    this.#trackInFlight(this.#applyAction({ type: 'release' }, claim, releaseTimeoutMs)).catch(
      () => undefined,
    );
  }

  async drain(timeoutMs: number): Promise<void> {
    this.rejectAll();
    const signal = AbortSignal.timeout(timeoutMs);
    while (this.#abandonedRequests.size + this.#inFlightCount > 0 && !signal.aborted) {
      await once(this.#events, 'answered', { signal }).catch(() => undefined);
    }
    this.close();
  }

  close(): void {
    this.#stream?.close();
    this.rejectAll();
  }

  rejectAll(): void {
    this.#isClosing = true;
    for (const pendingClaim of this.#pendingClaims.values()) {
      this.#abandon(pendingClaim, closedError());
      this.#stream?.send({ settle: pendingClaim.request.id });
    }
  }

  #sendClaim(request: CallerRequest, settleFollows = false): void {
    this.#stream?.send({ ...toClaimMessage(request), ...(settleFollows && { settleFollows }) });
  }

  #sendWithWrite(
    stream: WorkStream,
    { request, isSettling }: PendingClaim,
    write: () => Promise<unknown>,
  ): void {
    const { id } = request;
    stream.sendWithNextWrite([toClaimMessage(request), ...(isSettling ? [{ settle: id }] : [])]);
    const onWriteEnded = (): void => {
      stream.sendDeferred();
      // A request to stop waiting may have overtaken the claim, which the leader then ignored.
      const isStopped = this.#pendingClaims.get(id)?.isSettling ?? this.#abandonedRequests.has(id);
      if (isStopped && !isSettling) stream.send({ settle: id });
    };
    write().then(onWriteEnded, onWriteEnded);
  }

  #resendAll(): void {
    for (const pendingClaim of this.#pendingClaims.values()) {
      pendingClaim.wasResent = this.#hasConnectedBefore;
      this.#sendClaim(pendingClaim.request);
      if (pendingClaim.isSettling) this.#stream?.send({ settle: pendingClaim.request.id });
    }
    this.#hasConnectedBefore = true;
    for (const request of this.#abandonedRequests.values()) {
      this.#sendClaim(request);
      this.#stream?.send({ settle: request.id });
    }
  }

  #cancelClaim(id: string): void {
    const pendingClaim = this.#pendingClaims.get(id);
    if (pendingClaim === undefined || pendingClaim.isSettling) return;
    pendingClaim.isSettling = true;
    system.clearTimeout(pendingClaim.timer);
    pendingClaim.timer = system.setTimeout(
      () => this.#abandon(pendingClaim, claimTimeoutError()),
      cancelTimeoutMs,
    );
    this.#stream?.send({ settle: id });
  }

  #abandon({ request, timer, reject }: PendingClaim, error: ClusterError): void {
    system.clearTimeout(timer);
    this.#pendingClaims.delete(request.id);
    // Remember the request, so that jobs granted to it later can be released. Beyond
    // `abandonedRequestsMax` requests, such jobs wait for their leases to expire.
    if (this.#abandonedRequests.size < abandonedRequestsMax)
      this.#abandonedRequests.set(request.id, request);
    reject(error);
  }

  /** Rejects one request or, if the whole stream was denied, all of them. */
  #onDenied(error: ClusterError, deniedId: string | undefined): void {
    if (deniedId === undefined) this.#stream = undefined;
    for (const id of deniedId
      ? [deniedId]
      : [...this.#pendingClaims.keys(), ...this.#abandonedRequests.keys()]) {
      const pendingClaim = this.#pendingClaims.get(id);
      if (pendingClaim !== undefined) this.#abandon(pendingClaim, error);
      this.#abandonedRequests.delete(id);
    }
    this.#events.emit('answered');
  }

  #onReply(...[id, bytes, notes]: Parameters<WorkListener['replied']>): void {
    const pendingClaim = this.#pendingClaims.get(id);
    this.#pendingClaims.delete(id);
    system.clearTimeout(pendingClaim?.timer);
    try {
      const decodeClaim = (): QueryResult<'jobs.claimed'> =>
        attachJobNotes(decodeQueryResult('jobs.claimed', bytes ?? emptyBytes), notes);
      const claim = bytes === undefined ? [] : decodeOrThrow(decodeClaim).jobs;
      const { client = this.#client } =
        pendingClaim?.request ?? this.#abandonedRequests.get(id) ?? {};
      for (const job of claim) clientByJob.set(job, client);
      if (pendingClaim !== undefined)
        pendingClaim.resolve(
          pendingClaim.wasResent ? this.#trackInFlight(this.#renewLeases(claim)) : claim,
        );
      else if (this.#abandonedRequests.delete(id)) this.release(claim);
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      pendingClaim?.reject(error);
    }
    this.#events.emit('answered');
  }

  /**
   * Renews the leases of jobs that may have been delivered late, and returns those still held. A
   * worker measures a lease from the job's arrival, so after a 25 s partition it would rely on a 30
   * s lease that has only 5 s left.
   */
  async #renewLeases(claim: Claim): Promise<Claim> {
    try {
      const heldJobs = await this.#applyAction(
        { type: 'heartbeat', progress: undefined },
        claim,
        cancelTimeoutMs,
      );
      if (this.#isClosing) throw closedError();
      return heldJobs;
    } catch (error) {
      this.release(claim);
      throw error;
    }
  }

  /** Applies the same action to all jobs and returns those for which it was accepted. */
  async #applyAction(
    action: ClaimAction,
    claim: Claim,
    timeoutMs: number,
    backoff = new Backoff(),
  ): Promise<Claim> {
    if (claim.length === 0) return claim;
    const deadlineMs = system.now() + timeoutMs;
    const requests = claim.map(job => ({ id: getJobId(job), token: job.run.token, ...action }));
    try {
      const transaction = singleOperation({ op: 'jobs.settle', words: requests });
      const { result } = await (findClaimingClient(claim) ?? this.#client).transact(transaction, {
        timeoutMs,
      });
      const [answer] = result.type === 'aborted' ? [] : result.answers;
      const outcomes = answer?.op === 'jobs.settle' ? answer.outcomes : [];
      return claim.filter((_, index) => outcomes[index]?.type === 'accepted');
    } catch (error) {
      // Right after a partition, queued writes may still fill the client's buffer.
      const isOverloaded = error instanceof ClusterError && error.code === 'overloaded';
      const delayMs = backoff.nextMs();
      if (!isOverloaded || system.now() + delayMs >= deadlineMs) throw error;
      await wait(delayMs);
      return this.#applyAction(
        action,
        claim,
        Math.max(1, Math.floor(deadlineMs - system.now())),
        backoff,
      );
    }
  }

  /** Counts the request as in flight, so that `drain` waits for it. */
  #trackInFlight(request: Promise<Claim>): Promise<Claim> {
    this.#inFlightCount += 1;
    return request.finally(() => {
      this.#inFlightCount -= 1;
      this.#events.emit('answered');
    });
  }
}

const toClaimMessage = (request: CallerRequest): WorkMessage => ({
  want: encode(claimRequestCodec, request),
  ...writeToken(request.client.token),
});

const claimTimeoutError = (): ClusterError =>
  new ClusterError('noLeader', 'no leader responded to the claim request in time');

const emptyBytes = new Uint8Array(0);
