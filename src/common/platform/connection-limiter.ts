import type { Socket } from 'node:net';
import { type DescriptorBudget, getDescriptorBudget } from './descriptors.ts';

/** The last connections below the limit are spare ones: this many, or fewer on a small listener. */
const [spareMax, spareFraction] = [64, 1 / 32];
/** A spare connection is safe from replacement for this long. */
const defaultTenureMs = 2000;

/**
 * Limits the connections of a listener that cannot tell its callers apart before it accepts them.
 * At the limit, a new connection replaces the oldest spare one. A client that holds every other
 * connection therefore cannot lock out a restarted peer, `doctor` or a revocation.
 */
export class ConnectionLimiter {
  /** The number of connections that are never replaced. */
  readonly max: number;
  readonly #spareMax: number;
  readonly #descriptors: DescriptorBudget;
  readonly #tenureMs: number;
  /** The spare connections with their arrival times, oldest first. */
  readonly #spares = new Map<Socket, number>();
  #count = 0;

  constructor(totalMax: number, descriptors = getDescriptorBudget(), tenureMs = defaultTenureMs) {
    this.#spareMax = Math.min(spareMax, Math.floor(totalMax * spareFraction));
    this.max = totalMax - this.#spareMax;
    this.#descriptors = descriptors;
    this.#tenureMs = tenureMs;
  }

  get count(): number {
    return this.#count + this.#spares.size;
  }

  /** Counts the socket until it closes, or closes it and returns the reason. */
  admit(socket: Socket): string | undefined {
    const isAtMax = this.#count >= this.max;
    if (!isAtMax && !this.#descriptors.isUsedUp) {
      this.#count += 1;
      socket.once('close', () => {
        this.#count -= 1;
      });
    } else if (this.#spares.size < this.#spareMax || this.#dropOldestSpare()) {
      this.#spares.set(socket, performance.now());
      socket.once('close', () => this.#spares.delete(socket));
    } else {
      socket.destroy();
      return isAtMax
        ? `the limit of ${this.max + this.#spareMax} connections is reached`
        : 'the limit on open files leaves no room for another connection';
    }
    this.#descriptors.track(socket);
    return undefined;
  }

  #dropOldestSpare(): boolean {
    const [oldest] = this.#spares;
    if (oldest === undefined || performance.now() - oldest[1] < this.#tenureMs) return false;
    oldest[0].destroy();
    return this.#spares.delete(oldest[0]);
  }
}
