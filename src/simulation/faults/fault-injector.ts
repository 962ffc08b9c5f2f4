import { isMember, isSteady } from '../../consensus/state/quorum.ts';
import type { Surroundings } from '../cluster/environment.ts';
import type { SimulatedServer } from '../cluster/server.ts';
import type { Network } from '../core/network.ts';
import type { Fault } from './fault-plan.ts';
import { newestLeader, type SimulatedOperator } from './operator.ts';

/** Injects server, disk and network faults, and repairs them later. */
export class Misfortunes {
  readonly #around: Surroundings;
  readonly #network: Network;
  readonly #servers: readonly SimulatedServer[];
  readonly #operator: SimulatedOperator;
  /** The undo function of each active fault. */
  readonly #repairs = new Set<() => void>();
  #truceUntilMs = 0;
  /**
   * Whether a data directory was made unusable. Replacing it needs all other disks to stay intact.
   */
  #hasGivenUp = false;

  constructor(
    servers: readonly SimulatedServer[],
    operator: SimulatedOperator,
    around: Surroundings,
  ) {
    this.#servers = servers;
    this.#operator = operator;
    this.#around = around;
    this.#network = around.network;
  }

  strike(fault: Fault): void {
    // Inject no faults until a rollback is detected, because detection needs reachable peers.
    const { now } = this.#around;
    if (now() < this.#truceUntilMs || this.#servers.some(one => one.diskAge.isUnknown)) return;
    const { server, other } = this.#involved(fault);
    if (server === undefined || other === undefined) return;
    this.#around.marks.note(`fault: ${fault.kind}`);
    const end = this.#begin(fault, server, other);
    if (end === undefined) return;
    const repair = (): void => {
      if (this.#repairs.delete(repair)) end();
    };
    this.#repairs.add(repair);
    this.#around.queue.push(this.#around.now() + fault.durationMs, repair);
  }

  /** Picks the servers a fault affects. About half of all faults target the leader. */
  #involved({ server, other, chance, kind }: Fault): {
    server: SimulatedServer | undefined;
    other: SimulatedServer | undefined;
  } {
    const leader = this.#servers.findIndex(({ isLeader }) => isLeader);
    const isForLeader = ['isolateLeader', 'transferLeadership', 'changeSides'].includes(kind);
    const isHunt = leader >= 0 && (isForLeader || chance < 0.4);
    const place = isHunt ? leader : server;
    const next = other === place ? (other + 1) % this.#servers.length : other;
    return { server: this.#servers[place], other: this.#servers[next] };
  }

  /** Injects a fault and returns its undo function, if it needs one. */
  #begin(
    { kind, chance }: Fault,
    server: SimulatedServer,
    other: SimulatedServer,
  ): (() => void) | undefined {
    switch (kind) {
      case 'powerLoss':
      case 'kill':
        server.crash(kind === 'kill');
        return () => server.start();
      case 'crashBetweenEffects':
        server.crashSoon(chance);
        return () => server.start();
      case 'pause':
        server.pause();
        return () => server.resume();
      case 'sleep':
        server.fallAsleep();
        return () => server.resume();
      case 'setClock':
        server.setWallClock();
        return undefined;
      case 'cutLink':
        return this.#cut(pair(server, other));
      case 'cutOneWay':
        // A firewall may refuse connections instead of dropping packets, so a live server looks
        // dead.
        if (chance < 0.5) server.connectionRefused(other.id);
        return this.#cut([[server, other]]);
      case 'isolateLeader':
        return this.#cut(this.#others(server).flatMap(peer => pair(server, peer)));
      case 'partition':
        return this.#partition(chance);
      case 'resetLink':
        this.#reset(server, other);
        return undefined;
      case 'lossyLink':
        if (chance < 0.4) return this.#narrow(server);
        return this.#disturb(server, other, { loss: 0.3, delayMs: 0 });
      case 'slowLink': {
        const delayMs = this.#around.options.timings.electionTimeoutMs * chance;
        return this.#disturb(server, other, { loss: 0, delayMs });
      }
      case 'changeSides':
        return this.#changeSides(other, chance);
      case 'transferLeadership':
        server.transferLeadership();
        return chance < 0.5 ? this.#cutOffSoon(server, chance) : undefined;
      case 'changeMembers':
        this.#operator.change(server, other, chance);
        return undefined;
      case 'mixUp':
        // A server that has not bootstrapped yet cannot distinguish the two clusters.
        if (!this.#servers.every(({ hasJoined }) => hasJoined)) return undefined;
        return this.#around.mixUp(server.id);
      default:
        return this.#beginAtDisk(kind, server, chance);
    }
  }

  #beginAtDisk(
    kind: 'slowDisk' | 'wipe' | 'loseLog' | 'olderDisk' | 'loseSnapshot',
    server: SimulatedServer,
    chance: number,
  ): (() => void) | undefined {
    switch (kind) {
      case 'slowDisk':
        server.slowDown(1 + 50 * chance);
        return () => server.slowDown(1);
      case 'wipe':
        return this.#wipe(server);
      case 'loseLog':
        if (!this.#mayLose(server)) return undefined;
        server.loseLog(chance);
        return () => server.start();
      case 'olderDisk':
        this.#giveUp(server, chance);
        return undefined;
      case 'loseSnapshot':
        if (!this.#mayLose(server)) return undefined;
        server.loseSnapshot();
        return () => server.start();
    }
  }

  /**
   * Corrupts a server's metadata or rolls back its data directory. A rolled-back server has
   * forgotten its votes, and only peers that saw its latest incarnation can detect that. The fault
   * is therefore injected only if all peers saw it, and other faults are suspended until detection.
   */
  #giveUp(server: SimulatedServer, chance: number): void {
    const { now, queue, options } = this.#around;
    const boots = chance < 0.45 ? 1 : 2;
    if (!this.#mayLose(server) || !server.hasCopy(boots)) return;
    const { electionTimeoutMs } = options.timings;
    this.#truceUntilMs = now() + 2 * electionTimeoutMs;
    this.mendAll();
    for (const one of this.#servers) one.crashSoon(undefined);
    queue.push(now() + electionTimeoutMs, () => {
      if (now() > options.stormMs || !this.#isKnownToAll(server)) return;
      this.#hasGivenUp = true;
      if (chance > 0.65) {
        server.loseMetadata();
        return;
      }
      this.#around.marks.note('disk rolled back');
      server.putBack(boots);
      // Peers must remember the server's latest incarnation across their own restarts.
      const isAmongRestarts = (10 * chance) % 1 < 0.5;
      if (isAmongRestarts) for (const other of this.#others(server)) other.crash(true);
      server.start();
      for (const other of this.#others(server)) other.start();
      // Drop the connections to the old process.
      for (const other of this.#others(server)) this.#reset(server, other);
    });
  }

  #isKnownToAll(server: SimulatedServer): boolean {
    const { config } = newestLeader(this.#servers) ?? {};
    return (
      this.#mayLose(server) &&
      config !== undefined &&
      isSteady(config) &&
      this.#servers.every(one => isMember(config, one)) &&
      this.#others(server).every(other => other.knowsBootOf(server))
    );
  }

  #others(server: SimulatedServer): SimulatedServer[] {
    return this.#servers.filter(peer => peer !== server);
  }

  #cut(links: readonly (readonly [SimulatedServer, SimulatedServer])[]): () => void {
    for (const [from, to] of links) this.#network.cut(from.id, to.id);
    return () => {
      for (const [from, to] of links) this.#network.mend(from.id, to.id);
      for (const [from, to] of links) {
        if (!this.#network.isCut(from.id, to.id)) from.connected(to.id);
      }
    };
  }

  /**
   * Isolates a follower and then the leader, so that the remaining servers disagree about when they
   * last heard from the leader. May also restart the servers that heard from it most recently.
   */
  #changeSides(away: SimulatedServer, chance: number): () => void {
    const mend = this.#cut(this.#others(away).flatMap(peer => pair(away, peer)));
    return () => {
      mend();
      const leader = this.#servers.find(({ isLeader }) => isLeader);
      if (leader === undefined || leader === away) return;
      const place = this.#servers.indexOf(leader);
      const durationMs = 2 * this.#around.options.timings.electionTimeoutMs;
      const fault = { atMs: this.#around.now(), durationMs, chance, server: place, other: place };
      this.strike({ ...fault, kind: 'isolateLeader' });
      if (chance > 0.5) return;
      for (const server of this.#others(leader).filter(peer => peer !== away)) {
        server.crash(true);
        server.start();
      }
    };
  }

  /** Isolates the server after a short delay, to interrupt an operation in progress. */
  #cutOffSoon(server: SimulatedServer, chance: number): () => void {
    const inMs = 0.4 * chance * this.#around.options.timings.electionTimeoutMs;
    let isOver = false;
    let mend: (() => void) | undefined;
    this.#around.queue.push(this.#around.now() + inMs, () => {
      if (!isOver) mend = this.#cut(this.#others(server).flatMap(peer => pair(server, peer)));
    });
    return () => {
      isOver = true;
      mend?.();
    };
  }

  /** Partitions the servers into two groups. The bits of `chance` assign each server to a group. */
  #partition(chance: number): () => void {
    const groups = Math.floor(chance * 2 ** this.#servers.length);
    const isInSecond = (server: SimulatedServer): boolean =>
      ((groups >> this.#servers.indexOf(server)) & 1) === 1;
    const first = this.#servers.filter(server => !isInSecond(server));
    const second = this.#servers.filter(isInSecond);
    return this.#cut(first.flatMap(one => second.flatMap(two => pair(one, two))));
  }

  #reset(server: SimulatedServer, other: SimulatedServer): void {
    for (const [from, to] of pair(server, other)) {
      this.#network.reset(from.id, to.id);
      if (!this.#network.isCut(from.id, to.id)) from.connected(to.id);
    }
  }

  #disturb(
    server: SimulatedServer,
    other: SimulatedServer,
    extra: { loss: number; delayMs: number },
  ): () => void {
    for (const [from, to] of pair(server, other)) this.#network.disturb(from.id, to.id, extra);
    return () => {
      const none = { loss: 0, delayMs: 0 };
      for (const [from, to] of pair(server, other)) this.#network.disturb(from.id, to.id, none);
    };
  }

  /** Drops the server's outgoing log entries but lets its heartbeats through. */
  #narrow(server: SimulatedServer): () => void {
    const set = (isNarrow: boolean): void => {
      for (const { id } of this.#others(server)) this.#network.narrow(server.id, id, isNarrow);
    };
    set(true);
    return () => set(false);
  }

  /**
   * Returns whether the server may lose data. At most one of three or more servers may do so at a
   * time.
   */
  #mayLose(server: SimulatedServer): boolean {
    if (this.#hasGivenUp) return false;
    const isSafe = server.hasJoined && this.#servers.every(({ isImpaired }) => !isImpaired);
    return isSafe && this.#servers.length >= 3;
  }

  #wipe(server: SimulatedServer): (() => void) | undefined {
    if (!this.#mayLose(server)) return undefined;
    server.wipe();
    return () => server.start();
  }

  /** Blocks a link in both directions until `repairAll` is called. */
  cutLink(one: SimulatedServer, two: SimulatedServer): void {
    this.#repairs.add(this.#cut(pair(one, two)));
  }

  mendAll(): void {
    // Repairing one fault may inject another.
    while (this.#repairs.size > 0) {
      for (const repair of [...this.#repairs]) {
        repair();
        this.#repairs.delete(repair);
      }
    }
    for (const server of this.#servers) server.start();
  }
}

const pair = (one: SimulatedServer, two: SimulatedServer): [SimulatedServer, SimulatedServer][] => [
  [one, two],
  [two, one],
];
