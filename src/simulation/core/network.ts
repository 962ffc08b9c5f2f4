import type { Message, MessageBody, NodeId } from '../../consensus/state/types.ts';
import type { EventQueue } from './event-queue.ts';
import type { SimulationOptions } from './options.ts';
import { mix, Random } from './random.ts';

type Link = {
  readonly random: Random;
  /** The number of active faults that block this link. */
  cuts: number;
  extraLoss: number;
  extraDelayMs: number;
  /** Whether the link drops messages that carry log entries. Other messages pass. */
  isNarrow: boolean;
  /** Incremented on each connection reset, which drops the messages in flight. */
  connection: number;
  /** Whether the destination refused a connection and has not accepted one since. */
  isRefused: boolean;
  /** The latest arrival time on each stream. Each message type has its own stream. */
  readonly lastArrivalMs: Map<MessageBody['type'], number>;
};

/** A server as seen by the network. */
export type Station = {
  readonly id: NodeId;
  /** Whether the machine is up but the process is down, so that connections are refused. */
  readonly refuses: boolean;
  connectionRefused(peer: NodeId): void;
};

/** Maximum loss rate in the liveness phase. It models resets, the only way gRPC loses messages. */
const calmLossMax = 0.02;

/** The probability that a message may overtake earlier ones when reordering is enabled. */
const overtaking = 0.1;

export type NetworkTotals = { sent: number; lost: number; duplicated: number };

/**
 * Simulates one-way links between servers, with delay, reordering, loss, duplication and
 * partitions.
 */
export class Network {
  readonly totals: NetworkTotals = { sent: 0, lost: 0, duplicated: 0 };
  readonly #options: SimulationOptions;
  readonly #queue: EventQueue;
  readonly #deliver: (message: Message) => void;
  readonly #links = new Map<string, Link>();
  readonly #stations = new Map<NodeId, Station>();
  #isCalm = false;

  constructor(options: SimulationOptions, queue: EventQueue, deliver: (message: Message) => void) {
    this.#options = options;
    this.#queue = queue;
    this.#deliver = deliver;
  }

  join(station: Station): void {
    this.#stations.set(station.id, station);
  }

  get isCalm(): boolean {
    return this.#isCalm;
  }

  /** Stops reordering and limits message loss. Liveness depends on this, but safety does not. */
  calmDown(): void {
    this.#isCalm = true;
  }

  send(nowMs: number, message: Message): void {
    const { from, to } = message.envelope;
    const link = this.#link(from, to);
    const { duplication } = this.#options.network;
    const loss = Math.min(this.#options.network.loss, this.#isCalm ? calmLossMax : 1);
    this.totals.sent += 1;
    const isTooLarge =
      link.isNarrow && 'entries' in message.body && message.body.entries.length > 0;
    if (link.cuts > 0 || isTooLarge || link.random.chance(loss + link.extraLoss)) {
      this.totals.lost += 1;
      return;
    }
    this.#carry(nowMs, link, message);
    if (!link.random.chance(duplication)) return;
    this.totals.duplicated += 1;
    this.#carry(nowMs, link, message);
  }

  cut(from: NodeId, to: NodeId): void {
    const link = this.#link(from, to);
    link.cuts += 1;
    link.connection += 1;
  }

  mend(from: NodeId, to: NodeId): void {
    this.#link(from, to).cuts -= 1;
  }

  isCut(from: NodeId, to: NodeId): boolean {
    return this.#link(from, to).cuts > 0;
  }

  reset(from: NodeId, to: NodeId): void {
    this.#link(from, to).connection += 1;
  }

  disturb(from: NodeId, to: NodeId, extra: { loss: number; delayMs: number }): void {
    const link = this.#link(from, to);
    link.extraLoss = extra.loss;
    link.extraDelayMs = extra.delayMs;
  }

  narrow(from: NodeId, to: NodeId, isNarrow: boolean): void {
    this.#link(from, to).isNarrow = isNarrow;
  }

  #carry(nowMs: number, link: Link, message: Message): void {
    const { delayMs, jitterMs, isOrdered } = this.#options.network;
    const wayMs = delayMs + link.extraDelayMs + link.random.next() * jitterMs;
    const { connection } = link;
    const { type } = message.body;
    const keepsPlace = isOrdered || this.#isCalm || !link.random.chance(overtaking);
    const earliestMs = keepsPlace ? (link.lastArrivalMs.get(type) ?? 0) : 0;
    const arrivalMs = Math.max(nowMs + wayMs, earliestMs);
    if (keepsPlace) link.lastArrivalMs.set(type, arrivalMs);
    this.#queue.push(arrivalMs, () => {
      if (link.connection === connection) {
        this.#knock(message, link, arrivalMs + wayMs);
        this.#deliver(message);
      } else this.totals.lost += 1;
    });
  }

  /** Notifies the sender once if the destination refuses connections. */
  #knock({ envelope: { from, to } }: Message, link: Link, answeredMs: number): void {
    const isRefused = this.#stations.get(to)?.refuses === true;
    if (isRefused && !link.isRefused && !this.isCut(to, from)) {
      this.#queue.push(answeredMs, () => {
        if (link.isRefused) this.#stations.get(from)?.connectionRefused(to);
      });
    }
    link.isRefused = isRefused;
  }

  #link(from: NodeId, to: NodeId): Link {
    const key = `${from} ${to}`;
    const known = this.#links.get(key);
    if (known !== undefined) return known;
    const place = (id: NodeId): number => Number(id.slice(1));
    const link: Link = {
      random: new Random(mix(this.#options.seed, 3, place(from), place(to))),
      cuts: 0,
      extraLoss: 0,
      extraDelayMs: 0,
      isNarrow: false,
      connection: 0,
      isRefused: false,
      lastArrivalMs: new Map(),
    };
    this.#links.set(key, link);
    return link;
  }
}
