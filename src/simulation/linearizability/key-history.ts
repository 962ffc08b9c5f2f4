import { assertInvariant } from '../core/failure.ts';
import {
  checkKeys,
  type KeyOperation,
  type KeyValue,
  type RegisterAction,
} from './register-history.ts';

type PendingOperation = {
  readonly key: string;
  readonly calledAt: number;
  readonly operation: RegisterAction;
};

/** Records single-key operations for the linearizability check. */
export class KeyHistory {
  readonly #completedOperations: KeyOperation[] = [];
  readonly #pendingOperations = new Set<PendingOperation>();
  #logicalTime = 0;

  get size(): number {
    return this.#completedOperations.length;
  }

  /** Returns a unique, increasing logical timestamp. */
  now(): number {
    this.#logicalTime += 1;
    return this.#logicalTime;
  }

  /** Records the start of a write and returns a function that records its result. */
  begin(key: string, operation: RegisterAction): (completedAction: RegisterAction) => void {
    const pendingOperation = { key, calledAt: this.now(), operation };
    this.#pendingOperations.add(pendingOperation);
    return completedAction => {
      if (this.#pendingOperations.delete(pendingOperation))
        this.#add({ ...pendingOperation, operation: completedAction });
    };
  }

  /** Records a completed read that began at `calledAt`. */
  read(key: string, calledAt: number, observedValue: KeyValue): void {
    this.#add({ key, calledAt, operation: { type: 'read', saw: observedValue } });
  }

  check(): void {
    const pendingOperations = [...this.#pendingOperations].map(item => ({
      ...item,
      returnedAt: undefined,
    }));
    const verdict = checkKeys([...this.#completedOperations, ...pendingOperations]);
    const detail = 'key' in verdict ? ` (key ${verdict.key}): ${verdict.detail}` : '';
    assertInvariant(
      verdict.type === 'linearizable',
      `single-key linearizability is ${verdict.type}${detail}`,
    );
  }

  #add(operation: PendingOperation): void {
    this.#completedOperations.push({ ...operation, returnedAt: this.now() });
  }
}
