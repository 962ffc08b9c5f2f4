import { ClusterError } from '../../common/errors/cluster-error.ts';
import { onAbort } from '../../common/platform/abort.ts';
import type { StreamFetch } from '../http/event-stream.ts';
import type { GatewayNetwork } from '../http/gateway-socket.ts';
import { pathMaxLength } from './sharing-policy.ts';
import { SocketConnector } from './socket-connector.ts';
import { StreamSocket } from './stream-socket.ts';

export const createNoLeaderError = (url: string): ClusterError =>
  new ClusterError('noLeader', `the gateway at ${url} knows no leader`);

/**
 * Chooses the connection of each event stream of one endpoint. A lone stream is a plain request, which
 * costs one connection too and starts sooner. Further ones wait for a socket, and share it.
 */
export class StreamCarrier {
  readonly #url: string;
  readonly #network: GatewayNetwork;
  readonly #hasAlternative: boolean;
  readonly #connector = new SocketConnector();
  #socket: StreamSocket | undefined;
  #plainCount = 0;
  /** Whether a plain stream has started since the last socket closed. */
  #isServing = false;

  /** With `hasAlternative`, the streams leave a gateway that knows no leader. */
  constructor(url: string, network: GatewayNetwork, hasAlternative: boolean) {
    this.#url = url;
    this.#network = network;
    this.#hasAlternative = hasAlternative;
  }

  /** The request's signal must abort when the stream ends. */
  readonly send: StreamFetch = async (address, request) => {
    const { headers, signal } = request;
    const path = address.slice(this.#url.length);
    const socket = path.length <= pathMaxLength ? this.#getSocket() : undefined;
    const shared = socket && (await socket.request(path, headers['last-event-id'], signal));
    if (shared !== undefined) return shared;
    this.#plainCount += 1;
    onAbort(signal, () => {
      this.#plainCount -= 1;
    });
    const response = await this.#network.send(address, request);
    this.#isServing ||= response.ok;
    return response;
  };

  #getSocket(): StreamSocket | undefined {
    if (this.#plainCount > 0) this.#socket ??= this.#connector.connect(this.#createSocket);
    return this.#socket;
  }

  readonly #createSocket = (): StreamSocket =>
    new StreamSocket(this.#url, this.#network.openSocket, {
      onNoLeader: () => this.#hasAlternative && this.#socket?.close(createNoLeaderError(this.#url)),
      onClosed: wasOpen => this.#onClosed(wasOpen),
    });

  #onClosed(wasOpen: boolean): void {
    this.#socket = undefined;
    if (wasOpen) this.#connector.recordSuccess();
    // An outage is no refusal. After it, every stream would get a connection of its own.
    else if (this.#isServing) this.#connector.recordRefusal();
    this.#isServing = false;
  }
}
