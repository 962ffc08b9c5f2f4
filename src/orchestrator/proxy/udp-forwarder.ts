import type { RemoteInfo, Socket } from 'node:dgram';
import { type Duplex, PassThrough } from 'node:stream';
import type { Endpoint } from '../../common/addresses.ts';
import {
  backlogMaxBytes,
  createDatagramParser,
  createUdpSocket,
  frameDatagram,
} from './datagram-stream.ts';
import { RoundRobin } from './round-robin.ts';

/** The datagrams of one client address, which all go to the same instance. */
type Flow = {
  readonly outbox: PassThrough;
  readonly idleTimer: NodeJS.Timeout;
  targetAddress: string | undefined;
};

/** A remote flow holds a connection to an agent, which TCP ports need too. */
const flowsMax = 256;
const flowIdleMs = 60_000;

/** Listens on one UDP port and forwards each client's datagrams to an instance, and the replies. */
export class UdpForwarder<Target extends { readonly address: string }> {
  readonly #listenAddress: Endpoint;
  readonly #targets: RoundRobin<Target, Duplex>;
  /** By client address, least recently used first. */
  readonly #flows = new Map<string, Flow>();
  #socket: Socket | undefined;
  #isListening = false;

  constructor(listenAddress: Endpoint, dial: (target: Target) => Promise<Duplex>) {
    this.#listenAddress = listenAddress;
    this.#targets = new RoundRobin(dial);
  }

  get isListening(): boolean {
    return this.#isListening;
  }

  /** Tries to bind the port, unless it is already bound. */
  listen(): void {
    if (this.#socket !== undefined) return;
    const { host, port } = this.#listenAddress;
    const socket = createUdpSocket(host);
    this.#socket = socket;
    // The port is probably in use. Reset, so that the next `listen` call tries again.
    socket.on('error', () => {
      if (this.#socket === socket && !this.#isListening) this.close();
    });
    socket.on('message', (datagram, client) => this.#forward(datagram, client));
    socket.bind(port, host, () => {
      this.#isListening = true;
    });
  }

  /** Sets the targets, and ends the flows to others: UDP clients never reconnect by themselves. */
  setTargets(targets: readonly Target[]): void {
    this.#targets.targets = targets;
    const addresses = new Set(targets.map(({ address }) => address));
    for (const [key, flow] of this.#flows) {
      const { targetAddress } = flow;
      if (targetAddress !== undefined && !addresses.has(targetAddress)) this.#endFlow(key, flow);
    }
  }

  close(): void {
    for (const [key, flow] of this.#flows) this.#endFlow(key, flow);
    this.#socket?.close();
    this.#socket = undefined;
    this.#isListening = false;
  }

  #forward(datagram: Buffer, client: RemoteInfo): void {
    // A sender without a port cannot be answered, and `send` would throw.
    if (client.port === 0) return;
    const key = `${client.address} ${client.port}`;
    const flow = this.#flows.get(key) ?? this.#startFlow(key, client);
    this.#flows.delete(key);
    this.#flows.set(key, flow);
    flow.idleTimer.refresh();
    if (flow.outbox.writableLength < backlogMaxBytes) flow.outbox.write(frameDatagram(datagram));
  }

  #startFlow(key: string, client: RemoteInfo): Flow {
    const [oldest] = this.#flows;
    if (oldest !== undefined && this.#flows.size >= flowsMax) this.#endFlow(...oldest);
    const end = (): void => this.#endFlow(key, flow);
    const flow: Flow = {
      outbox: new PassThrough(),
      idleTimer: setTimeout(end, flowIdleMs).unref(),
      targetAddress: undefined,
    };
    this.#connect(flow, client, end).catch(end);
    return flow;
  }

  async #connect(flow: Flow, { address, port }: RemoteInfo, end: () => void): Promise<void> {
    const outbound = await this.#targets.dialAny();
    if (outbound === undefined || flow.outbox.destroyed) {
      outbound?.stream.destroy();
      return end();
    }
    const { target, stream } = outbound;
    flow.targetAddress = target.address;
    const parse = createDatagramParser(reply => {
      if (flow.outbox.destroyed) return;
      flow.idleTimer.refresh();
      this.#socket?.send(reply, port, address, () => undefined);
    });
    stream.on('data', parse).on('error', end).on('end', end).on('close', end).resume();
    flow.outbox.once('close', () => stream.destroy()).pipe(stream);
  }

  #endFlow(key: string, flow: Flow): void {
    if (this.#flows.get(key) === flow) this.#flows.delete(key);
    clearTimeout(flow.idleTimer);
    flow.outbox.destroy();
  }
}
