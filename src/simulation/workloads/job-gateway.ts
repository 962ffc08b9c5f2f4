import type { NodeId } from '../../common/types.ts';
import type { ClaimHints, DispatcherConnection } from '../../host/jobs/claim-connection.ts';
import type { ClaimRequest } from '../../machines/jobs/operations/worker-operations.ts';
import type { Environment } from '../cluster/environment.ts';
import type { ClaimedJobs, ClaimListener } from '../cluster/replies.ts';
import type { SimulatedServer } from '../cluster/server.ts';
import type { Random } from '../core/random.ts';

type PendingClaim = {
  readonly request: ClaimRequest;
  readonly onJobs: (jobs: ClaimedJobs) => void;
  /** The time at which the worker stopped waiting and requested the claim's final result. */
  stoppedWaitingAtMs: number | undefined;
};
type DispatcherStream = {
  readonly server: SimulatedServer;
  readonly startCount: number;
  readonly dispatcher: DispatcherConnection;
};

/** The claim requests in the message of a write. */
export type AttachedClaims = {
  /** Called on the server that receives the message. */
  readonly send: (server: NodeId) => void;
  /** Called if the message may have been lost. */
  readonly onLost: () => void;
};

/**
 * A gateway that claims jobs for its workers over one stream to the leader. The stream breaks at
 * random, often with a response in flight. The gateway then resends all claims with the same IDs.
 */
export class SimulatedJobGateway {
  readonly #env: Environment;
  readonly #servers: readonly SimulatedServer[];
  readonly #random: Random;
  readonly #disconnectRate: number;
  readonly #pendingClaims = new Map<string, PendingClaim>();
  /** Claims that wait for the next write. */
  readonly #deferredClaims: PendingClaim[] = [];
  #stream: DispatcherStream | undefined;
  #isStopped = false;

  constructor(
    servers: readonly SimulatedServer[],
    env: Environment,
    options: { readonly random: Random; readonly disconnectRate: number },
  ) {
    this.#servers = servers;
    this.#env = env;
    this.#random = options.random;
    this.#disconnectRate = options.disconnectRate;
  }

  start(): void {
    const pauseMs = this.#env.options.timings.heartbeatIntervalMs * this.#random.between(0.2, 1);
    this.#env.queue.push(this.#env.now() + pauseMs, () => {
      if (this.#isStopped) return;
      if (this.#isStreamBroken()) this.#connect();
      this.start();
    });
  }

  stop(): void {
    this.#isStopped = true;
    this.#disconnect();
  }

  /** Returns whether any claim has waited longer than `timeoutMs` for its final result. */
  hasOverdueClaim(timeoutMs: number): boolean {
    const cutoffMs = this.#env.now() - timeoutMs;
    return [...this.#pendingClaims.values()].some(
      ({ stoppedWaitingAtMs = Number.POSITIVE_INFINITY }) => stoppedWaitingAtMs < cutoffMs,
    );
  }

  claim(request: ClaimRequest, hints: ClaimHints, onJobs: PendingClaim['onJobs']): void {
    const pendingClaim: PendingClaim = { request, onJobs, stoppedWaitingAtMs: undefined };
    this.#pendingClaims.set(request.id, pendingClaim);
    if (this.#stream !== undefined) this.#sendClaim(this.#stream, pendingClaim, hints);
  }

  /** Like `claim`, but the request travels with the write that calls `takeDeferred` next. */
  claimWithNextWrite(request: ClaimRequest, onJobs: PendingClaim['onJobs']): void {
    const pendingClaim: PendingClaim = { request, onJobs, stoppedWaitingAtMs: undefined };
    this.#pendingClaims.set(request.id, pendingClaim);
    if (this.#stream !== undefined) this.#deferredClaims.push(pendingClaim);
  }

  takeDeferred(): AttachedClaims | undefined {
    const stream = this.#stream;
    const claims = this.#deferredClaims.splice(0);
    if (stream === undefined || claims.length === 0) return undefined;
    const send = (server: NodeId): void => {
      if (server !== stream.server.id) return;
      this.#env.coverage.increment('claim sent with a settle');
      for (const { request, stoppedWaitingAtMs } of claims) {
        stream.dispatcher.claim(request);
        if (stoppedWaitingAtMs !== undefined) stream.dispatcher.stopWaiting(request.id);
      }
    };
    return { send, onLost: () => this.#stream === stream && this.#disconnect() };
  }

  /** Stops waiting for jobs and requests the claim's final result. */
  stopWaiting(id: string): void {
    const pendingClaim = this.#pendingClaims.get(id);
    if (pendingClaim === undefined) return;
    pendingClaim.stoppedWaitingAtMs = this.#env.now();
    this.#afterLatency(() => this.#stream?.dispatcher.stopWaiting(id));
  }

  #sendClaim(
    { dispatcher }: DispatcherStream,
    { request, stoppedWaitingAtMs }: PendingClaim,
    hints: ClaimHints = {},
  ): void {
    this.#afterLatency(() => {
      dispatcher.claim(request, hints);
      if (stoppedWaitingAtMs !== undefined) dispatcher.stopWaiting(request.id);
    });
  }

  #isStreamBroken(): boolean {
    const { server, startCount } = this.#stream ?? {};
    const isServerGone = server?.process === undefined || server.startCount !== startCount;
    // Like the real gateway, eventually abandon an unresponsive server.
    const abandonsPausedServer = server?.isPaused === true && this.#random.chance(0.1);
    return isServerGone || abandonsPausedServer || this.#random.chance(this.#disconnectRate / 5);
  }

  #connect(): void {
    this.#disconnect();
    const leaders = this.#servers.filter(({ isLeader }) => isLeader);
    const server = leaders[this.#random.below(leaders.length)];
    // Messages that arrive on a closed stream are dropped.
    let isOpen = true;
    const listener: ClaimListener = {
      onClaimed: (id, jobs) => this.#afterLatency(() => isOpen && this.#receiveJobs(id, jobs)),
      ended: () => this.#afterLatency(() => isOpen && this.#disconnect()),
    };
    const dispatcher = server?.endpoint.connectDispatcher(listener);
    if (server === undefined || dispatcher === undefined) return;
    const close = (): void => {
      isOpen = false;
      dispatcher.close();
    };
    this.#stream = { server, startCount: server.startCount, dispatcher: { ...dispatcher, close } };
    for (const pendingClaim of this.#pendingClaims.values())
      this.#sendClaim(this.#stream, pendingClaim);
  }

  #receiveJobs(id: string, jobs: ClaimedJobs): void {
    if (this.#random.chance(this.#disconnectRate)) {
      this.#env.coverage.increment('claim response lost');
      this.#disconnect();
      return;
    }
    const pendingClaim = this.#pendingClaims.get(id);
    this.#pendingClaims.delete(id);
    this.#env.checker.stateChecker.jobs.recordDelivery(jobs.map(({ run }) => run.token));
    pendingClaim?.onJobs(jobs);
  }

  #disconnect(): void {
    this.#stream?.dispatcher.close();
    this.#stream = undefined;
    this.#deferredClaims.length = 0;
  }

  #afterLatency(run: () => void): void {
    this.#env.queue.push(this.#env.now() + this.#env.options.network.delayMs, run);
  }
}
