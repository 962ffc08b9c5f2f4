import { system } from '../../common/platform/system.ts';
import type { OpenSocket } from '../http/gateway-socket.ts';
import { CallSocket, type SocketOwner, socketIdleMs } from './call-socket.ts';
import { SocketConnector } from './socket-connector.ts';

/**
 * Keeps the socket of one endpoint. It connects when a call follows soon after a plain response, so
 * neither a lone call nor an endpoint that is down costs a connection.
 */
export class SocketKeeper {
  readonly #url: string;
  readonly #open: OpenSocket;
  readonly #owner: SocketOwner;
  readonly #connector = new SocketConnector();
  #socket: CallSocket | undefined;
  #respondedAtMs = Number.NEGATIVE_INFINITY;
  #isClosed = false;

  constructor(url: string, open: OpenSocket, isDeposed: SocketOwner['isDeposed']) {
    this.#url = url;
    this.#open = open;
    this.#owner = { isDeposed, onRetired: this.#onRetired };
  }

  /** Returns the socket if it is open. No call waits for it. */
  get(nowMs: number): CallSocket | undefined {
    if (this.#socket?.isUsable(nowMs)) return this.#socket;
    const isInUse = nowMs - this.#respondedAtMs < socketIdleMs;
    if (this.#socket === undefined && isInUse && !this.#isClosed)
      this.#socket = this.#connector.connect(
        () => new CallSocket(this.#url, this.#open, this.#owner),
      );
    return undefined;
  }

  /** Records that a gateway has answered a plain request at this endpoint. */
  recordResponse(): void {
    this.#respondedAtMs = system.now();
  }

  /** Open calls run to their end, and later ones use plain requests. */
  close(): void {
    this.#socket?.retire();
    this.#isClosed = true;
  }

  readonly #onRetired = (wasUseful: boolean): void => {
    this.#socket = undefined;
    this.#respondedAtMs = Number.NEGATIVE_INFINITY;
    if (wasUseful) this.#connector.recordSuccess();
    else this.#connector.recordRefusal();
  };
}
