import { sleep } from '../../common/platform/abort.ts';
import { assertInvariant } from '../core/failure.ts';
import {
  checkKeys,
  type KeyOperation,
  type RegisterAction,
} from '../linearizability/register-history.ts';
import { type Application, getOutcome } from './application.ts';

/** Each key gets only so many calls, because every unknown outcome doubles the checker's search. */
const callsPerKey = 24;

/** Reads, writes and increments keys with concurrent calls of the SDK, and checks their history. */
export class RegisterWorkload {
  readonly #history: KeyOperation[] = [];
  /** Orders the events of one instant too. */
  #eventCount = 0;
  #callCount = 0;

  /** Resolves when the application has stopped and all its calls have ended. */
  async run(application: Application): Promise<void> {
    const { env, random, stopping } = application;
    while (!stopping.aborted) {
      const count = random.pick([1, 2, 4] as const);
      await Promise.all(Array.from({ length: count }, () => this.#call(application)));
      await sleep((random.next() * env.options.timings.electionTimeoutMs) / 2, stopping);
    }
  }

  check(): void {
    const verdict = checkKeys(this.#history);
    if (verdict.type === 'linearizable') return;
    assertInvariant(
      false,
      `the SDK's history of ${verdict.key} is ${verdict.type}: ${verdict.detail}`,
    );
  }

  async #call({ client: { kv }, env, random }: Application): Promise<void> {
    this.#callCount += 1;
    const key = `~sdk/${Math.floor(this.#callCount / callsPerKey)}`;
    const value = String(1000 * this.#callCount);
    const type = random.pick(['read', 'read', 'add', 'add', 'write'] as const);
    const toAction = (saw?: string): RegisterAction =>
      type === 'write' ? { type, value } : type === 'add' ? { type, by: 1, saw } : { type, saw };
    const calls = {
      read: () =>
        kv
          .text()
          .get(key)
          .then(item => item?.value),
      add: () => kv.increment(key).then(String),
      write: () => kv.put(key, value).then(() => undefined),
    };
    const calledAt = this.#eventCount++;
    try {
      const operation = toAction(await calls[type]());
      this.#history.push({ key, calledAt, returnedAt: this.#eventCount++, operation });
      env.coverage.increment('key call of the SDK returned');
    } catch (error) {
      if (getOutcome(error) === 'rejected') return;
      this.#history.push({ key, calledAt, returnedAt: undefined, operation: toAction() });
    }
  }
}
