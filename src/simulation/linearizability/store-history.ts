import { type EtcdLeaseId, toEtcdLeaseId } from '../../machines/leases/aliases.ts';
import { assertInvariant } from '../core/failure.ts';
import { checkLinearizability, type HistoryVerdict, type Timed } from './checker.ts';
import { StoreSpecification } from './store-model.ts';
import type { ObservedResult, StoreOperation, StoreTransaction } from './store-operations.ts';

type PendingOperation = { readonly calledAt: number; readonly operation: StoreTransaction };

/** Records key and lease operations for the linearizability check. It must include all writers. */
export class StoreHistory {
  readonly #completedOperations: Timed<StoreOperation>[] = [];
  readonly #pendingOperations = new Set<PendingOperation>();
  /** The IDs of the leases whose grant was acknowledged. */
  readonly #grantedLeases: number[] = [];
  /** The IDs that the etcd API returned for granted leases. */
  readonly etcdIds = new Map<number, EtcdLeaseId>();
  #chosenIdCount = 0;
  #newestRevision = 0;
  readonly #now: () => number;
  readonly #clockDrift: number;

  constructor(now: () => number, clockDrift: number) {
    this.#now = now;
    this.#clockDrift = clockDrift;
  }

  get size(): number {
    return this.#completedOperations.length;
  }

  get leases(): readonly number[] {
    return this.#grantedLeases;
  }

  /** The highest revision that a range read has returned. */
  get newestRevision(): number {
    return this.#newestRevision;
  }

  now(): number {
    return this.#now();
  }

  /** Returns a lease ID that no client has chosen before. */
  chooseLeaseId(): EtcdLeaseId {
    this.#chosenIdCount += 1;
    return toEtcdLeaseId(-this.#chosenIdCount);
  }

  getEtcdId(lease: number): EtcdLeaseId {
    return this.etcdIds.get(lease) ?? toEtcdLeaseId(lease);
  }

  toString(): string {
    const counts = new Map<string, number>();
    for (const { operation } of this.#completedOperations) {
      const kind = classify(operation);
      counts.set(kind, (counts.get(kind) ?? 0) + 1);
    }
    const countLabels = [...counts]
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(entry => entry.join(' '));
    return `${this.size} operations (${countLabels.join(', ')}), ${this.#pendingOperations.size} of unknown outcome`;
  }

  /**
   * Records the start of a transaction. Its outcome is unknown until `done` or `rejected` is
   * called.
   */
  begin(request: Omit<StoreTransaction, 'result'>): {
    readonly done: (result: ObservedResult) => void;
    readonly rejected: () => void;
  } {
    const pendingOperation: PendingOperation = {
      calledAt: this.#now(),
      operation: { ...request, result: undefined },
    };
    this.#pendingOperations.add(pendingOperation);
    return {
      done: result => {
        if (!this.#pendingOperations.delete(pendingOperation)) return;
        this.record(pendingOperation.calledAt, { ...pendingOperation.operation, result });
      },
      rejected: () => void this.#pendingOperations.delete(pendingOperation),
    };
  }

  record(calledAt: number, operation: StoreOperation): void {
    if (operation.type === 'grant') this.#grantedLeases.push(operation.lease);
    const { revision = 0 } = operation.type === 'range' ? operation : {};
    this.#newestRevision = Math.max(this.#newestRevision, revision);
    this.#completedOperations.push({ calledAt, returnedAt: this.#now(), operation });
  }

  /** Returns all completed and pending operations, in no particular order. */
  operations(): readonly Timed<StoreOperation>[] {
    const pendingOperations = [...this.#pendingOperations].map(entry => ({
      ...entry,
      returnedAt: undefined,
    }));
    return [...this.#completedOperations, ...pendingOperations];
  }

  getVerdict(stepsMax?: number): HistoryVerdict {
    const history = this.operations();
    return checkLinearizability(
      new StoreSpecification(history, this.#clockDrift),
      history,
      stepsMax,
    );
  }

  check(): void {
    const verdict = this.getVerdict();
    const { type } = verdict;
    const detail = 'detail' in verdict ? `: ${verdict.detail}` : '';
    assertInvariant(
      type === 'linearizable',
      `linearizability of keys and leases is ${type}${detail}`,
    );
  }
}

/** Classifies an operation for the summary line. */
function classify(operation: StoreOperation): string {
  if (operation.type === 'range') return operation.isHistorical ? 'past' : 'range';
  if (operation.type !== 'transaction') return operation.type;
  const { steps, conditions, result } = operation;
  if (result?.type === 'aborted') return 'aborted write';
  if (conditions.length > 0) return 'compareAndSet';
  return steps.length > 1 ? 'multi-key write' : (steps[0]?.type ?? 'nothing');
}
