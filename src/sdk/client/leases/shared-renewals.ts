import { isAccessError } from '../../../common/errors/cluster-error.ts';
import { unlessAborted } from '../../../common/platform/abort.ts';
import { nextTurn, system, type Timer } from '../../../common/platform/system.ts';
import type { Attempt } from '../../session/attempt.ts';
import type { Transport } from '../transport/transport.ts';

/** The leader queues a larger renewal behind other reads. */
const groupMaxLeases = 256;

type Group = { readonly leases: number[]; readonly alive: Promise<readonly number[]> };

/** Lets the keepers of leases with one TTL renew at the same time, and in one request. */
export class SharedRenewals {
  readonly #closing: AbortSignal;
  #turn: Promise<void> | undefined;
  #timer: Timer | undefined;
  #sleeperCount = 0;
  #group: Group | undefined;

  constructor(closing: AbortSignal) {
    this.#closing = closing;
  }

  /** Like `sleep`, but ends together with a sleep that has already begun. */
  async sleep(intervalMs: number, signal: AbortSignal): Promise<void> {
    this.#turn ??= new Promise(resolve => {
      this.#timer = system.setTimeout(resolve, intervalMs);
    });
    this.#sleeperCount += 1;
    await unlessAborted(this.#turn, signal).catch(() => undefined);
    this.#sleeperCount -= 1;
    if (this.#sleeperCount > 0) return;
    system.clearTimeout(this.#timer);
    this.#turn = undefined;
  }

  /** Returns false if the lease has ended. */
  async keepAlive(transport: Transport, lease: number, attempt: Attempt): Promise<boolean> {
    if (this.#group === undefined || this.#group.leases.length === groupMaxLeases)
      this.#group = this.#openGroup(transport, attempt);
    const { leases, alive } = this.#group;
    leases.push(lease);
    try {
      return (await alive).includes(lease);
    } catch (error) {
      // The denial may concern another lease of the group.
      if (!isAccessError(error)) throw error;
      return await transport.keepAlive(lease, attempt);
    }
  }

  #openGroup(transport: Transport, attempt: Attempt): Group {
    const leases: number[] = [];
    const alive = nextTurn().then(() => {
      if (this.#group?.leases === leases) this.#group = undefined;
      return transport.keepAllAlive(leases, { ...attempt, signal: this.#closing });
    });
    return { leases, alive };
  }
}
