import { AsyncLocalStorage } from 'node:async_hooks';
import { type LockOwner, type OwnedLock, registerLockOwners } from '../../lock-owner.ts';

const current = new AsyncLocalStorage<{ readonly scope: HandlerScope; readonly step?: string }>();

// A step's function always runs to its end, so it releases its own locks.
registerLockOwners(() => {
  const { scope, step } = current.getStore() ?? {};
  return step === undefined ? scope : undefined;
});

/**
 * Whether a handler can reach its second argument. Others are never replayed, so they need neither a
 * scope nor a record of the order in which their calls settle.
 */
export const canUseSteps = (handler: (...args: never[]) => unknown): boolean =>
  handler.length > 1 || /^[^)>]*(?:\.\.\.|,)|\barguments\b|\[native code\]/.test(String(handler));

/** The asynchronous context of one run of a handler, and the locks that it holds outside its steps. */
export class HandlerScope implements LockOwner {
  /** The number of locks that the handler is acquiring or releasing. */
  requestCount = 0;
  readonly #locks = new Map<OwnedLock, string>();
  #isAbandoned = false;

  /** The name of this run's step from whose function the caller was called. */
  get enclosingStep(): string | undefined {
    const { scope, step } = current.getStore() ?? {};
    return scope === this ? step : undefined;
  }

  /** Describes a lock, leadership or lease that the handler holds. */
  get heldLock(): string | undefined {
    return this.#locks.values().next().value;
  }

  runHandler<Result>(run: () => Result): Result {
    return current.run({ scope: this }, run);
  }

  runStep<Result>(step: string, run: () => Result): Result {
    return current.run({ scope: this, step }, run);
  }

  async adopt<Lock extends { readonly keeper: OwnedLock }>(
    name: string,
    acquisition: Promise<Lock>,
    description = `the lock ${JSON.stringify(name)}`,
  ): Promise<Lock> {
    // A timer or a connection that the handler has created keeps its context after the run.
    if (this.#isAbandoned) return await acquisition;
    const lock = await this.track(acquisition);
    const { keeper } = lock;
    if (this.#isAbandoned) {
      keeper.discard();
      return await new Promise(() => undefined);
    }
    this.#locks.set(keeper, description);
    keeper.signal.addEventListener('abort', () => this.#locks.delete(keeper));
    return lock;
  }

  track<Value>(request: Promise<Value>): Promise<Value> {
    this.requestCount += 1;
    return request.finally(() => {
      this.requestCount -= 1;
    });
  }

  /** Releases the locks of a run whose `finally` blocks will never run. */
  abandon(): void {
    this.#isAbandoned = true;
    for (const lock of this.#locks.keys()) lock.discard();
  }
}
