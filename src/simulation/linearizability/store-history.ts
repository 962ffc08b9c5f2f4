import { demand } from '../core/failure.ts';
import { type HistoryVerdict, judge, type Timed } from './checker.ts';
import { StoreKind } from './store-model.ts';
import type { StoreOperation, StoreTransaction, ToldOfTransaction } from './store-operations.ts';

type Open = { readonly calledAt: number; readonly operation: StoreTransaction };

/** What all clients of a cluster were told of its keys and leases; nobody else changes them. */
export class StoreHistory {
  readonly #answered: Timed<StoreOperation>[] = [];
  readonly #open = new Set<Open>();
  /** Leases whose number somebody was told. */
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

  /** That somebody was told of. */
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

  /** It is on its way: from now on it may happen, until it is known that it never will. */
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

  /** Answered or not, in no particular order. */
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
    demand(type === 'linearizable', `the history of keys and leases is ${type}${why}`);
  }
}

/** For people who count. */
function kindOf(operation: StoreOperation): string {
  if (operation.type === 'range') return operation.isPast ? 'past' : 'range';
  if (operation.type !== 'transaction') return operation.type;
  const { steps, when, told } = operation;
  if (told?.type === 'aborted') return 'refused write';
  if (when.length > 0) return 'compareAndSet';
  return steps.length > 1 ? 'write of several' : (steps[0]?.type ?? 'nothing');
}
