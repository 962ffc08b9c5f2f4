import { createServer, type Server, type Socket } from 'node:net';
import { listenInFolder } from '../../common/platform/unix-socket.ts';
import { pipeSockets } from '../proxy/pipe-sockets.ts';
import type { Protocol } from '../proxy/port-forwarders.ts';
import { type RelayRequest, type RelayRoute, readLine, relaySocketName } from './relay-protocol.ts';

/** Opens a tunnel to a container on another node. */
export type DialRemote = (node: string, address: string, protocol: Protocol) => Promise<Socket>;

/** The agent's end of one relay's socket. It sends routing tables and opens tunnels. */
export class RelayLink {
  readonly #server: Server;
  readonly #dialRemote: DialRemote;
  #isReleased = false;
  #routes: readonly RelayRoute[] | undefined;
  #control: { readonly socket: Socket; sentLine: string; unconfirmed: number } | undefined;

  private constructor(dialRemote: DialRemote) {
    this.#dialRemote = dialRemote;
    this.#server = createServer({ allowHalfOpen: true }, socket => {
      socket.on('error', () => undefined);
      this.#serve(socket).catch(() => socket.destroy());
    });
  }

  static async listen(folder: string, dialRemote: DialRemote): Promise<RelayLink> {
    const link = new RelayLink(dialRemote);
    // The relay runs as another user. The agent's private directory keeps everyone else out.
    await listenInFolder(link.#server, { folder, name: relaySocketName, mode: 0o666 });
    return link;
  }

  get isConnected(): boolean {
    return this.#control !== undefined;
  }

  /** Whether the relay has applied the latest routing table. */
  get isCurrent(): boolean {
    return this.#routes !== undefined && this.#control?.unconfirmed === 0;
  }

  setRoutes(routes: readonly RelayRoute[]): void {
    this.#routes = routes;
    this.#sendRoutes();
  }

  /** Sends the relay to the next agent for its routes. Tunnels open until that agent takes the socket. */
  release(): void {
    this.#isReleased = true;
    this.#control?.socket.destroy();
  }

  /** Open tunnels are unaffected. */
  close(): void {
    this.#control?.socket.destroy();
    this.#server.close();
  }

  #sendRoutes(): void {
    if (this.#control === undefined || this.#routes === undefined) return;
    const line = `${JSON.stringify(this.#routes)}\n`;
    if (line === this.#control.sentLine) return;
    this.#control.sentLine = line;
    this.#control.unconfirmed += 1;
    this.#control.socket.write(line);
  }

  async #serve(socket: Socket): Promise<void> {
    const request = JSON.parse(await readLine(socket)) as RelayRequest;
    if (request.type === 'routes' && this.#isReleased) return void socket.destroy();
    if (request.type === 'routes') return this.#acceptControl(socket);
    const { address, protocol } = request;
    // A relay may reach only its own service, or it would bridge networks and deployments.
    const node = this.#routes
      ?.flatMap(route => (route.protocol === protocol ? route.targets : []))
      .find(target => target.address === address)?.node;
    if (node === undefined) throw new Error(`${address} is not a target of this relay`);
    const tunnel = await this.#dialRemote(node, address, protocol);
    if (socket.destroyed) tunnel.destroy();
    socket.write('\n');
    pipeSockets(socket, tunnel);
  }

  #acceptControl(socket: Socket): void {
    this.#control?.socket.destroy();
    const control = { socket, sentLine: '', unconfirmed: 0 };
    this.#control = control;
    socket.on('data', (confirmations: Buffer) => {
      control.unconfirmed -= confirmations.length;
    });
    socket.on('end', () => socket.destroy());
    socket.on('close', () => {
      if (this.#control === control) this.#control = undefined;
    });
    this.#sendRoutes();
  }
}
