import type { NodeId } from '../../common/types.ts';
import type { Environment } from '../cluster/environment.ts';
import type { SimulatedProcess } from '../cluster/process.ts';
import type { SimulatedServer } from '../cluster/server.ts';
import type { Random } from '../core/random.ts';

type Packet = {
  readonly arrivalMs: number;
  readonly isLarge: boolean;
  deliver(process: SimulatedProcess): void;
};

/** As `grpc.keepalive_time_ms` and `grpc.keepalive_timeout_ms` of the shipped channels. */
const keepAliveMs = 5000;
/** TCP resends after this delay, and doubles it each time. */
const resendFirstMs = 200;

/** What a client's connection sees of a server. */
export type Hop = Pick<SimulatedServer, 'id' | 'process' | 'refusesConnections'>;

export type Route = {
  readonly client: NodeId;
  /** The relays, and then the server. */
  readonly hops: readonly Hop[];
  readonly env: Environment;
  readonly random: Random;
  /** The factor for the network's delay on the first hop. */
  readonly delayFactor: number;
};

/**
 * A client's TCP connection to a server, possibly through relays. Each direction keeps its order, and
 * loses nothing while the connection lasts. A fault on the path holds its packets back.
 */
export class SimulatedConnection {
  isEstablished = false;
  isClosed = false;
  readonly #route: Route;
  readonly #onBreak: () => void;
  readonly #toServer: Packet[] = [];
  readonly #toClient: Packet[] = [];
  /** The process of each hop, once the connection is established. */
  #processes: readonly (SimulatedProcess | undefined)[] | undefined;
  #hasPendingPing = false;

  constructor(route: Route, onBreak: () => void) {
    this.#route = route;
    this.#onBreak = onBreak;
    this.#keepAlive();
  }

  sendToServer(deliver: Packet['deliver'], isLarge = false): void {
    this.#send(this.#toServer, { deliver, isLarge }, this.#route.env.now());
  }

  /** A busy server sends late, but its later work does not hold back what it has sent. */
  sendToClient(deliver: () => void): void {
    const { env, hops } = this.#route;
    const sentAtMs = hops.at(-1)?.process?.now() ?? env.now();
    this.#send(this.#toClient, { deliver, isLarge: false }, sentAtMs);
  }

  #send(packets: Packet[], packet: Omit<Packet, 'arrivalMs'>, sentAtMs: number): void {
    if (this.isClosed) return;
    const { env, hops, random, delayFactor } = this.#route;
    const { delayMs, jitterMs } = env.options.network;
    const arrivalMs =
      sentAtMs + (delayFactor + hops.length - 1) * (delayMs + random.next() * jitterMs);
    if (packets.push({ ...packet, arrivalMs }) === 1) this.#deliverAt(arrivalMs, packets);
  }

  #deliverAt(atMs: number, packets: Packet[], resendMs = resendFirstMs): void {
    const { queue, now } = this.#route.env;
    queue.push(Math.max(atMs, now()), () => {
      const [packet] = packets;
      if (packet === undefined || this.isClosed) return;
      const process = this.#reach(packet);
      if (process === 'reset') this.#break();
      else if (process === 'silent') this.#deliverAt(now() + resendMs, packets, 2 * resendMs);
      else if (packets !== this.#toServer) this.#deliver(packets, 1, process);
      else if (process.now() > now()) this.#deliverAt(process.now(), packets);
      else this.#deliver(packets, this.#countArrived(process), process);
    });
  }

  #deliver(packets: Packet[], count: number, process: SimulatedProcess): void {
    const [delivered, [next]] = [packets.splice(0, count), packets];
    if (next !== undefined) this.#deliverAt(next.arrivalMs, packets);
    this.#establish();
    for (const [at, packet] of delivered.entries())
      if (at === 0 || !(this.isClosed || process.hasExited)) packet.deliver(process);
  }

  /** A server reads all that has arrived in one turn of its event loop. */
  #countArrived(process: SimulatedProcess): number {
    const nowMs = this.#route.env.now();
    const end = this.#toServer.findIndex(
      packet => packet.arrivalMs > nowMs || this.#reach(packet) !== process,
    );
    return end < 0 ? this.#toServer.length : end;
  }

  /** Returns the server's process, or what a packet meets on its way there. */
  #reach({ isLarge }: Packet): SimulatedProcess | 'silent' | 'reset' {
    const { client, hops, env } = this.#route;
    const canPass = (from: NodeId, to: NodeId): boolean =>
      env.network.canDial(from, to) && (!isLarge || env.network.canClientWrite(to));
    for (const [index, { id, process, refusesConnections }] of hops.entries()) {
      if (!canPass(hops[index - 1]?.id ?? client, id)) return 'silent';
      if (process === undefined) return refusesConnections ? 'reset' : 'silent';
      if (process !== (this.#processes?.[index] ?? process)) return 'reset';
      if (process.isPaused) return 'silent';
    }
    return hops.at(-1)?.process ?? 'reset';
  }

  #establish(): void {
    if (this.isEstablished) return;
    this.isEstablished = true;
    this.#processes = this.#route.hops.map(({ process }) => process);
    // The kernel resets the connections of a process that exits.
    for (const process of this.#processes) process?.onExit(() => this.sendToClient(ignore));
  }

  #keepAlive(): void {
    const { queue, now } = this.#route.env;
    queue.push(now() + keepAliveMs, () => {
      if (this.isClosed) return;
      if (this.#hasPendingPing) return this.#break();
      this.#hasPendingPing = true;
      this.sendToServer(() => {
        this.#hasPendingPing = false;
      });
      this.#keepAlive();
    });
  }

  #break(): void {
    this.isClosed = true;
    this.#onBreak();
  }
}

const ignore = (): void => undefined;
