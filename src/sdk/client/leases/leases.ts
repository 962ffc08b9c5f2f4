import { guardMethods } from '../../../common/errors/surplus-arguments.ts';
import { getLockOwner } from '../../lock-owner.ts';
import {
  type CallOptions,
  callFields,
  checkCallOptions,
  checkWriteOptions,
  selectCallOptions,
  type WriteOptions,
} from '../arguments/call-options.ts';
import { integer, object } from '../arguments/checks.ts';
import { sendOperation } from '../transactions/transaction.ts';
import type { ClientSession } from '../transport/transport.ts';
import { checkTtl, defaultTtlMs, requestLease } from './lease-keeper.ts';

export type LeaseOptions = CallOptions & {
  /**
   * How long the lease outlives this process or its connection, in milliseconds from 100 to one day.
   * Defaults to 10,000.
   */
  readonly ttlMs?: number | undefined;
};

/** A lease that the client keeps alive. Attach keys with `kv.put(key, value, { lease })`. */
export type Lease = {
  readonly id: number;
  readonly ttlMs: number;
  /** Aborts when the lease has ended, or before it can expire because renewals fail. */
  readonly signal: AbortSignal;
  /** Ends the lease and deletes its keys. */
  revoke(options?: CallOptions): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
};

export type LeaseStatus = {
  readonly id: number;
  readonly ttlMs: number;
  /** Milliseconds until it expires. Undefined just after an election. */
  readonly remainingMs: number | undefined;
};

const checkGrant = object<LeaseOptions>({ ttlMs: checkTtl, ...callFields });
const checkId = integer(1, undefined, 'a lease ID');

/** Leases, which delete their keys when the process that holds them stops. */
export class Leases {
  readonly #session: ClientSession;

  constructor(session: ClientSession) {
    this.#session = session;
  }

  /**
   * Grants a lease, and renews it until it is revoked or lost, or the client closes.
   *
   * @example
   * const lease = await client.leases.grant({ ttlMs: 10_000 });
   * await client.kv.put('workers/a', 'ready', { lease });
   */
  async grant(options: LeaseOptions = {}): Promise<Lease> {
    checkGrant(options, 'leases.grant: options');
    const { ttlMs = defaultTtlMs } = options;
    const request = this.#request(ttlMs, { ...options });
    const { keeper } = await getLockOwner().adopt('lease', request, 'a lease');
    return {
      id: keeper.id,
      ttlMs,
      signal: keeper.signal,
      [Symbol.asyncDispose]: () => getLockOwner().track(keeper.revoke({})),
      async revoke(...args) {
        await getLockOwner().track(keeper.revoke(selectCallOptions(args, 'lease.revoke: options')));
      },
    };
  }

  async #request(ttlMs: number, options: CallOptions) {
    const { keeper } = await requestLease(
      this.#session,
      { op: 'grant', ttlMs },
      { ...options, ttlMs, describe: id => `lease ${id}` },
    );
    try {
      await keeper.guard(options);
    } catch (error) {
      keeper.discard();
      throw error;
    }
    return { keeper };
  }

  /** Returns the status of any lease, or undefined if it has ended. */
  async get(id: number, options: CallOptions = {}): Promise<LeaseStatus | undefined> {
    checkId(id, 'leases.get: id');
    checkCallOptions(options, 'leases.get: options');
    const body = await this.#session.read(options, (transport, attempt) =>
      transport.getLease(id, attempt),
    );
    return body && { id, ttlMs: body.ttl_ms, remainingMs: body.remaining_ms ?? undefined };
  }

  /** Ends any lease and deletes its keys. Returns false if it had already ended. */
  async revoke(id: number, options: WriteOptions = {}): Promise<boolean> {
    checkId(id, 'leases.revoke: id');
    checkWriteOptions(options, 'leases.revoke: options');
    const hasRevoked = ({ ended }: { readonly ended: number }): boolean => ended > 0;
    return await sendOperation(this.#session, { op: 'revoke', leases: [id] }, options, hasRevoked);
  }
}
guardMethods(Leases.prototype, 'leases', { grant: 1, get: 2, revoke: 2 });
