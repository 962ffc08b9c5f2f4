import type { NotAdmitted } from '../../host/core/admission.ts';
import type { Acknowledgement } from '../../host/core/pending-requests.ts';
import {
  encodeCommand,
  encodeRequest,
  encodeTransact,
  type Idempotency,
} from '../../machines/runtime/command.ts';
import {
  only,
  type Transaction,
  type TransactionResult,
} from '../../machines/runtime/transaction.ts';
import type { Surroundings } from '../cluster/environment.ts';
import type { ProposalOutcome } from '../cluster/replies.ts';
import type { SimulatedServer } from '../cluster/server.ts';
import { demand, SimulationFailure } from '../core/failure.ts';
import { levelIn } from '../core/options.ts';
import { mix, Random } from '../core/random.ts';
import { anyKey, randomKeyWrite } from './key-write.ts';
import { randomTransaction } from './random-transaction.ts';
import { randomStoreWrite, toldBy } from './store-write.ts';

/** The probability that a response to a client is lost. */
const lossOfAnswers = 0.05;

const quorum = { consistency: 'quorum', maxStalenessMs: 0 } as const;

export type Write = {
  readonly transaction: Transaction;
  readonly idempotency?: Idempotency | undefined;
  /** Receives the write's result and log position. */
  readonly done: (result: TransactionResult, place: Place) => void;
  /** Called if admission control rejects the write. */
  readonly notAdmitted?: () => void;
};
/** Produces a client's next write, or undefined if there is nothing to write yet. */
export type ClientTask = (name: string) => Write | undefined;
type Outstanding = Write & {
  readonly session: number;
  readonly sequence: number;
  readonly payload: Uint8Array;
  tries: number;
};
type Place = Acknowledgement['position'];

/**
 * A client that, like the gateway, retries each write with the same session and sequence number.
 */
export class SimulatedClient {
  /** The number of writes that received a final response. */
  ackedCount = 0;
  readonly #place: number;
  readonly #around: Surroundings;
  readonly #servers: readonly SimulatedServer[];
  readonly #random: Random;
  readonly #later: Random;
  readonly #ofStore: Random;
  readonly #task: ClientTask;
  #session: number | undefined;
  #sequence = 0;
  #target: number;
  #outstanding: Outstanding | undefined;
  /** The current attempt number. Responses to earlier attempts are ignored. */
  #attempt = 0;
  #timeoutMs: number;
  #isStopped = false;

  constructor(
    place: number,
    servers: readonly SimulatedServer[],
    around: Surroundings,
    task?: ClientTask,
  ) {
    this.#place = place;
    this.#task = task ?? (name => this.#anyWrite(name));
    this.#servers = servers;
    this.#around = around;
    const { seed } = around.options;
    this.#random = new Random(mix(seed, 5, place));
    this.#later = new Random(mix(seed, 15, place));
    this.#ofStore = new Random(mix(seed, 42, place));
    this.#target = this.#random.below(servers.length);
    this.#timeoutMs = around.options.clients.timeoutMs;
  }

  /** Whether the client has an unacknowledged write that it will retry. */
  get isWriting(): boolean {
    return this.#outstanding !== undefined;
  }

  start(): void {
    this.#after(this.#around.options.clients.pauseMs * this.#random.next(), () => this.#next());
  }

  /**
   * Raises the request timeout for the liveness phase, since a short timeout can prevent progress.
   */
  calmDown(): void {
    const { electionTimeoutMs } = this.#around.options.timings;
    this.#timeoutMs = Math.max(this.#timeoutMs, 2 * electionTimeoutMs);
  }

  stop(): void {
    this.#isStopped = true;
    this.#attempt += 1;
  }

  #after(delayMs: number, run: () => void): void {
    this.#around.queue.push(this.#around.now() + delayMs, run);
  }

  /** Starts the next request. No write may be outstanding. */
  #next(): void {
    if (this.#session === undefined) this.#openSession();
    else if (this.#random.chance(0.2)) this.#read();
    else {
      this.#outstanding = this.#newWrite(this.#session);
      if (this.#outstanding === undefined) this.#rest();
      else this.#write();
    }
  }

  #newWrite(session: number): Outstanding | undefined {
    const sequence = this.#sequence + 1;
    const write = this.#task(`${this.#place}-${sequence}`);
    if (write === undefined) return undefined;
    this.#sequence = sequence;
    const { transaction, idempotency } = write;
    const request = encodeRequest({ idempotency, transaction });
    const payload = encodeTransact({ session, ackedBelow: sequence }, [{ sequence, request }]);
    return { ...write, session, sequence, payload, tries: 0 };
  }

  #anyWrite(name: string): Write {
    if (this.#around.options.workload.hasStore) {
      return this.#ofStore.chance(0.7) ? this.#newStoreWrite(name) : this.#newPut(name);
    }
    if (this.#later.chance(0.3)) return this.#newMixture(name);
    return this.#random.chance(0.5) ? this.#newPut(name) : this.#newKeyWrite(name);
  }

  #openSession(): void {
    const attempt = this.#begin();
    const nonce = `${this.#place} ${this.#attempt}`;
    this.#server().door.openSession(encodeCommand({ type: 'openSession', nonce }), answer => {
      this.#answered(attempt, () => {
        if (answer.type === 'opened') this.#session = answer.session;
        else this.#refused(answer);
        this.#rest();
      });
    });
  }

  #newPut(batchId: string): Write {
    const count = 1 + this.#random.below(this.#around.options.clients.batchMax);
    const { hasWeakReads } = this.#around.options.workload;
    // Use unique contents so that readers can detect misplaced journal entries.
    const object = (place: number): string => (hasWeakReads ? `"${batchId}.${place}"` : '{}');
    const objects = Array.from({ length: count }, (_, place) => object(place));
    const data = new TextEncoder().encode(`[${objects.join()}]`);
    const append = { op: 'journal.append', batchId, count, data } as const;
    return {
      transaction: only(append),
      idempotency: this.#idempotency('put'),
      done: (result, place) => {
        demand(result.type === 'done', `a journal append returned ${result.type}, expected done`);
        const [answer] = result.answers;
        if (answer?.op !== 'journal.append')
          throw new SimulationFailure('missing journal.append result');
        this.#around.oracle.acknowledged({ ...answer, ...place });
      },
    };
  }

  /** Sometimes picks an idempotency key from a small rotating set, so that clients collide. */
  #idempotency(kind: string): Idempotency | undefined {
    const { workload, timings } = this.#around.options;
    if (!workload.hasIdempotencyKeys || !this.#later.chance(0.4)) return undefined;
    const round = Math.floor(this.#around.now() / (2 * timings.electionTimeoutMs));
    const key = `${round}-${this.#later.below(3)}`;
    const use = this.#later.chance(0.1) ? `another ${kind}` : kind;
    return { key, fingerprint: `${key} for ${use}` };
  }

  /** Creates a random transaction across state machines. `StateChecker` verifies its result. */
  #newMixture(value: string): Write {
    const { oracle, options } = this.#around;
    const { ttlMs } = options.workload;
    const known = { holder: `${this.#place}`, value, ttlMs, draft: oracle.chronicle.newest };
    return {
      transaction: randomTransaction(this.#later, known, levelIn(options)),
      idempotency: this.#idempotency('mixture'),
      done: ({ type }) => this.#around.marks.note(`transaction across machines ${type}`),
    };
  }

  #newKeyWrite(value: string): Write {
    const write = randomKeyWrite(this.#random, value);
    const answered = this.#around.oracle.keys.begin(write.key, write.action);
    const { transaction } = write;
    return { transaction, done: result => answered(write.actionDone(result)) };
  }

  #newStoreWrite(value: string): Write {
    const { oracle, options, marks } = this.#around;
    const { store } = oracle;
    const { leases, newestRevision: seen } = store;
    const { ttlMs } = options.workload;
    const { asked, transaction } = randomStoreWrite(this.#ofStore, { value, ttlMs, leases, seen });
    marks.note('store write');
    if (asked.type === 'transaction') {
      const { done } = store.begin(asked);
      return { transaction, done: result => done(toldBy(result)) };
    }
    const calledAt = store.now();
    return {
      transaction,
      done: result => {
        const [answer] = result.type === 'done' ? result.answers : [];
        if (answer?.op !== 'leases.grant')
          throw new SimulationFailure('missing leases.grant result');
        store.answered(calledAt, { ...asked, lease: answer.lease });
      },
    };
  }

  #write(): void {
    const outstanding = this.#outstanding;
    if (outstanding === undefined) return;
    outstanding.tries += 1;
    if (outstanding.tries === 2) this.#around.marks.note('write retried');
    const attempt = this.#begin();
    this.#server().door.submit(outstanding, outstanding.payload, answer => {
      this.#answered(attempt, () => {
        if (answer.type === 'acknowledged') this.#acknowledged(outstanding, answer.ack);
        else if (answer.type === 'notAdmitted') this.#notAdmitted(outstanding, answer.reason);
        else this.#refused(answer);
      });
    });
  }

  #acknowledged({ done }: Outstanding, { result, position }: Acknowledgement): void {
    switch (result.type) {
      case 'remembered': {
        const { term, index, isReplay } = result;
        if (!isReplay && index < position.index)
          this.#around.marks.note('retried write deduplicated');
        done(result.result, { term, index } as Place);
        this.#done(isReplay ? 'idempotent write replayed' : 'idempotent write recorded');
        break;
      }
      case 'keyReused':
        this.#done('idempotency key conflict');
        break;
      case 'idempotencyFull':
        this.#done('idempotency table full');
        break;
      case 'sessionExpired':
        throw new SimulationFailure('a client session expired unexpectedly');
      default:
        done(result, position);
        this.#done('write done');
    }
  }

  #notAdmitted({ notAdmitted }: Outstanding, reason: NotAdmitted['reason']): void {
    notAdmitted?.();
    const isFull = reason === 'idempotencyFull';
    this.#done(isFull ? 'idempotency table full' : 'command above the feature level');
  }

  #done(what: string): void {
    this.#around.marks.note(what);
    this.#outstanding = undefined;
    this.ackedCount += 1;
    this.#rest();
  }

  #read(): void {
    const { oracle } = this.#around;
    const ackedBefore = oracle.lastAckedSeq;
    const key = anyKey(this.#random);
    const calledAt = oracle.keys.now();
    const attempt = this.#begin();
    const shownBefore = oracle.chronicle.shownBy(this.#server().lifeName);
    this.#server().door.read(quorum, key, found => {
      if (found === undefined) {
        this.#answered(attempt, () => this.#elsewhere());
        return;
      }
      // Check the read when the server responds, since it may become stale in transit.
      oracle.chronicle.judgeRead(found, shownBefore);
      oracle.read(found.lastSeq, ackedBefore);
      oracle.keys.read(key, calledAt, found.value);
      this.#around.marks.note('linearizable read');
      this.#answered(attempt, () => this.#rest());
    });
  }

  #server(): SimulatedServer {
    const server = this.#servers[this.#target];
    if (server === undefined) throw new SimulationFailure('no such server');
    return server;
  }

  /** Starts an attempt and its timeout. Returns the attempt number. */
  #begin(): number {
    this.#attempt += 1;
    const attempt = this.#attempt;
    this.#after(this.#timeoutMs, () => {
      if (attempt === this.#attempt) this.#elsewhere();
    });
    return attempt;
  }

  #answered(attempt: number, run: () => void): void {
    if (this.#random.chance(lossOfAnswers)) return;
    this.#after(this.#around.options.network.delayMs, () => {
      if (attempt === this.#attempt) run();
    });
  }

  #refused(answer: ProposalOutcome): void {
    const leader = answer.type === 'refused' ? answer.leader : undefined;
    const hinted = this.#servers.findIndex(({ id }) => id === leader);
    if (hinted >= 0) this.#target = hinted;
    else this.#target = this.#random.below(this.#servers.length);
    this.#rest();
  }

  #elsewhere(): void {
    this.#target = this.#random.below(this.#servers.length);
    this.#rest();
  }

  #rest(): void {
    this.#attempt += 1;
    const attempt = this.#attempt;
    this.#after(this.#around.options.clients.pauseMs * this.#random.between(0.2, 1.8), () => {
      if (attempt !== this.#attempt || this.#isStopped) return;
      if (this.#outstanding === undefined) this.#next();
      else this.#write();
    });
  }
}
