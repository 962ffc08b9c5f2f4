import type { Server, Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import type { Endpoint } from '../../common/addresses.ts';
import { TcpForwarder } from './tcp-forwarder.ts';
import { UdpForwarder } from './udp-forwarder.ts';

export type Protocol = 'tcp' | 'udp';

/** A listen address and the instances that serve it. */
export type Route<Target> = {
  /** The listen address. The name is frozen: relays receive it, and keep running through upgrades. */
  readonly place: Endpoint;
  /** Defaults to TCP. */
  readonly protocol?: Protocol | undefined;
  readonly targets: readonly Target[];
};

export type Dialer<Target> = {
  readonly tcp: (target: Target) => Promise<Socket>;
  /** Opens a datagram stream. */
  readonly udp: (target: Target) => Promise<Duplex>;
};

/** Returns the descriptor of a listening socket that the previous agent has handed over, once. */
export type TakeSocket = (key: string) => number | undefined;

const bindRetryMs = 200;

/** Listens on the ports of a routing table. A port that is in use is bound once it becomes free. */
export class PortForwarders<Target extends { readonly address: string }> {
  readonly #dialer: Dialer<Target>;
  readonly #entries = new Map<
    string,
    { readonly port: number; readonly forwarder: TcpForwarder<Target> | UdpForwarder<Target> }
  >();
  readonly #takeSocket: TakeSocket | undefined;
  readonly #retryTimer: NodeJS.Timeout;

  constructor(dialer: Dialer<Target>, takeSocket?: TakeSocket) {
    this.#takeSocket = takeSocket;
    this.#dialer = dialer;
    this.#retryTimer = setInterval(() => this.#listen(), bindRetryMs);
  }

  get listensOn(): number[] {
    const entries = [...this.#entries.values()].filter(({ forwarder }) => forwarder.isListening);
    return entries.map(({ port }) => port);
  }

  /** The listening TCP sockets, by the key that `TakeSocket` gets. */
  get listeners(): (readonly [string, Server])[] {
    return [...this.#entries].flatMap(([key, { forwarder }]) =>
      forwarder instanceof TcpForwarder && forwarder.listener
        ? [[key, forwarder.listener] as const]
        : [],
    );
  }

  /** Replaces the routing table. Established TCP connections are unaffected. */
  setRoutes(routes: readonly Route<Target>[]): void {
    const desiredRoutes = new Map(routes.map(route => [getRouteKey(route), route]));
    for (const [key, { forwarder }] of this.#entries) {
      if (desiredRoutes.has(key)) continue;
      forwarder.close();
      this.#entries.delete(key);
    }
    for (const [key, { place: endpoint, protocol, targets }] of desiredRoutes) {
      const forwarder =
        this.#entries.get(key)?.forwarder ??
        (protocol === 'udp'
          ? new UdpForwarder(endpoint, this.#dialer.udp)
          : new TcpForwarder(endpoint, this.#dialer.tcp));
      forwarder.setTargets(targets);
      this.#entries.set(key, { port: endpoint.port, forwarder });
    }
    this.#listen();
  }

  close(): void {
    clearInterval(this.#retryTimer);
    this.setRoutes([]);
  }

  #listen(): void {
    for (const [key, { forwarder }] of this.#entries)
      forwarder.listen(() => this.#takeSocket?.(key));
  }
}

const getRouteKey = ({ place: { host, port }, protocol = 'tcp' }: Route<unknown>): string =>
  `${host}:${port}/${protocol}`;
