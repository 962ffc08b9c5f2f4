import { type BackoffLimits, computeBackoffMs } from '../../common/platform/backoff.ts';
import { system } from '../../common/platform/system.ts';
import type { OpenSocket } from '../http/gateway-socket.ts';
import { CallSocket, type SocketOwner, socketIdleMs } from './call-socket.ts';

/** Limits the attempts at a proxy or a gateway that refuses the upgrade. */
export const refusalBackoff: BackoffLimits = { firstMs: 1000, maxMs: 60_000 };

/**
 * Keeps the socket of one endpoint. It connects when a call follows soon after a plain response, so
 * neither a lone call nor an endpoint that is down costs a connection.
 */
export class SocketKeeper {
  readonly #url: string;
  readonly #open: OpenSocket;
  readonly #isDeposed: SocketOwner['isDeposed'];
  #socket: CallSocket | undefined;
  #respondedAtMs = Number.NEGATIVE_INFINITY;
  #connectAtMs = Number.NEGATIVE_INFINITY;
  #refusalCount = 0;

  constructor(url: string, open: OpenSocket, isDeposed: SocketOwner['isDeposed']) {
    this.#url = url;
    this.#open = open;
    this.#isDeposed = isDeposed;
  }

  /** Returns the socket if it is open. No call waits for it. */
  get(nowMs: number): CallSocket | undefined {
    if (this.#socket?.isUsable(nowMs)) return this.#socket;
    const isInUse = nowMs - this.#respondedAtMs < socketIdleMs;
    if (this.#socket === undefined && isInUse && nowMs >= this.#connectAtMs) this.#connect();
    return undefined;
  }

  /** Records that a gateway has answered a plain request at this endpoint. */
  recordResponse(): void {
    this.#respondedAtMs = system.now();
  }

  /** Open calls run to their end, and later ones use plain requests. */
  close(): void {
    this.#socket?.retire();
    this.#connectAtMs = Number.POSITIVE_INFINITY;
  }

  #connect(): void {
    const owner = { isDeposed: this.#isDeposed, onRetired: this.#onRetired };
    try {
      this.#socket = new CallSocket(this.#url, this.#open, owner);
    } catch {
      // A bundler may have left out `ws`.
      this.#onRetired(false);
    }
  }

  readonly #onRetired = (wasUseful: boolean): void => {
    this.#socket = undefined;
    this.#respondedAtMs = Number.NEGATIVE_INFINITY;
    if (wasUseful) this.#refusalCount = 0;
    else this.#connectAtMs = system.now() + computeBackoffMs(this.#refusalCount++, refusalBackoff);
  };
}
