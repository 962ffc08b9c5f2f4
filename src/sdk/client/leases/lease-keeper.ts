import { ClusterError, isAccessError } from '../../../common/errors/cluster-error.ts';
import { AbortScope, onAbort, sleep, unlessAborted } from '../../../common/platform/abort.ts';
import { system, type Timer } from '../../../common/platform/system.ts';
import { isError } from '../../is-error.ts';
import { timeoutMaxMs } from '../../session/call-options.ts';
import type { CallOptions } from '../arguments/call-options.ts';
import { milliseconds, optional } from '../arguments/checks.ts';
import { LeaseLostError } from '../errors.ts';
import { sendOperation } from '../transactions/transaction.ts';
import type { ClientSession } from '../transport/transport.ts';
import type { SharedRenewals } from './shared-renewals.ts';

export const defaultTtlMs = 10_000;
export const checkTtl = optional(milliseconds(100, 86_400_000));

/*
 * Fractions of the TTL, counted from when the last confirmed renewal was sent. The leader counts
 * from its arrival, which is later.
 */
/** The interval between renewals, so that three are sent before the lease is lost. */
const renewalShare = 0.2;
/** An older lease is renewed before it is handed to the caller. */
const freshShare = 0.5;
/** The lease counts as lost. The rest covers 10% clock drift and lets the holder stop. */
const validShare = 0.8;

/** Even with a short TTL, a renewal has this long to find out whether the lease has ended. */
const renewalMinMs = 1000;

type GrantedLease = {
  readonly id: number;
  readonly ttlMs: number;
  /** When the request for it was first sent, on the clock of `system.now()`. */
  readonly sentAtMs: number;
  /** Names the lease or its lock in errors. */
  readonly description: string;
  readonly renewals?: SharedRenewals | undefined;
};

/** Renews a lease until it is revoked or lost, or the client closes. */
export class LeaseKeeper {
  readonly #session: ClientSession;
  readonly #lease: GrantedLease;
  readonly #stopped = new AbortController();
  readonly #unsubscribe: () => void;
  #renewedAtMs: number;
  #lastFailure: unknown;
  #onRenewed: (() => void) | undefined;
  #expiryTimer: Timer | undefined;
  #revocation: Promise<void> | undefined;
  #hasEnded = false;

  constructor(session: ClientSession, lease: GrantedLease) {
    this.#session = session;
    this.#lease = lease;
    this.#renewedAtMs = lease.sentAtMs;
    this.#unsubscribe = session.closing.aborted
      ? () => undefined
      : onAbort(session.closing, () => this.discard(session.closing.reason));
    if (session.closing.aborted) this.discard(session.closing.reason);
    else this.#keepRenewing().catch((error: unknown) => this.#stop(error));
  }

  get id(): number {
    return this.#lease.id;
  }

  /** Aborts when renewing stops, for whatever reason. */
  get signal(): AbortSignal {
    return this.#stopped.signal;
  }

  /** True if the cluster has confirmed that the lease no longer exists. */
  get hasEnded(): boolean {
    return this.#hasEnded;
  }

  /**
   * Waits until much of the TTL is certain to remain. From then on, `signal` aborts before the lease
   * can expire, even if the cluster is unreachable. Until then, an outage does not end the lease.
   */
  async guard({ signal, timeoutMs = this.#session.timeoutMs }: CallOptions): Promise<void> {
    const { ttlMs, description } = this.#lease;
    const scope = new AbortScope(signal, this.signal);
    const timer = system.setTimeout(() => {
      const message = `${description} could not be renewed in time for a TTL of ${ttlMs} ms`;
      scope.abort(new ClusterError('serverUnreachable', message));
    }, timeoutMs);
    try {
      while (system.now() > this.#renewedAtMs + freshShare * ttlMs) {
        const renewal = new Promise<void>(resolve => {
          this.#onRenewed = resolve;
        });
        await unlessAborted(renewal, scope.signal);
      }
      scope.signal.throwIfAborted();
    } finally {
      system.clearTimeout(timer);
      scope.detach();
    }
    this.#onRenewed = () => this.#scheduleExpiry();
    this.#scheduleExpiry();
  }

  /** Stops renewing if the lease is overdue. A blocked event loop can delay the timer that does. */
  checkExpiry(): void {
    if (system.now() >= this.#expiresAtMs) this.#expire();
  }

  /** Stops renewing, and ends the lease in the cluster. */
  revoke(
    options: CallOptions = {},
    reason: unknown = this.#endedError('was released'),
  ): Promise<void> {
    // Abort first: the next holder can start as soon as the revocation commits.
    this.#stop(reason);
    if (this.#hasEnded) return Promise.resolve();
    this.#revocation ??= this.#sendRevocation(options);
    return this.#revocation;
  }

  /** Stops renewing, and leaves the lease to expire or to another renewer. */
  abandon(): void {
    this.#stop(this.#endedError('is no longer renewed'));
  }

  /** Like `revoke`, in the background. If that fails, the lease expires. */
  discard(reason?: unknown): void {
    this.revoke({}, reason).catch(() => undefined);
  }

  #sendRevocation({ signal, timeoutMs = this.#session.timeoutMs }: CallOptions): Promise<void> {
    const operation = { op: 'revoke', leases: [this.id] };
    const options = { signal, timeoutMs, isUrgent: true, isRepeatable: true, outlivesClose: true };
    const revocation = sendOperation(this.#session, operation, options, () => undefined);
    this.#session.cleanUp(revocation);
    revocation.catch(() => {
      this.#revocation = undefined;
    });
    return revocation;
  }

  /** Starts a renewal at each interval. A slow one runs on, because a late response still counts. */
  async #keepRenewing(): Promise<void> {
    const intervalMs = renewalShare * this.#lease.ttlMs;
    await sleep(this.#renewedAtMs + intervalMs - system.now(), this.signal);
    while (!this.signal.aborted) {
      this.#renew(intervalMs).catch((error: unknown) => {
        this.#lastFailure = error;
        if (isAccessError(error)) this.#stop(this.#endedError('cannot be renewed', error));
      });
      await (this.#lease.renewals ?? { sleep }).sleep(intervalMs, this.signal);
    }
  }

  async #renew(intervalMs: number): Promise<void> {
    const { id, ttlMs, renewals } = this.#lease;
    const timeoutMs = Math.min(Math.max(ttlMs, renewalMinMs), timeoutMaxMs);
    const options = { signal: this.signal, timeoutMs, isUrgent: true };
    let sentAtMs = 0;
    const isAlive = await this.#session.read(options, (transport, attempt) => {
      sentAtMs = system.now();
      // The next renewal must not go to the same endpoint if that one is hung.
      const limited = { ...attempt, failOverAfterMs: 0.9 * intervalMs };
      return renewals?.keepAlive(transport, id, limited) ?? transport.keepAlive(id, limited);
    });
    if (!isAlive) {
      this.#hasEnded = true;
      return this.#stop(this.#endedError('has expired or was revoked'));
    }
    this.#renewedAtMs = Math.max(this.#renewedAtMs, sentAtMs);
    this.#lastFailure = undefined;
    this.#onRenewed?.();
  }

  get #expiresAtMs(): number {
    return this.#renewedAtMs + validShare * this.#lease.ttlMs;
  }

  #scheduleExpiry(): void {
    system.clearTimeout(this.#expiryTimer);
    if (this.signal.aborted) return;
    const delayMs = Math.max(0, this.#expiresAtMs - system.now());
    this.#expiryTimer = system.setTimeout(() => this.#expire(), delayMs);
  }

  #expire(): void {
    const limitMs = Math.round(validShare * this.#lease.ttlMs);
    this.#stop(this.#endedError(`was not renewed within ${limitMs} ms`, this.#lastFailure));
  }

  #endedError(what: string, cause?: unknown): LeaseLostError {
    const suffix = isError(cause) ? `: ${cause.message}` : '';
    return new LeaseLostError(`${this.#lease.description} ${what}${suffix}`, { cause });
  }

  #stop(reason: unknown): void {
    system.clearTimeout(this.#expiryTimer);
    this.#unsubscribe();
    this.#stopped.abort(reason);
  }
}

/**
 * Runs an operation that creates a lease, and keeps that lease alive. An abort rejects at once, but
 * the request runs on so that its lease can be revoked instead of lingering for its TTL.
 */
export async function requestLease<Body extends { readonly lease: number }>(
  session: ClientSession,
  operation: object,
  options: CallOptions &
    Pick<GrantedLease, 'ttlMs' | 'renewals'> & { describe(id: number): string },
): Promise<{ readonly body: Body; readonly keeper: LeaseKeeper }> {
  const { ttlMs, timeoutMs, describe, renewals } = options;
  const scope = new AbortScope(options.signal, session.closing);
  scope.signal.throwIfAborted();
  const sentAtMs = system.now();
  const sendOptions = { timeoutMs, outlivesClose: true };
  const granted = sendOperation(session, operation, sendOptions, (body: Body) => {
    const { lease: id } = body;
    const description = describe(id);
    return {
      body,
      keeper: new LeaseKeeper(session, { id, ttlMs, sentAtMs, description, renewals }),
    };
  });
  session.cleanUp(granted);
  try {
    return await unlessAborted(granted, scope.signal);
  } catch (error) {
    granted.then(
      ({ keeper }) => keeper.discard(),
      () => undefined,
    );
    throw error;
  } finally {
    scope.detach();
  }
}
