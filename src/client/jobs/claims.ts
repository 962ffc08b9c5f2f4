import { randomUUID } from 'node:crypto';
import { EventEmitter, once } from 'node:events';
import { setTimeout as wait } from 'node:timers/promises';
import { encode } from '../../common/codec/codec.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { idOf } from '../../machines/jobs/job.ts';
import { type TakerWanting, takerShape } from '../../machines/jobs/worker-operations.ts';
import { decodeAnswer } from '../../machines/runtime/query.ts';
import type { ClaimedJob, QueryAnswer } from '../../machines/runtime/registry.ts';
import { only } from '../../machines/runtime/transaction.ts';
import type { ClusterClient } from '../cluster-client.ts';
import { understood } from '../connection/decode-reply.ts';
import { closedError } from '../connection/no-leader-error.ts';
import type { WorkStream } from '../connection/work-stream.ts';

/** The jobs granted to a claim request; empty if none became available in time. */
export type Claim = readonly ClaimedJob[];

/** Time that the leader has to report the result of a cancelled claim request. */
const settlingMs = 3000;
const releaseTimeoutMs = 10_000;
const retryMs = 100;
const abandonedMax = 10_000;

type Word =
  | { readonly type: 'release' }
  | { readonly type: 'heartbeat'; readonly progress: undefined };

type Want = {
  readonly taker: TakerWanting;
  readonly resolve: (claim: Claim | Promise<Claim>) => void;
  readonly reject: (error: ClusterError) => void;
  isSettling: boolean;
  /** The request was resent after a reconnect, so an earlier response may have been lost. */
  isRepeated: boolean;
  timer: NodeJS.Timeout;
};

/** Multiplexes the claim requests of a client's workers over one stream to the leader. */
export class JobClaims {
  readonly #client: ClusterClient;
  readonly #wants = new Map<string, Want>();
  /** Requests whose callers have stopped waiting. Jobs granted to them are released. */
  readonly #abandoned = new Map<string, TakerWanting>();
  /** Emits `answered` after each response from the leader. */
  readonly #events = new EventEmitter();
  #stream: WorkStream | undefined;
  #wasOpen = false;
  #isClosing = false;
  #unansweredCount = 0;

  constructor(client: ClusterClient) {
    this.#client = client;
  }

  /** Number of pending claim requests. */
  get waitingCount(): number {
    return this.#wants.size;
  }

  /**
   * Waits until jobs are available, `waitMs` passes or `signal` aborts. A caller that cannot
   * deliver the jobs to its worker must call `release`. Rejects with a ClusterError if no leader
   * reports the result.
   */
  claim(
    wanted: Omit<TakerWanting, 'id'>,
    { waitMs, signal }: { readonly waitMs: number; readonly signal: AbortSignal },
  ): Promise<Claim> {
    if (this.#isClosing) return Promise.reject(closedError());
    const taker = { ...wanted, id: randomUUID() };
    const giveUp = (): void => this.#settle(taker.id);
    const claimed = new Promise<Claim>((resolve, reject) => {
      const timer = setTimeout(giveUp, waitMs);
      this.#wants.set(taker.id, {
        taker,
        resolve,
        reject,
        isSettling: false,
        isRepeated: false,
        timer,
      });
      signal.addEventListener('abort', giveUp);
      this.#stream ??= this.#client.openWork({
        opened: () => this.#tellAll(),
        replied: (id, jobs) => this.#replied(id, jobs),
      });
      this.#want(taker);
      // A signal that is already aborted fires no event.
      if (signal.aborted) giveUp();
    });
    return claimed.finally(() => signal.removeEventListener('abort', giveUp));
  }

  /** Requeues jobs that never reached their worker. */
  giveBack(claim: Claim): void {
    // If the release fails, the jobs are recovered when their leases expire.
    this.#track(this.#say({ type: 'release' }, claim, releaseTimeoutMs)).catch(() => undefined);
  }

  /**
   * Like `close`, but first spends up to `timeoutMs` releasing jobs that are in flight to this
   * client. Otherwise their leases would expire and each would lose an attempt without running.
   */
  async drain(timeoutMs: number): Promise<void> {
    this.dismissAll();
    const signal = AbortSignal.timeout(timeoutMs);
    while (this.#abandoned.size + this.#unansweredCount > 0 && !signal.aborted) {
      await once(this.#events, 'answered', { signal }).catch(() => undefined);
    }
    this.close();
  }

  close(): void {
    this.#stream?.close();
    this.dismissAll();
  }

  /** Rejects all pending and future claim requests. */
  dismissAll(): void {
    this.#isClosing = true;
    for (const want of this.#wants.values()) {
      this.#abandon(want, closedError());
      this.#stream?.send({ settle: want.taker.id });
    }
  }

  #want(taker: TakerWanting): void {
    this.#stream?.send({ want: encode(takerShape, taker) });
  }

  #tellAll(): void {
    for (const want of this.#wants.values()) {
      want.isRepeated = this.#wasOpen;
      this.#want(want.taker);
      if (want.isSettling) this.#stream?.send({ settle: want.taker.id });
    }
    this.#wasOpen = true;
    for (const taker of this.#abandoned.values()) {
      this.#want(taker);
      this.#stream?.send({ settle: taker.id });
    }
  }

  #settle(id: string): void {
    const want = this.#wants.get(id);
    if (want === undefined || want.isSettling) return;
    want.isSettling = true;
    clearTimeout(want.timer);
    want.timer = setTimeout(() => this.#abandon(want, noAnswerError()), settlingMs);
    this.#stream?.send({ settle: id });
  }

  #abandon({ taker, timer, reject }: Want, error: ClusterError): void {
    clearTimeout(timer);
    this.#wants.delete(taker.id);
    // Beyond this limit, lease expiry recovers the jobs instead.
    if (this.#abandoned.size < abandonedMax) this.#abandoned.set(taker.id, taker);
    reject(error);
  }

  #replied(id: string, bytes: Uint8Array | undefined): void {
    const want = this.#wants.get(id);
    this.#wants.delete(id);
    clearTimeout(want?.timer);
    try {
      const read = (): QueryAnswer<'jobs.claimed'> => decodeAnswer('jobs.claimed', bytes ?? none);
      const claim = bytes === undefined ? [] : understood(read).jobs;
      if (want !== undefined)
        want.resolve(want.isRepeated ? this.#track(this.#renew(claim)) : claim);
      else if (this.#abandoned.delete(id)) this.giveBack(claim);
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      want?.reject(error);
    }
    this.#events.emit('answered');
  }

  /**
   * Renews the leases of jobs that may have been delivered late, and returns those still held. A
   * worker measures a lease from the job's arrival, so after a 25 s partition it would rely on a 30
   * s lease that has only 5 s left.
   */
  async #renew(claim: Claim): Promise<Claim> {
    try {
      const held = await this.#say({ type: 'heartbeat', progress: undefined }, claim, settlingMs);
      if (this.#isClosing) throw closedError();
      return held;
    } catch (error) {
      this.giveBack(claim);
      throw error;
    }
  }

  /** Applies the same action to all jobs and returns those for which it was accepted. */
  async #say(word: Word, claim: Claim, timeoutMs: number): Promise<Claim> {
    if (claim.length === 0) return claim;
    const deadlineMs = performance.now() + timeoutMs;
    const words = claim.map(job => ({ id: idOf(job), token: job.run.token, ...word }));
    try {
      const transaction = only({ op: 'jobs.settle', words });
      const { result } = await this.#client.transact(transaction, { timeoutMs });
      const [answer] = result.type === 'aborted' ? [] : result.answers;
      const outcomes = answer?.op === 'jobs.settle' ? answer.outcomes : [];
      return claim.filter((_, place) => outcomes[place]?.type === 'accepted');
    } catch (error) {
      // Right after a partition, queued writes may still fill the client's buffer.
      const isFull = error instanceof ClusterError && error.code === 'overloaded';
      if (!isFull || performance.now() + retryMs >= deadlineMs) throw error;
      await wait(retryMs);
      return this.#say(word, claim, Math.max(1, Math.floor(deadlineMs - performance.now())));
    }
  }

  /** Counts the request as in flight, so that `drain` waits for it. */
  #track(saying: Promise<Claim>): Promise<Claim> {
    this.#unansweredCount += 1;
    return saying.finally(() => {
      this.#unansweredCount -= 1;
      this.#events.emit('answered');
    });
  }
}

const noAnswerError = (): ClusterError =>
  new ClusterError('noLeader', 'no leader responded to the claim request in time');

const none = new Uint8Array(0);
