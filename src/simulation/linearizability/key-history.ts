import { demand } from '../core/failure.ts';
import {
  checkKeys,
  type KeyOperation,
  type KeyValue,
  type RegisterAction,
} from './register-history.ts';

type Open = {
  readonly key: string;
  readonly calledAt: number;
  readonly operation: RegisterAction;
};

/** Records single-key operations for the linearizability check. */
export class KeyHistory {
  readonly #answered: KeyOperation[] = [];
  readonly #open = new Set<Open>();
  #time = 0;

  get size(): number {
    return this.#answered.length;
  }

  /** Returns a unique, increasing logical timestamp. */
  now(): number {
    this.#time += 1;
    return this.#time;
  }

  /** Records the start of a write and returns a function that records its result. */
  begin(key: string, operation: RegisterAction): (done: RegisterAction) => void {
    const open = { key, calledAt: this.now(), operation };
    this.#open.add(open);
    return done => {
      if (this.#open.delete(open)) this.#add({ ...open, operation: done });
    };
  }

  /** Records a completed read that began at `calledAt`. */
  read(key: string, calledAt: number, saw: KeyValue): void {
    this.#add({ key, calledAt, operation: { type: 'read', saw } });
  }

  check(): void {
    const open = [...this.#open].map(item => ({ ...item, returnedAt: undefined }));
    const verdict = checkKeys([...this.#answered, ...open]);
    const about = 'key' in verdict ? ` (key ${verdict.key}): ${verdict.detail}` : '';
    demand(
      verdict.type === 'linearizable',
      `single-key linearizability is ${verdict.type}${about}`,
    );
  }

  #add(operation: Open): void {
    this.#answered.push({ ...operation, returnedAt: this.now() });
  }
}
