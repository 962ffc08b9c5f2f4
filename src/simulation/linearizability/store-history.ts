import { demand } from '../core/failure.ts';
import { type HistoryVerdict, judge, type Timed } from './checker.ts';
import { StoreKind } from './store-model.ts';
import type { StoreOperation, StoreTransaction, ToldOfTransaction } from './store-operations.ts';

type Open = { readonly calledAt: number; readonly operation: StoreTransaction };

/** Records key and lease operations for the linearizability check. It must include all writers. */
export class StoreHistory {
  readonly #answered: Timed<StoreOperation>[] = [];
  readonly #open = new Set<Open>();
  /** The IDs of the leases whose grant was acknowledged. */
  readonly #leases: number[] = [];
  #newestRevision = 0;
  readonly #now: () => number;
  readonly #clockDrift: number;

  constructor(now: () => number, clockDrift: number) {
    this.#now = now;
    this.#clockDrift = clockDrift;
  }

  get size(): number {
    return this.#answered.length;
  }

  get leases(): readonly number[] {
    return this.#leases;
  }

  /** The highest revision that a range read has returned. */
  get newestRevision(): number {
    return this.#newestRevision;
  }

  now(): number {
    return this.#now();
  }

  toString(): string {
    const counts = new Map<string, number>();
    for (const { operation } of this.#answered) {
      const kind = kindOf(operation);
      counts.set(kind, (counts.get(kind) ?? 0) + 1);
    }
    const words = [...counts].sort(([a], [b]) => (a < b ? -1 : 1)).map(one => one.join(' '));
    return `${this.size} operations (${words.join(', ')}), ${this.#open.size} of unknown outcome`;
  }

  /**
   * Records the start of a transaction. Its outcome is unknown until `done` or `rejected` is
   * called.
   */
  begin(asked: Omit<StoreTransaction, 'told'>): {
    readonly done: (told: ToldOfTransaction) => void;
    readonly rejected: () => void;
  } {
    const open: Open = { calledAt: this.#now(), operation: { ...asked, told: undefined } };
    this.#open.add(open);
    return {
      done: told => {
        if (!this.#open.delete(open)) return;
        this.answered(open.calledAt, { ...open.operation, told });
      },
      rejected: () => void this.#open.delete(open),
    };
  }

  answered(calledAt: number, operation: StoreOperation): void {
    if (operation.type === 'grant') this.#leases.push(operation.lease);
    const { revision = 0 } = operation.type === 'range' ? operation : {};
    this.#newestRevision = Math.max(this.#newestRevision, revision);
    this.#answered.push({ calledAt, returnedAt: this.#now(), operation });
  }

  /** Returns all completed and pending operations, in no particular order. */
  operations(): readonly Timed<StoreOperation>[] {
    const open = [...this.#open].map(one => ({ ...one, returnedAt: undefined }));
    return [...this.#answered, ...open];
  }

  judge(stepsMax?: number): HistoryVerdict {
    const history = this.operations();
    return judge(new StoreKind(history, this.#clockDrift), history, stepsMax);
  }

  check(): void {
    const judgement = this.judge();
    const { type } = judgement;
    const why = 'detail' in judgement ? `: ${judgement.detail}` : '';
    demand(type === 'linearizable', `linearizability of keys and leases is ${type}${why}`);
  }
}

/** Classifies an operation for the summary line. */
function kindOf(operation: StoreOperation): string {
  if (operation.type === 'range') return operation.isPast ? 'past' : 'range';
  if (operation.type !== 'transaction') return operation.type;
  const { steps, when, told } = operation;
  if (told?.type === 'aborted') return 'aborted write';
  if (when.length > 0) return 'compareAndSet';
  return steps.length > 1 ? 'multi-key write' : (steps[0]?.type ?? 'nothing');
}
