import { unreachable } from '../../common/assert.ts';
import type { HostContext } from './host-context.ts';
import { notApplied, notLeader, type ReadRejection } from './rejection.ts';

/** The consistency level of a read. `quorum` is Raft's ReadIndex. */
export type Consistency = 'lease' | 'quorum' | 'bounded' | 'local';

/** The consistency guarantee under which a read was served. */
export type ReadGuarantee = {
  readonly consistency: Consistency;
  readonly leaseRemainingMs?: number;
  readonly staleMs?: number;
};

export type ConsistencyOptions = {
  readonly consistency: Consistency;
  readonly maxStalenessMs: number;
};

export type Reply<T> = (
  respond:
    | { readonly value: T; readonly guarantee: ReadGuarantee }
    | { readonly refused: ReadRejection },
) => void;

/**
 * Delays a read until it can be served at the requested consistency: under the leader lease, after
 * a ReadIndex round, or within a staleness bound. The lease and the staleness are checked again
 * after the read has executed.
 */
export class ReadBarrier {
  readonly #context: HostContext;

  constructor(context: HostContext) {
    this.#context = context;
  }

  /** Executes `read` as soon as it is safe, and calls `reply` exactly once. */
  read<T>(options: ConsistencyOptions, read: () => T, reply: Reply<T>): void {
    switch (options.consistency) {
      case 'lease':
        this.#readByLease(read, reply);
        break;
      case 'quorum':
        this.#readByQuorum(read, reply);
        break;
      case 'bounded':
        this.#readBounded(options.maxStalenessMs, read, reply);
        break;
      case 'local':
        this.#context.counters.localReads += 1;
        reply({ value: read(), guarantee: { consistency: 'local' } });
        break;
      default:
        unreachable(options.consistency);
    }
  }

  /** Returns the time left on the leader lease, or 0 if the clock has jumped. */
  leaseRemainingMs(): number {
    const { host } = this.#context;
    return host.checkClock() ? host.view().leaseRemainingMs(host.now()) : 0;
  }

  #readByLease<T>(read: () => T, reply: Reply<T>): void {
    const { host } = this.#context;
    const leaseRead = host.checkClock() ? host.view().beginLeaseRead(host.now()) : undefined;
    if (leaseRead === undefined) {
      this.#readByQuorum(read, reply);
      return;
    }
    this.#whenApplied(leaseRead.index, reply, () => {
      const value = read();
      const isTrusted = host.checkClock();
      const remainingMs = isTrusted ? host.view().leaseReadRemainingMs(leaseRead, host.now()) : 0;
      if (remainingMs <= 0) {
        this.#readByQuorum(read, reply);
        return;
      }
      this.#context.counters.leaseReads += 1;
      reply({ value, guarantee: { consistency: 'lease', leaseRemainingMs: remainingMs } });
    });
  }

  #readByQuorum<T>(read: () => T, reply: Reply<T>): void {
    const { requests, host, counters } = this.#context;
    requests.confirmLeadership(respond => {
      if (respond.type !== 'readable') {
        this.#reject(notLeader(host.view().leader), reply);
        return;
      }
      this.#whenApplied(respond.index, reply, () => {
        counters.quorumReads += 1;
        reply({ value: read(), guarantee: { consistency: 'quorum' } });
      });
    });
  }

  #readBounded<T>(maxStalenessMs: number, read: () => T, reply: Reply<T>): void {
    const { host, counters } = this.#context;
    host.checkClock();
    const { horizon, clockTrustedSince } = host.view();
    const ageMs = (): number =>
      horizon === undefined ? Number.POSITIVE_INFINITY : host.view().staleMs(horizon, host.now());
    const reject = (): void => {
      const age = horizon === undefined ? 'of unknown age' : `${Math.ceil(ageMs())} ms old`;
      const detail = `the local data may be ${age}; the staleness limit is ${maxStalenessMs} ms`;
      this.#reject({ reason: 'tooStale', detail }, reply);
    };
    const remainingMs = maxStalenessMs - ageMs();
    // The comparison is negated because a bound received from a client may be NaN.
    if (horizon === undefined || !(remainingMs >= 0)) {
      reject();
      return;
    }
    const respond = (): void => {
      const value = read();
      host.checkClock();
      // If the machine was suspended while the read waited, the data is older than the clock shows.
      const isTrusted = host.view().clockTrustedSince === clockTrustedSince;
      const staleMs = isTrusted ? ageMs() : Number.POSITIVE_INFINITY;
      if (staleMs > maxStalenessMs) {
        reject();
        return;
      }
      counters.boundedReads += 1;
      reply({ value, guarantee: { consistency: 'bounded', staleMs } });
    };
    this.#whenApplied(horizon.upTo.index, reply, respond, remainingMs);
  }

  #reject<T>(refused: ReadRejection, reply: Reply<T>): void {
    this.#context.counters.refusedReads += 1;
    reply({ refused });
  }

  /**
   * Calls `run` once the entry at `index` is applied, or rejects the read on timeout. A
   * bounded-staleness read uses `boundMs` as the timeout.
   */
  #whenApplied<T>(index: number, reply: Reply<T>, run: () => void, boundMs?: number): void {
    const { requests, applyLoop } = this.#context;
    const reason = boundMs === undefined ? 'overloaded' : 'tooStale';
    const end = (isApplied: boolean): void => {
      if (isApplied) run();
      else this.#reject(notApplied(index, reason), reply);
    };
    requests.whenApplied(index, applyLoop.state.appliedIndex, end, boundMs);
  }
}
