import { RequestProblem } from '../../../api/core/problem.ts';
import { AbortScope } from '../../../common/platform/abort.ts';
import { system } from '../../../common/platform/system.ts';
import { timerMaxMs } from '../../../common/types.ts';
import type { StreamCall } from '../../session/subscription.ts';
import { callFields } from '../arguments/call-options.ts';
import { exactOptional, type FieldChecks, milliseconds } from '../arguments/checks.ts';
import type { ClientSession } from '../transport/transport.ts';
import { checkTtl, defaultTtlMs, type LeaseKeeper, requestLease } from './lease-keeper.ts';
import { createHolderId, followHolders } from './lock-holders.ts';
import type { SharedRenewals } from './shared-renewals.ts';

export type AcquireOptions = {
  /**
   * How long the lock outlives this process or its connection, in milliseconds from 100 to one day.
   * Defaults to 10,000.
   */
  readonly ttlMs?: number | undefined;
  /**
   * Milliseconds to wait for other holders before rejecting with `lockHeld`; 0 tries once. Defaults
   * to this call's `timeoutMs` if it has one, and otherwise to no limit.
   */
  readonly waitMs?: number;
  /** Cancels the wait. */
  readonly signal?: AbortSignal | undefined;
  /** Time limit of each request in milliseconds. Defaults to the client's. */
  readonly timeoutMs?: number | undefined;
};

const checkLimitedWait = milliseconds(0, timerMaxMs);
const waitMs = exactOptional((value, path) => {
  if (value !== Number.POSITIVE_INFINITY) checkLimitedWait(value, path);
});
export const acquireFields: FieldChecks<AcquireOptions> = {
  ttlMs: checkTtl,
  waitMs,
  ...callFields,
};

type AcquiredLock = { readonly token: number; readonly keeper: LeaseKeeper };
type LockRequest = AcquireOptions & {
  readonly name: string;
  readonly holder: string;
  /** Replaces the default way to make `holder` unique. Each call must return a new ID. */
  readonly makeUnique?: (holder: string) => string;
  readonly renewals?: SharedRenewals | undefined;
};
type AcquireBody = { readonly lease: number; readonly token?: number };

/**
 * Acquires a lock, in the order of arrival. The position in the wait queue, and then the lock,
 * belong to one lease and not to a connection. So they survive failovers, and revoking the lease
 * gives up whichever of them the caller has by then.
 */
export async function acquireLock(
  session: ClientSession,
  request: LockRequest,
): Promise<AcquiredLock> {
  const { name, timeoutMs, waitMs = timeoutMs ?? Number.POSITIVE_INFINITY } = request;
  const waiting = new AbortScope(request.signal, session.closing);
  const giveUp = (): void => {
    const detail = `the lock ${JSON.stringify(name)} was not acquired within ${waitMs} ms`;
    waiting.abort(new RequestProblem('lockHeld', detail, 'Try again, or raise waitMs.'));
  };
  const timer =
    waitMs > 0 && Number.isFinite(waitMs) ? system.setTimeout(giveUp, waitMs) : undefined;
  try {
    for (;;) {
      const lock = await joinQueue(session, { ...request, waitMs }, waiting.signal);
      if (lock !== undefined) return lock;
    }
  } finally {
    system.clearTimeout(timer);
    waiting.detach();
  }
}

/** Returns undefined if the lease ended during the wait, so that the caller must join again. */
async function joinQueue(
  session: ClientSession,
  request: LockRequest,
  waiting: AbortSignal,
): Promise<AcquiredLock | undefined> {
  const { name, signal, timeoutMs, renewals, ttlMs = defaultTtlMs } = request;
  const holder = request.makeUnique?.(request.holder) ?? createHolderId(request.holder);
  const wait = request.waitMs !== 0;
  const { body, keeper } = await requestLease<AcquireBody>(
    session,
    { op: 'acquire', lock: name, holder, ttl: ttlMs / 1000, wait },
    { signal, timeoutMs, ttlMs, renewals, describe: () => `the lock ${JSON.stringify(name)}` },
  );
  const scope = new AbortScope(waiting, keeper.signal);
  try {
    const call = { signal: scope.signal, timeoutMs };
    const token = body.token ?? (await waitForToken(session, name, holder, call));
    await keeper.guard({ signal, timeoutMs });
    return { token, keeper };
  } catch (error) {
    const mustRejoin = keeper.hasEnded && wait && !waiting.aborted;
    keeper.discard();
    if (mustRejoin) return undefined;
    throw error;
  } finally {
    scope.abort();
  }
}

async function waitForToken(
  session: ClientSession,
  name: string,
  holder: string,
  call: StreamCall,
): Promise<number> {
  for await (const current of followHolders(session, name, call)) {
    if (current?.holder === holder) return current.token;
  }
  throw call.signal.reason;
}
