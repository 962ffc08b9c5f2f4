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
  #time = 0;

  get size(): number {
    return this.#completedOperations.length;
  }

  /** Returns a unique, increasing logical timestamp. */
  now(): number {
    this.#time += 1;
    return this.#time;
  }

  /** Records the start of a write and returns a function that records its result. */
  begin(key: string, operation: RegisterAction): (done: RegisterAction) => void {
    const pending = { key, calledAt: this.now(), operation };
    this.#pendingOperations.add(pending);
    return done => {
      if (this.#pendingOperations.delete(pending)) this.#add({ ...pending, operation: done });
    };
  }

  /** Records a completed read that began at `calledAt`. */
  read(key: string, calledAt: number, saw: KeyValue): void {
    this.#add({ key, calledAt, operation: { type: 'read', saw } });
  }

  check(): void {
    const pending = [...this.#pendingOperations].map(item => ({ ...item, returnedAt: undefined }));
    const verdict = checkKeys([...this.#completedOperations, ...pending]);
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
