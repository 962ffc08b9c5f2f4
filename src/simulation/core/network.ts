import { isRequest } from '../../consensus/index.ts';
import type { Message, MessageBody, NodeId } from '../../consensus/state/types.ts';
import type { EventQueue } from './event-queue.ts';
import type { SimulationOptions } from './options.ts';
import { mixSeed, Random } from './random.ts';

type Link = {
  readonly random: Random;
  /** The number of active faults that block this link. */
  blockCount: number;
  /** The number of active faults that keep the link's sender from dialling its receiver. */
  dialBlockCount: number;
  extraLoss: number;
  extraDelayMs: number;
  /** Whether the link drops messages that carry log entries. Other messages pass. */
  dropsEntries: boolean;
  /** Incremented on each connection reset, which drops the messages in flight. */
  connection: number;
  /** Whether the destination refused a connection and has not accepted one since. */
  isRefused: boolean;
  /** The latest arrival time on each stream. Each message type has its own stream. */
  readonly lastArrivalMs: Map<MessageBody['type'], number>;
};

/** A server as seen by the network. */
export type NetworkNode = {
  readonly id: NodeId;
  /** Whether the machine is up but the process is down, so that connections are refused. */
  readonly refusesConnections: boolean;
  connectionRefused(peer: NodeId): void;
};

/**
 * The maximum message loss rate while liveness is being checked. It is low because gRPC loses
 * messages only when a connection is reset.
 */
const stableLossRateMax = 0.02;

/** The probability that a message may overtake earlier ones when reordering is enabled. */
const reorderProbability = 0.1;

/**
 * `closed`: neither a server nor a client can dial the port, but the server's own connections work.
 * `losesLargeMessages`: commands and padded requests neither reach the server nor leave it.
 */
export type PortFault = 'closed' | 'losesLargeMessages';

/** The machines on which the shipped clients run. */
export const clientIds = ['c0', 'c1'] as [NodeId, NodeId];

export type NetworkTotals = { sent: number; lost: number; duplicated: number };

/**
 * Simulates one-way links between servers, with delay, reordering, loss, duplication and
 * partitions. A request and its reply need a connection that the requester can dial.
 */
export class Network {
  readonly totals: NetworkTotals = { sent: 0, lost: 0, duplicated: 0 };
  readonly #options: SimulationOptions;
  readonly #queue: EventQueue;
  readonly #deliver: (message: Message) => void;
  readonly #links = new Map<string, Link>();
  readonly #nodes = new Map<NodeId, NetworkNode>();
  /** The active faults of servers' ports. */
  readonly #portFaults = new Set<{ readonly id: NodeId; readonly fault: PortFault }>();
  #isStable = false;

  constructor(options: SimulationOptions, queue: EventQueue, deliver: (message: Message) => void) {
    this.#options = options;
    this.#queue = queue;
    this.#deliver = deliver;
  }

  join(node: NetworkNode): void {
    this.#nodes.set(node.id, node);
  }

  get isStable(): boolean {
    return this.#isStable;
  }

  /** Stops reordering and limits message loss. Liveness depends on this, but safety does not. */
  stabilize(): void {
    this.#isStable = true;
  }

  send(nowMs: number, message: Message): void {
    const { from, to } = message.envelope;
    const link = this.#link(from, to);
    const { duplication } = this.#options.network;
    const loss = Math.min(this.#options.network.loss, this.#isStable ? stableLossRateMax : 1);
    this.totals.sent += 1;
    if (this.#isDropped(link, message) || link.random.chance(loss + link.extraLoss)) {
      this.totals.lost += 1;
      return;
    }
    this.#transmit(nowMs, link, message);
    if (!link.random.chance(duplication)) return;
    this.totals.duplicated += 1;
    this.#transmit(nowMs, link, message);
  }

  block(from: NodeId, to: NodeId): void {
    const link = this.#link(from, to);
    link.blockCount += 1;
    link.connection += 1;
  }

  unblock(from: NodeId, to: NodeId): void {
    this.#link(from, to).blockCount -= 1;
  }

  isBlocked(from: NodeId, to: NodeId): boolean {
    return this.#link(from, to).blockCount > 0;
  }

  /** Drops the connections that `from` opens to `to`. Returns a function that ends the fault. */
  blockDial(from: NodeId, to: NodeId): () => void {
    const link = this.#link(from, to);
    link.dialBlockCount += 1;
    return () => {
      link.dialBlockCount -= 1;
    };
  }

  /** Returns a function that ends the fault. */
  breakPort(id: NodeId, fault: PortFault): () => void {
    const portFault = { id, fault };
    this.#portFaults.add(portFault);
    return () => void this.#portFaults.delete(portFault);
  }

  /** Whether a request of `from` reaches `to` now, and its reply returns. */
  canDial(from: NodeId, to: NodeId): boolean {
    return !this.isBlocked(from, to) && !this.isBlocked(to, from) && !this.#isDialBlocked(from, to);
  }

  /** Whether the network lets a client's small requests reach the server now. */
  canClientDial(id: NodeId): boolean {
    return !this.#hasPortFault(id, 'closed');
  }

  /** Like `canClientDial`, for a write. Every write counts as a large message. */
  canClientWrite(id: NodeId): boolean {
    return this.canClientDial(id) && !this.#hasPortFault(id, 'losesLargeMessages');
  }

  reset(from: NodeId, to: NodeId): void {
    this.#link(from, to).connection += 1;
  }

  degrade(from: NodeId, to: NodeId, degradation: { loss: number; delayMs: number }): void {
    const link = this.#link(from, to);
    link.extraLoss = degradation.loss;
    link.extraDelayMs = degradation.delayMs;
  }

  setDropsEntries(from: NodeId, to: NodeId, dropsEntries: boolean): void {
    this.#link(from, to).dropsEntries = dropsEntries;
  }

  #isDropped(link: Link, { envelope: { from, to }, body }: Message): boolean {
    if (link.blockCount > 0) return true;
    if (isRequest(body) ? this.#isDialBlocked(from, to) : this.#isDialBlocked(to, from))
      return true;
    if (link.dropsEntries && 'entries' in body && body.entries.length > 0) return true;
    return (
      (this.#hasPortFault(from, 'losesLargeMessages') ||
        this.#hasPortFault(to, 'losesLargeMessages')) &&
      isLarge(body)
    );
  }

  #isDialBlocked(from: NodeId, to: NodeId): boolean {
    return this.#link(from, to).dialBlockCount > 0 || this.#hasPortFault(to, 'closed');
  }

  #hasPortFault(id: NodeId, fault: PortFault): boolean {
    for (const active of this.#portFaults)
      if (active.id === id && active.fault === fault) return true;
    return false;
  }

  #transmit(nowMs: number, link: Link, message: Message): void {
    const { delayMs, jitterMs, isOrdered } = this.#options.network;
    const latencyMs = delayMs + link.extraDelayMs + link.random.next() * jitterMs;
    const { connection } = link;
    const { type } = message.body;
    const keepsOrder = isOrdered || this.#isStable || !link.random.chance(reorderProbability);
    const earliestMs = keepsOrder ? (link.lastArrivalMs.get(type) ?? 0) : 0;
    const arrivalMs = Math.max(nowMs + latencyMs, earliestMs);
    if (keepsOrder) link.lastArrivalMs.set(type, arrivalMs);
    this.#queue.push(arrivalMs, () => {
      if (link.connection === connection) {
        this.#notifyIfRefused(message, link, arrivalMs + latencyMs);
        this.#deliver(message);
      } else this.totals.lost += 1;
    });
  }

  /** Notifies the sender once if the destination refuses connections. */
  #notifyIfRefused(
    { envelope: { from, to } }: Message,
    link: Link,
    refusalArrivalMs: number,
  ): void {
    const isRefused = this.#nodes.get(to)?.refusesConnections === true;
    if (isRefused && !link.isRefused && !this.isBlocked(to, from)) {
      this.#queue.push(refusalArrivalMs, () => {
        if (link.isRefused) this.#nodes.get(from)?.connectionRefused(to);
      });
    }
    link.isRefused = isRefused;
  }

  #link(from: NodeId, to: NodeId): Link {
    const key = `${from} ${to}`;
    const existingLink = this.#links.get(key);
    if (existingLink !== undefined) return existingLink;
    const serverIndex = (id: NodeId): number => Number(id.slice(1));
    const link: Link = {
      random: new Random(mixSeed(this.#options.seed, 3, serverIndex(from), serverIndex(to))),
      blockCount: 0,
      dialBlockCount: 0,
      extraLoss: 0,
      extraDelayMs: 0,
      dropsEntries: false,
      connection: 0,
      isRefused: false,
      lastArrivalMs: new Map(),
    };
    this.#links.set(key, link);
    return link;
  }
}

const isLarge = (body: MessageBody): boolean =>
  body.type === 'pullBatch'
    ? body.entries.some(({ kind }) => kind === 'command')
    : body.type === 'pullEntries' && body.isPadded === true;
