import { guardMethods } from '../../../common/errors/surplus-arguments.ts';
import { AbortScope } from '../../../common/platform/abort.ts';
import { system } from '../../../common/platform/system.ts';
import { isError } from '../../is-error.ts';
import { getLockOwner } from '../../lock-owner.ts';
import {
  type CallOptions,
  checkCallOptions,
  selectCallOptions,
} from '../arguments/call-options.ts';
import { callback, object, optional, pathName } from '../arguments/checks.ts';
import type { ClientSession } from '../transport/transport.ts';
import { type AcquireOptions, acquireFields, acquireLock } from './acquire-lock.ts';
import { defaultTtlMs } from './lease-keeper.ts';
import { checkHolder, type LockHolder, readHolder } from './lock-holders.ts';
import type { SharedRenewals } from './shared-renewals.ts';

export type LockOptions = AcquireOptions & {
  /** Tells others who holds the lock. It need not be unique. Defaults to `hostname/pid`. */
  readonly holder?: string | undefined;
};

/** A lock that the client renews. Pass it as `fence` to reject writes once it is lost. */
export type HeldLock = {
  readonly name: string;
  /** The fencing token. Each later holder gets a higher one. */
  readonly token: number;
  /**
   * Aborts when the lock is lost. If renewals fail, it aborts before the lock can expire, unless
   * this process is paused or its event loop is blocked.
   */
  readonly signal: AbortSignal;
};

export type AcquiredLock = HeldLock & {
  /** Releases the lock, if it is still held. */
  release(options?: CallOptions): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
};

const checkOptions = object<LockOptions>(
  { holder: optional(checkHolder), ...acquireFields },
  { wait: 'use "waitMs"; 0 tries once' },
);

function acquire(
  session: ClientSession,
  call: string,
  name: string,
  options: LockOptions,
  renewals?: SharedRenewals,
) {
  pathName(name, `${call}: name`);
  checkOptions(options, `${call}: options`);
  const { holder = system.getProcessName() } = options;
  return getLockOwner().adopt(name, acquireLock(session, { ...options, name, holder, renewals }));
}

/** Implements `client.lock`. */
export async function runWithLock<Result>(
  session: ClientSession,
  name: string,
  run: (lock: HeldLock) => Result,
  options: LockOptions,
  renewals?: SharedRenewals,
): Promise<Awaited<Result>> {
  callback(run, 'lock: run');
  const { token, keeper } = await acquire(session, 'lock', name, options, renewals);
  const scope = new AbortScope(keeper.signal, options.signal);
  try {
    const result = await run({ name, token, signal: scope.signal });
    // The function may have overlapped with another holder, so its result must not pass for success.
    keeper.checkExpiry();
    keeper.signal.throwIfAborted();
    return result;
  } catch (error) {
    // Node.js APIs wrap the reason of a signal in an AbortError.
    const isAbort = scope.signal.aborted && isError(error) && error.name === 'AbortError';
    throw isAbort ? scope.signal.reason : error;
  } finally {
    if (keeper.signal.aborted) keeper.discard();
    else {
      // A lock that cannot be released expires, which is no reason to fail the finished work.
      const { ttlMs = defaultTtlMs, timeoutMs = session.timeoutMs } = options;
      const revocation = keeper.revoke({ timeoutMs: Math.min(ttlMs, timeoutMs) });
      await getLockOwner()
        .track(revocation)
        .catch(() => undefined);
    }
    scope.detach();
  }
}

/** Locks whose lifetime is not that of one function. Otherwise, prefer `client.lock`. */
export class Locks {
  readonly #session: ClientSession;

  constructor(session: ClientSession) {
    this.#session = session;
  }

  /** Waits for a lock, and renews it until it is released or lost, or the client closes. */
  async acquire(name: string, options: LockOptions = {}): Promise<AcquiredLock> {
    const { token, keeper } = await acquire(this.#session, 'locks.acquire', name, options);
    return {
      name,
      token,
      signal: keeper.signal,
      [Symbol.asyncDispose]: () => getLockOwner().track(keeper.revoke({})),
      async release(...args) {
        await getLockOwner().track(keeper.revoke(selectCallOptions(args, 'lock.release: options')));
      },
    };
  }

  /** Returns the holder of a lock, or undefined if it is free. */
  async get(name: string, options: CallOptions = {}): Promise<LockHolder | undefined> {
    pathName(name, 'locks.get: name');
    checkCallOptions(options, 'locks.get: options');
    return await readHolder(this.#session, name, options);
  }
}
guardMethods(Locks.prototype, 'locks', { acquire: 2, get: 2 });
