import type { Acknowledgement, AckSubscriber } from '../../host/core/pending-requests.ts';
import { encodeCommand, encodeRequest, encodeTransact } from '../../machines/runtime/command.ts';
import { only, type Transaction } from '../../machines/runtime/transaction.ts';
import type { Surroundings } from '../cluster/environment.ts';
import type { SimulatedServer } from '../cluster/server.ts';
import { demand } from '../core/failure.ts';
import { levelIn } from '../core/options.ts';
import { mix, Random } from '../core/random.ts';
import { randomTransaction } from './random-transaction.ts';

const lostOnTheWay = 0.05;
const doubledOnTheWay = 0.1;
/** The maximum number of requests in one log entry. */
const itemsMax = 4;

type Waiting = { readonly request: Uint8Array; sentAtMs: number };

/**
 * A gateway with many commands in flight. Commands are reordered, lost, duplicated, retried with
 * their original sequence numbers and acknowledged in any order. Both first attempts and retries
 * are batched into shared log entries.
 */
export class SimulatedPipeline implements AckSubscriber {
  readonly #place: number;
  readonly #around: Surroundings;
  readonly #servers: readonly SimulatedServer[];
  readonly #random: Random;
  readonly #depth: number;
  #session: number | undefined;
  /** The time of the last request to open a session. */
  #askedAtMs = Number.NEGATIVE_INFINITY;
  #sequence = 0;
  /** Unacknowledged requests, by sequence number. */
  readonly #waiting = new Map<number, Waiting>();
  #server: SimulatedServer | undefined;
  #unsubscribe: (() => void) | undefined;
  #isStopped = false;

  constructor(place: number, servers: readonly SimulatedServer[], around: Surroundings) {
    this.#place = place;
    this.#servers = servers;
    this.#around = around;
    this.#random = new Random(mix(around.options.seed, 14, place));
    this.#depth = around.options.workload.pipelineDepth;
  }

  start(): void {
    const pauseMs = this.#around.options.clients.pauseMs * this.#random.between(0.2, 1);
    this.#after(pauseMs, () => {
      if (this.#isStopped) return;
      this.#goOn();
      this.start();
    });
  }

  stop(): void {
    this.#isStopped = true;
  }

  acknowledged({ sequence, result, position }: Acknowledgement): void {
    if (!this.#waiting.has(sequence) || this.#random.chance(lostOnTheWay)) return;
    // `ackedBelow` never passes an unacknowledged request, so the server must still have its
    // result.
    demand(
      result.type === 'done' || result.type === 'aborted',
      `a pipelined command returned ${result.type}, expected done or aborted`,
    );
    this.#waiting.delete(sequence);
    this.#around.marks.note('pipelined request acknowledged');
    const answers = result.type === 'done' ? result.answers : [];
    for (const answer of answers) {
      if (answer.op !== 'journal.append') continue;
      this.#around.oracle.acknowledged({ ...answer, ...position });
    }
  }

  ended(): void {
    this.#leave();
  }

  #goOn(): void {
    const { network, options, now } = this.#around;
    // Send little during the liveness phase, so that other clients are not starved.
    const calmMs = network.isCalm ? 4 * options.timings.electionTimeoutMs : 0;
    if (this.#session === undefined) {
      if (now() - this.#askedAtMs >= calmMs) this.#openSession();
      return;
    }
    if (this.#unsubscribe === undefined || this.#random.chance(0.02)) this.#follow(this.#session);
    const room = (network.isCalm ? 1 : this.#depth) - this.#waiting.size;
    if (room > 0) this.#send(this.#session, this.#newOnes(Math.min(room, itemsMax)));
    const lateMs = now() - Math.max(options.clients.timeoutMs, calmMs);
    const late = [...this.#waiting].filter(([, { sentAtMs }]) => sentAtMs < lateMs);
    if (late.length > 0)
      this.#sendAgain(
        this.#session,
        late.map(([sequence]) => sequence),
      );
  }

  #newOnes(max: number): number[] {
    return Array.from({ length: 1 + this.#random.below(max) }, () => {
      this.#sequence += 1;
      const request = encodeRequest({ idempotency: undefined, transaction: this.#transaction() });
      this.#waiting.set(this.#sequence, { request, sentAtMs: 0 });
      return this.#sequence;
    });
  }

  #transaction(): Transaction {
    const name = `p${this.#place}-${this.#sequence}`;
    const { oracle, options } = this.#around;
    if (!options.workload.hasStore && this.#random.chance(0.5)) {
      const { ttlMs } = options.workload;
      const known = { holder: 'pipeline', value: name, ttlMs, draft: oracle.chronicle.newest };
      return randomTransaction(this.#random, known, levelIn(options));
    }
    const data = new TextEncoder().encode('[{}]');
    const append = { op: 'journal.append', batchId: name, count: 1, data } as const;
    return only(append);
  }

  #openSession(): void {
    this.#askedAtMs = this.#around.now();
    const nonce = `pipeline ${this.#place}`;
    this.#anyServer().door.openSession(encodeCommand({ type: 'openSession', nonce }), answer => {
      if (answer.type === 'opened') this.#session ??= answer.session;
    });
  }

  /** Subscribes to acknowledgements at a leader, or at a random server if there is no leader. */
  #follow(session: number): void {
    this.#leave();
    this.#server = this.#servers.find(({ isLeader }) => isLeader) ?? this.#anyServer();
    this.#unsubscribe = this.#server.door.subscribe(session, this);
  }

  #leave(): void {
    this.#unsubscribe?.();
    this.#unsubscribe = undefined;
  }

  #sendAgain(session: number, sequences: readonly number[]): void {
    this.#around.marks.note('pipelined requests sent again', sequences.length);
    this.#leave();
    for (let place = 0; place < sequences.length; place += itemsMax) {
      this.#send(session, sequences.slice(place, place + itemsMax));
    }
  }

  /** Sends the given requests as one log entry. */
  #send(session: number, sequences: readonly number[]): void {
    const items = sequences.flatMap(sequence => {
      const waiting = this.#waiting.get(sequence);
      if (waiting === undefined) return [];
      waiting.sentAtMs = this.#around.now();
      return [{ sequence, request: waiting.request }];
    });
    if (items.length > 1) this.#around.marks.note('requests batched in one entry', items.length);
    const ackedBelow = Math.min(...this.#waiting.keys());
    const payload = encodeTransact({ session, ackedBelow }, items);
    if (this.#random.chance(lostOnTheWay)) return;
    this.#deliver(payload);
    if (this.#random.chance(doubledOnTheWay)) this.#deliver(payload);
  }

  /** Delivers a command after a random delay, so that later commands may overtake it. */
  #deliver(payload: Uint8Array): void {
    const server = this.#server;
    const { delayMs, jitterMs } = this.#around.options.network;
    const wayMs = delayMs + this.#random.moment(jitterMs + this.#around.options.clients.pauseMs);
    this.#after(wayMs, () => server?.door.propose(payload));
  }

  #anyServer(): SimulatedServer {
    const [first, ...rest] = this.#servers as [SimulatedServer, ...SimulatedServer[]];
    return this.#random.pick([first, ...rest]);
  }

  #after(delayMs: number, run: () => void): void {
    this.#around.queue.push(this.#around.now() + delayMs, run);
  }
}
