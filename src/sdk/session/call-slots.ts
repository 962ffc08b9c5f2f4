import { formatCallKey, parseCallExpiry } from '../../common/call-key.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { system } from '../../common/platform/system.ts';
import type { Attempt } from './attempt.ts';
import { UnrepeatableError } from './retry.ts';

type Slot = { readonly id: string; sequence: number };
type Send<Transport, Result> = (transport: Transport, attempt: Attempt) => Promise<Result>;

/** A write in flight. */
type OpenCall = {
  stampMs: number;
  /** Whether an attempt may have taken effect. */
  isInDoubt: boolean;
};

/**
 * Gives each write an idempotency key that names a slot (see `CallKey`). The cluster keeps one record
 * per slot, so a client costs it as many records as it has had writes in flight at once.
 */
export class CallSlots {
  /** The slot that was freed last is reused first, so that the others can expire. */
  readonly #freeSlots: Slot[] = [];
  /** How far the cluster's clock is ahead of this one, once the cluster has refused a stamp. */
  #clockOffsetMs = 0;

  /** Passes `run` a function that makes the attempts of one write, and frees the slot afterwards. */
  async use<Transport, Result>(
    send: Send<Transport, Result>,
    run: (sendInSlot: Send<Transport, Result>) => Promise<Result>,
  ): Promise<Result> {
    const slot = this.#freeSlots.pop() ?? { id: system.randomUUID(), sequence: 0 };
    slot.sequence += 1;
    const stampMs = Math.max(0, system.wallNow() + this.#clockOffsetMs);
    const call = { stampMs, isInDoubt: false };
    const { id, sequence } = slot;
    try {
      return await run(async (transport, attempt) => {
        const idempotencyKey = formatCallKey({ slot: id, sequence, stampMs: call.stampMs });
        const startedAtMs = system.now();
        try {
          return await send(transport, { ...attempt, idempotencyKey });
        } catch (error) {
          throw this.#onFailure(call, error, system.now() - startedAtMs);
        }
      });
    } finally {
      this.#freeSlots.push(slot);
    }
  }

  /** Returns the error that tells the retry policy how to go on. */
  #onFailure(call: OpenCall, error: unknown, elapsedMs: number): unknown {
    const expiry = error instanceof Error ? parseCallExpiry(error.message) : undefined;
    if (expiry === undefined) {
      call.isInDoubt ||= error instanceof ClusterError && error.outcome === 'unknown';
      return error;
    }
    this.#clockOffsetMs = expiry.stampMs - system.wallNow();
    // A new stamp passes for a new write, so it is safe only if this one has certainly not run. The
    // window rules out a copy that a proxy sent on its own.
    if (call.isInDoubt || elapsedMs >= expiry.windowMs) {
      const message = 'the write may have taken effect, but the cluster no longer has its result';
      return new UnrepeatableError('outcomeUnknown', message);
    }
    call.stampMs = expiry.stampMs;
    return new ClusterError('tooStale', "this client's clock differs from the cluster's");
  }
}
