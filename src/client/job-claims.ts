import { randomUUID } from 'node:crypto';
import { encode } from '../codec/shape.ts';
import { ClusterError } from '../errors/cluster-error.ts';
import { idOf } from '../machines/jobs/job.ts';
import { jobsPerClaimMax, type TakerWanting, takerShape } from '../machines/jobs/working.ts';
import type { QueryAnswer } from '../machines/machines.ts';
import { decodeAnswer } from '../machines/query.ts';
import { only } from '../machines/transaction.ts';
import { closedError } from './absence.ts';
import type { ClusterClient } from './cluster-client.ts';
import { understood } from './understood.ts';
import type { WorkStream } from './work-stream.ts';

export type ClaimedJob = QueryAnswer<'jobs.claimed'>['jobs'][number];
/** What a worker has got; nothing, when there was nothing for it in time. */
export type Claim = { readonly jobs: readonly ClaimedJob[] };

/** So long a leader may take to say what somebody has got who waits no longer. */
const settlingMs = 3000;
const releaseTimeoutMs = 10_000;
const abandonedMax = 10_000;

type Want = {
  readonly taker: TakerWanting;
  readonly resolve: (claim: Claim) => void;
  readonly reject: (error: ClusterError) => void;
  isSettling: boolean;
  timer: NodeJS.Timeout;
};

/** All workers that get their jobs through one client: one stream to the leader for all of them. */
export class JobClaims {
  readonly #client: ClusterClient;
  readonly #wants = new Map<string, Want>();
  /** Nobody waits for them any more; if they have got something, it goes back. */
  readonly #abandoned = new Map<string, TakerWanting>();
  #stream: WorkStream | undefined;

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
    const taker = { ...wanted, id: randomUUID() };
    const giveUp = (): void => this.#settle(taker.id);
    const claimed = new Promise<Claim>((resolve, reject) => {
      const timer = setTimeout(giveUp, waitMs);
      this.#wants.set(taker.id, { taker, resolve, reject, isSettling: false, timer });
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
  async giveBack(claim: Claim): Promise<void> {
    const words = claim.jobs.map(job => {
      return { type: 'release', id: idOf(job), token: job.run.token } as const;
    });
    const operation = { op: 'jobs.settle', words: words.slice(0, jobsPerClaimMax) } as const;
    await this.#client.transact(only(operation), { timeoutMs: releaseTimeoutMs });
  }

  close(): void {
    this.#stream?.close();
    for (const { timer, reject } of this.#wants.values()) {
      clearTimeout(timer);
      reject(closedError());
    }
    this.#wants.clear();
  }

  #want(taker: TakerWanting): void {
    this.#stream?.send({ want: encode(takerShape, taker) });
  }

  #tellAll(): void {
    for (const { taker, isSettling } of this.#wants.values()) {
      this.#want(taker);
      if (isSettling) this.#stream?.send({ settle: taker.id });
    }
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
    want.timer = setTimeout(() => this.#abandon(id, want), settlingMs);
    this.#stream?.send({ settle: id });
  }

  /** Nobody can say what it has got. */
  #abandon(id: string, { taker, reject }: Want): void {
    this.#wants.delete(id);
    // Of more than these, the leases of the jobs see to it that they are done.
    if (this.#abandoned.size < abandonedMax) this.#abandoned.set(id, taker);
    reject(new ClusterError('noLeader', 'no leader has said in time whether there are jobs'));
  }

  #replied(id: string, bytes: Uint8Array | undefined): void {
    const want = this.#wants.get(id);
    this.#wants.delete(id);
    clearTimeout(want?.timer);
    try {
      const read = (): QueryAnswer<'jobs.claimed'> => decodeAnswer('jobs.claimed', bytes ?? none);
      const claim = { jobs: bytes === undefined ? [] : understood(read).jobs };
      if (want !== undefined) want.resolve(claim);
      else if (this.#abandoned.delete(id) && claim.jobs.length > 0) {
        this.giveBack(claim).catch(() => undefined);
      }
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      want?.reject(error);
    }
  }
}

const none = new Uint8Array(0);
