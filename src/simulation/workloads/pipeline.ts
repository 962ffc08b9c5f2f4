import { featureLevels } from '../../common/feature-levels.ts';
import type { Acknowledgement, AckSubscriber } from '../../host/core/pending-requests.ts';
import { encodeCommand, encodeRequest, encodeTransact } from '../../machines/runtime/command.ts';
import { singleOperation, type Transaction } from '../../machines/runtime/transaction.ts';
import type { Environment } from '../cluster/environment.ts';
import type { SimulatedServer } from '../cluster/server.ts';
import { assertInvariant } from '../core/failure.ts';
import { getWorkloadLevel } from '../core/options.ts';
import { mixSeed, Random } from '../core/random.ts';
import { randomTransaction } from './random-transaction.ts';

const lossRate = 0.05;
const duplicationRate = 0.1;
/** The maximum number of requests in one log entry. */
const requestsPerEntryMax = 4;

type PendingRequest = { readonly request: Uint8Array; sentAtMs: number };

/**
 * A gateway with many commands in flight. Commands are reordered, lost, duplicated, retried with
 * their original sequence numbers and acknowledged in any order. Both first attempts and retries
 * are batched into shared log entries.
 */
export class SimulatedPipeline implements AckSubscriber {
  readonly #index: number;
  readonly #env: Environment;
  readonly #servers: readonly SimulatedServer[];
  readonly #random: Random;
  readonly #inFlightMax: number;
  #session: number | undefined;
  /** The time of the last request to open a session. */
  #sessionRequestedAtMs = Number.NEGATIVE_INFINITY;
  #sequence = 0;
  /** Unacknowledged requests, by sequence number. */
  readonly #pendingRequests = new Map<number, PendingRequest>();
  #server: SimulatedServer | undefined;
  #unsubscribe: (() => void) | undefined;
  #isStopped = false;

  constructor(index: number, servers: readonly SimulatedServer[], env: Environment) {
    this.#index = index;
    this.#servers = servers;
    this.#env = env;
    this.#random = new Random(mixSeed(env.options.seed, 14, index));
    this.#inFlightMax = env.options.workload.pipelineDepth;
  }

  start(): void {
    const pauseMs = this.#env.options.clients.pauseMs * this.#random.between(0.2, 1);
    this.#schedule(pauseMs, () => {
      if (this.#isStopped) return;
      this.#tick();
      this.start();
    });
  }

  stop(): void {
    this.#isStopped = true;
  }

  acknowledged({ sequence, result, position }: Acknowledgement): void {
    if (!this.#pendingRequests.has(sequence) || this.#random.chance(lossRate)) return;
    // The server discards a result only after the client has confirmed receiving it, so the result
    // of this request must still be available.
    assertInvariant(
      result.type === 'done' || result.type === 'aborted',
      `a pipelined command returned ${result.type}, expected done or aborted`,
    );
    this.#pendingRequests.delete(sequence);
    this.#env.coverage.increment('pipelined request acknowledged');
    if (result.type === 'aborted' && result.reason.startsWith('batchMissing'))
      this.#env.coverage.increment('append group out of order');
    const answers = result.type === 'done' ? result.answers : [];
    for (const answer of answers) {
      if (answer.op !== 'journal.append') continue;
      this.#env.checker.checkAck({ ...answer, ...position });
    }
  }

  ended(): void {
    this.#disconnect();
  }

  #tick(): void {
    const { network, options, now } = this.#env;
    // Send little during the liveness phase, so that other clients are not starved.
    const minIntervalMs = network.isStable ? 4 * options.timings.electionTimeoutMs : 0;
    if (this.#session === undefined) {
      if (now() - this.#sessionRequestedAtMs >= minIntervalMs) this.#openSession();
      return;
    }
    if (this.#unsubscribe === undefined || this.#random.chance(0.02))
      this.#subscribe(this.#session);
    const capacity = (network.isStable ? 1 : this.#inFlightMax) - this.#pendingRequests.size;
    if (capacity > 0)
      this.#send(this.#session, this.#createRequests(Math.min(capacity, requestsPerEntryMax)));
    const cutoffMs = now() - Math.max(options.clients.timeoutMs, minIntervalMs);
    const timedOutRequests = [...this.#pendingRequests].filter(
      ([, { sentAtMs }]) => sentAtMs < cutoffMs,
    );
    if (timedOutRequests.length > 0)
      this.#resend(
        this.#session,
        timedOutRequests.map(([sequence]) => sequence),
      );
  }

  #createRequests(max: number): number[] {
    return Array.from({ length: 1 + this.#random.below(max) }, () => {
      this.#sequence += 1;
      const request = encodeRequest({
        idempotency: undefined,
        transaction: this.#createTransaction(),
      });
      this.#pendingRequests.set(this.#sequence, { request, sentAtMs: 0 });
      return this.#sequence;
    });
  }

  #createTransaction(): Transaction {
    const name = `p${this.#index}-${this.#sequence}`;
    const { checker, options } = this.#env;
    if (!options.workload.hasStore && this.#random.chance(0.5)) {
      const { ttlMs } = options.workload;
      const context = {
        holder: 'pipeline',
        value: name,
        ttlMs,
        draft: checker.stateChecker.latest,
      };
      return randomTransaction(this.#random, context, getWorkloadLevel(options));
    }
    const data = new TextEncoder().encode('[{}]');
    const append = { op: 'journal.append', batchId: name, count: 1, data } as const;
    if (getWorkloadLevel(options) < featureLevels.appendGroups || this.#sequence % 2 === 1)
      return singleOperation(append);
    // The previous request may be lost or overtaken, or may not be an append.
    const end = {
      op: 'journal.endGroup',
      follows: `p${this.#index}-${this.#sequence - 1}`,
    } as const;
    return { compare: [], success: [append, { ...append, batchId: `${name}+` }, end], failure: [] };
  }

  #openSession(): void {
    this.#sessionRequestedAtMs = this.#env.now();
    const nonce = `pipeline ${this.#index}`;
    this.#pickServer().endpoint.openSession(
      encodeCommand({ type: 'openSession', nonce }),
      answer => {
        if (answer.type === 'opened') this.#session ??= answer.session;
      },
    );
  }

  /** Subscribes to acknowledgements at a leader, or at a random server if there is no leader. */
  #subscribe(session: number): void {
    this.#disconnect();
    this.#server = this.#servers.find(({ isLeader }) => isLeader) ?? this.#pickServer();
    this.#unsubscribe = this.#server.endpoint.subscribe(session, this);
  }

  #disconnect(): void {
    this.#unsubscribe?.();
    this.#unsubscribe = undefined;
  }

  #resend(session: number, sequences: readonly number[]): void {
    this.#env.coverage.increment('pipelined requests sent again', sequences.length);
    this.#disconnect();
    for (let index = 0; index < sequences.length; index += requestsPerEntryMax) {
      this.#send(session, sequences.slice(index, index + requestsPerEntryMax));
    }
  }

  /** Sends the given requests as one log entry. */
  #send(session: number, sequences: readonly number[]): void {
    const items = sequences.flatMap(sequence => {
      const pendingRequest = this.#pendingRequests.get(sequence);
      if (pendingRequest === undefined) return [];
      pendingRequest.sentAtMs = this.#env.now();
      return [{ sequence, request: pendingRequest.request }];
    });
    if (items.length > 1)
      this.#env.coverage.increment('requests batched in one entry', items.length);
    const ackedBelow = Math.min(...this.#pendingRequests.keys());
    const payload = encodeTransact({ session, ackedBelow }, items);
    if (this.#random.chance(lossRate)) return;
    this.#deliver(payload);
    if (this.#random.chance(duplicationRate)) this.#deliver(payload);
  }

  /** Delivers a command after a random delay, so that later commands may overtake it. */
  #deliver(payload: Uint8Array): void {
    const server = this.#server;
    const { delayMs, jitterMs } = this.#env.options.network;
    const latencyMs = delayMs + this.#random.delay(jitterMs + this.#env.options.clients.pauseMs);
    this.#schedule(latencyMs, () => server?.endpoint.propose(payload));
  }

  #pickServer(): SimulatedServer {
    const [first, ...rest] = this.#servers as [SimulatedServer, ...SimulatedServer[]];
    return this.#random.pick([first, ...rest]);
  }

  #schedule(delayMs: number, run: () => void): void {
    this.#env.queue.push(this.#env.now() + delayMs, run);
  }
}
