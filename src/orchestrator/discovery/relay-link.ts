import { once } from 'node:events';
import { chmodSync, closeSync, openSync, rmSync } from 'node:fs';
import { createServer, type Server, type Socket } from 'node:net';
import { pipeSockets } from '../proxy/pipe-sockets.ts';
import type { Protocol } from '../proxy/port-forwarders.ts';
import { type RelayRequest, type RelayRoute, readLine, relaySocketName } from './relay-protocol.ts';

/** Opens a tunnel to a container on another node. */
export type DialRemote = (node: string, address: string, protocol: Protocol) => Promise<Socket>;

/** The agent's end of one relay's socket. It sends routing tables and opens tunnels. */
export class RelayLink {
  readonly #server: Server;
  readonly #folderFd: number;
  readonly #dialRemote: DialRemote;
  #routes: readonly RelayRoute[] | undefined;
  #control: { readonly socket: Socket; sentLine: string; unconfirmed: number } | undefined;

  private constructor(folder: string, dialRemote: DialRemote) {
    this.#dialRemote = dialRemote;
    this.#folderFd = openSync(folder, 'r');
    this.#server = createServer({ allowHalfOpen: true }, socket => {
      socket.on('error', () => undefined);
      this.#serve(socket).catch(() => socket.destroy());
    });
  }

  static async listen(folder: string, dialRemote: DialRemote): Promise<RelayLink> {
    const link = new RelayLink(folder, dialRemote);
    // A socket's path may have only 107 bytes, which a data directory can exceed.
    const path = `/proc/self/fd/${link.#folderFd}/${relaySocketName}`;
    try {
      rmSync(path, { force: true });
      await once(link.#server.listen(path), 'listening');
      // The relay runs as another user. The agent's private directory keeps everyone else out.
      chmodSync(path, 0o666);
    } catch (error) {
      link.close();
      throw error;
    }
    link.#server.on('error', () => undefined);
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

  /** Must be called only once. */
  close(): void {
    this.#control?.socket.destroy();
    this.#server.close();
    closeSync(this.#folderFd);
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
