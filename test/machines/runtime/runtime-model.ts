import type { CommandItem } from '../../../src/machines/runtime/command.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';

/*
 * A reference model of the runtime: sessions, idempotency keys and transactions in plain maps,
 * copied for every transaction. It supports only a few operations; the machines have their own
 * models.
 */

type IdempotencyRecord = {
  readonly fingerprint: string;
  readonly answer: object;
  /** Size of the encoded result. */
  readonly bytes: number;
  readonly at: object;
  readonly ms: number;
};
type Store = {
  counters: Map<string, string>;
  revision: number;
  lastSeq: number;
  batches: Map<string, object>;
  token: number;
  leases: Set<number>;
};
export type ModelEntry = { readonly index: number; readonly term: number; readonly wallMs: number };
export type ModelLimits = {
  /** Size of one idempotency record, excluding its result. */
  readonly bytesPerUse: number;
  readonly maxBytes: number;
  readonly retentionMinMs: number;
  readonly lifetimeMs: number;
};
type Outcome = { readonly result: object; readonly hadEffect: boolean };

class Aborted extends Error {}

export class RuntimeModel {
  nowMs = 0;
  store: Store = {
    counters: new Map(),
    revision: 0,
    lastSeq: 0,
    batches: new Map(),
    token: 0,
    leases: new Set(),
  };
  readonly #limits: ModelLimits;
  #last: ModelEntry | undefined;
  readonly #records = new Map<string, IdempotencyRecord>();
  #forgottenAtMs: number | undefined;
  readonly #sessions = new Map<number, { answers: Map<number, object>; floor: number }>();

  constructor(limits: ModelLimits) {
    this.#limits = limits;
  }

  advanceTime(entry: ModelEntry): void {
    if (this.#last?.term === entry.term) this.nowMs += entry.wallMs - this.#last.wallMs;
    this.#last = entry;
  }

  open(id: number): void {
    this.#sessions.set(id, { answers: new Map(), floor: 0 });
  }

  /** Models a restore from backup. */
  restore(floor: number): void {
    this.#sessions.clear();
    this.store.token = Math.max(this.store.token, floor);
    this.store.revision = floor;
  }

  transact(
    entry: ModelEntry,
    id: number,
    items: readonly CommandItem[],
    ackedBelow: number,
    bytesOf: (index: number) => number,
  ): readonly Outcome[] {
    const outcomes = items.map((item, index) =>
      this.#applyInSession(entry, id, item, bytesOf(index)),
    );
    const session = this.#sessions.get(id);
    if (session === undefined) return outcomes;
    session.floor = Math.max(session.floor, ackedBelow);
    return outcomes;
  }

  #applyInSession(entry: ModelEntry, id: number, item: CommandItem, bytes: number): Outcome {
    const session = this.#sessions.get(id);
    if (session === undefined || item.sequence < session.floor) {
      return { result: { type: 'sessionExpired' }, hadEffect: false };
    }
    const cachedResult = session.answers.get(item.sequence);
    if (cachedResult !== undefined) return { result: cachedResult, hadEffect: false };
    const outcome = this.#applyIdempotently(entry, item, bytes);
    session.answers.set(item.sequence, outcome.result);
    return outcome;
  }

  #applyIdempotently(
    entry: ModelEntry,
    { idempotency, transaction }: CommandItem,
    bytes: number,
  ): Outcome {
    if (idempotency === undefined) return this.#execute(entry, transaction.success);
    const { key, fingerprint } = idempotency;
    const { bytesPerUse, maxBytes, retentionMinMs, lifetimeMs } = this.#limits;
    const getAgeMs = ({ ms }: IdempotencyRecord): number => this.nowMs - ms;
    for (const [old, record] of this.#records)
      if (getAgeMs(record) >= lifetimeMs) this.#records.delete(old);
    const record = this.#records.get(key);
    if (record !== undefined) {
      if (record.fingerprint !== fingerprint) return reject('keyReused');
      return { result: this.#toResult(record, true), hadEffect: false };
    }
    for (const [old, { ms }] of this.#records) {
      const sizes = [...this.#records.values()].map(item => bytesPerUse + item.bytes);
      if (sizes.reduce((sum, size) => sum + size, bytesPerUse) <= maxBytes) break;
      if (this.nowMs - ms < retentionMinMs) return reject('idempotencyFull');
      this.#records.delete(old);
      this.#forgottenAtMs = ms;
    }
    const { result, hadEffect } = this.#execute(entry, transaction.success);
    if (!hadEffect) return { result, hadEffect };
    const at = { term: entry.term, index: entry.index };
    const newRecord = { fingerprint, answer: result, bytes, at, ms: this.nowMs };
    this.#records.set(key, newRecord);
    return { result: this.#toResult(newRecord, false), hadEffect };
  }

  #toResult({ answer, at }: IdempotencyRecord, isReplay: boolean): object {
    const { lifetimeMs } = this.#limits;
    const agoMs = this.nowMs - (this.#forgottenAtMs ?? Number.NEGATIVE_INFINITY);
    const windowMs = Math.min(lifetimeMs, agoMs);
    return { type: 'remembered', result: answer, ...at, isReplay, windowMs };
  }

  #execute(entry: ModelEntry, operations: readonly Operation[]): Outcome {
    const storeBefore = structuredClone(this.store);
    const revision = this.store.revision + 1;
    const answers: object[] = [];
    try {
      for (const item of operations)
        answers.push({ op: item.op, ...this.#applyOperation(entry, item) });
    } catch (error) {
      if (!(error instanceof Aborted)) throw error;
      this.store = storeBefore;
      const result = { type: 'aborted', place: answers.length, reason: error.message };
      return { result, hadEffect: false };
    }
    if (operations.some(({ op }) => op === 'keys.add')) this.store.revision = revision;
    return { result: { type: 'done', succeeded: true, answers }, hadEffect: true };
  }

  /** Applies an operation and returns the result fields that the check compares. */
  #applyOperation({ term, index }: ModelEntry, operation: Operation): object {
    const { store } = this;
    switch (operation.op) {
      case 'keys.add': {
        const name = operation.key as string;
        const value = store.counters.get(name) ?? '0';
        if (!/^-?\d+$/.test(value)) throw new Aborted('notANumber');
        const sum = String(Number(value) + operation.by);
        store.counters.set(name, sum);
        return { value: sum, revision: store.revision + 1 };
      }
      case 'journal.append': {
        const { batchId, count } = operation;
        const first = store.lastSeq + 1;
        store.lastSeq += count;
        const last = store.lastSeq;
        store.batches.set(batchId, { first, last, term, index });
        return { batchId, first, last };
      }
      case 'leases.grant':
        store.token += 1;
        store.leases.add(store.token);
        return { lease: store.token, ttlMs: operation.ttlMs };
      case 'keys.release':
        throw new Aborted('staleToken');
      default:
        throw new Error(`the runtime model does not support ${operation.op}`);
    }
  }
}

const reject = (type: string): Outcome => ({ result: { type }, hadEffect: false });
