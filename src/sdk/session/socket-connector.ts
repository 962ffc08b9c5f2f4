import { type BackoffLimits, computeBackoffMs } from '../../common/platform/backoff.ts';
import { system } from '../../common/platform/system.ts';

const refusalBackoff: BackoffLimits = { firstMs: 1000, maxMs: 60_000 };

/** Limits the attempts to open a socket at a proxy or a gateway that refuses the upgrade. */
export class SocketConnector {
  #refusalCount = 0;
  #connectAtMs = Number.NEGATIVE_INFINITY;

  /** Returns the new socket, or undefined during the pause after a refusal. */
  connect<Socket>(create: () => Socket): Socket | undefined {
    if (system.now() < this.#connectAtMs) return undefined;
    try {
      return create();
    } catch {
      // A bundler may have left out `ws`.
      this.recordRefusal();
      return undefined;
    }
  }

  recordSuccess(): void {
    this.#refusalCount = 0;
  }

  recordRefusal(): void {
    this.#connectAtMs = system.now() + computeBackoffMs(this.#refusalCount++, refusalBackoff);
  }
}
