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

/** What a worker has got; nothing, when there was nothing for it in time. */
export type Claim = readonly ClaimedJob[];

/** So long a leader may take to say what somebody has got who waits no longer. */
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
  /** Its answer may have been lost with an earlier stream. */
  isRepeated: boolean;
  timer: NodeJS.Timeout;
};

/** All workers that get their jobs through one client: one stream to the leader for all of them. */
export class JobClaims {
  readonly #client: ClusterClient;
  readonly #wants = new Map<string, Want>();
  /** Nobody waits for them any more; if they have got something, it goes back. */
  readonly #abandoned = new Map<string, TakerWanting>();
  /** Says `answered` whenever the leader has. */
  readonly #events = new EventEmitter();
  #stream: WorkStream | undefined;
  #wasOpen = false;
  #isClosing = false;
  #unansweredCount = 0;

  constructor(client: ClusterClient) {
    this.#client = client;
  }

  /** Requests that wait here. */
  get waitingCount(): number {
    return this.#wants.size;
  }

  /**
   * Waits until there is something to do, or the time is over, or nobody wants it any more
   * (`signal`). Whoever cannot pass the jobs on to their worker calls `giveBack`. Rejects with a
   * ClusterError when nobody can tell what it has got.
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
      // Whoever has gone already does not say it again.
      if (signal.aborted) giveUp();
    });
    return claimed.finally(() => signal.removeEventListener('abort', giveUp));
  }

  /** The worker never got them: the next one does, at once. */
  giveBack(claim: Claim): void {
    // When that fails, their leases see to it.
    this.#track(this.#say({ type: 'release' }, claim, releaseTimeoutMs)).catch(() => undefined);
  }

  /**
   * Like `close`, but first gives back the jobs that are on their way here, for at most so long.
   * They would wait for the end of their leases, and lose an attempt without having run.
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

  /** All who wait, or come later, are rejected at once. */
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
    // Of more than these, the leases of the jobs see to it that they are done.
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
   * A worker counts a lease from the arrival of its job. Of one that was handed out before a cut of
   * 25 s it would trust in 30 s, and have 5. Resolves with the jobs that it still holds.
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

  /** Says the same of all jobs; resolves with those of which it was accepted. */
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
      // Just after a cut the client may be full of the writes that have waited for its end.
      const isFull = error instanceof ClusterError && error.code === 'overloaded';
      if (!isFull || performance.now() + retryMs >= deadlineMs) throw error;
      await wait(retryMs);
      return this.#say(word, claim, Math.max(1, Math.floor(deadlineMs - performance.now())));
    }
  }

  /** `drain` waits for it. */
  #track(saying: Promise<Claim>): Promise<Claim> {
    this.#unansweredCount += 1;
    return saying.finally(() => {
      this.#unansweredCount -= 1;
      this.#events.emit('answered');
    });
  }
}

const noAnswerError = (): ClusterError =>
  new ClusterError('noLeader', 'no leader has said in time whether there are jobs');

const none = new Uint8Array(0);
