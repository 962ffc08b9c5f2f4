import { getVoters, isMember, isMembershipStable } from '../../consensus/state/quorum.ts';
import type { Environment } from '../cluster/environment.ts';
import type { SimulatedServer } from '../cluster/server.ts';
import { noSlowness } from '../cluster/slowness.ts';
import { clientIds, type Network } from '../core/network.ts';
import { isStorageFaultKind, type PathFaultKind, type StorageFaultKind } from '../core/options.ts';
import { Random } from '../core/random.ts';
import type { Fault } from './fault-plan.ts';
import { freezeAfterPauses } from './freeze-after-pauses.ts';
import { findLatestLeader, type SimulatedOperator } from './operator.ts';

type StorageFaults = {
  canSpare(): boolean;
  inject(kind: StorageFaultKind, server: SimulatedServer, chance: number): (() => void) | undefined;
};

/** Injects server, disk and network faults, and repairs them later. */
export class FaultInjector {
  readonly #env: Environment;
  readonly #network: Network;
  readonly #servers: readonly SimulatedServer[];
  readonly #operator: SimulatedOperator;
  readonly #storageFaults: StorageFaults | undefined;
  /** The undo function of each active fault. */
  readonly #pendingRepairs = new Set<() => void>();
  #suspendedUntilMs = 0;
  /**
   * Whether a fault has made a data directory unusable. No other server may then lose data, because
   * the cluster needs them all to replace that directory.
   */
  #hasUnusableDisk = false;

  constructor(
    servers: readonly SimulatedServer[],
    operator: SimulatedOperator,
    env: Environment,
    storageFaults?: StorageFaults,
  ) {
    this.#storageFaults = storageFaults;
    this.#servers = servers;
    this.#operator = operator;
    this.#env = env;
    this.#network = env.network;
  }

  inject(fault: Fault): void {
    // Inject no faults until a rollback is detected, because detection needs reachable peers.
    const { now } = this.#env;
    if (now() < this.#suspendedUntilMs || this.#servers.some(node => node.diskHealth.isUndetected))
      return;
    const { server, other: otherServer } = this.#pickTargets(fault);
    if (server === undefined || otherServer === undefined) return;
    this.#env.coverage.increment(`fault: ${fault.kind}`);
    const undo = this.#applyFault(fault, server, otherServer);
    if (undo === undefined) return;
    const repair = (): void => {
      if (this.#pendingRepairs.delete(repair)) undo();
    };
    this.#pendingRepairs.add(repair);
    if (fault.lastsWhile === undefined)
      this.#env.queue.push(this.#env.now() + fault.durationMs, repair);
  }

  /** Picks the servers a fault affects. About half of all faults target the leader. */
  #pickTargets({ server, other, chance: randomFraction, kind, lastsWhile }: Fault): {
    server: SimulatedServer | undefined;
    other: SimulatedServer | undefined;
  } {
    const leaderIndex = this.#servers.findIndex(({ isLeader }) => isLeader);
    const isLeaderFault = ['isolateLeader', 'transferLeadership', 'changeSides'].includes(kind);
    const targetsLeader =
      leaderIndex >= 0 && (lastsWhile !== undefined || isLeaderFault || randomFraction < 0.4);
    const index = targetsLeader ? leaderIndex : server;
    const otherIndex = other === index ? (other + 1) % this.#servers.length : other;
    return { server: this.#servers[index], other: this.#servers[otherIndex] };
  }

  /** Injects a fault and returns its undo function, if it needs one. */
  #applyFault(
    { kind, chance: randomFraction }: Fault,
    server: SimulatedServer,
    otherServer: SimulatedServer,
  ): (() => void) | undefined {
    switch (kind) {
      case 'powerLoss':
      case 'kill':
        server.crash(kind === 'kill');
        return () => server.start();
      case 'crashBetweenEffects':
        server.scheduleCrash(randomFraction);
        return () => server.start();
      case 'pause':
        server.pause();
        return () => server.resume();
      case 'sleep':
        server.suspend();
        return () => server.resume();
      case 'freezeAfterPauses':
        return freezeAfterPauses(server, this.#servers, this.#env, randomFraction);
      case 'slowServers':
        return this.#slowDown(server, randomFraction);
      case 'setClock':
        server.setWallClock();
        return undefined;
      case 'cutLink':
        return this.#blockLinks(bothDirections(server, otherServer));
      case 'cutOneWay':
        // A firewall may refuse connections instead of dropping packets, so a live server looks
        // dead.
        if (randomFraction < 0.5) server.connectionRefused(otherServer.id);
        return this.#blockLinks([[server, otherServer]]);
      case 'isolateLeader':
        return this.#blockLinks(
          this.#listPeers(server).flatMap(peer => bothDirections(server, peer)),
        );
      case 'partition':
        return this.#partition(randomFraction);
      case 'resetLink':
      case 'lossyLink':
      case 'slowLink':
      case 'blockDial':
      case 'closePort':
      case 'loseLargeMessages':
      case 'cutClient':
        return this.#applyLinkFault(kind, server, otherServer, randomFraction);
      case 'changeSides':
        return this.#isolateFollowerThenLeader(otherServer, randomFraction);
      case 'transferLeadership':
        server.transferLeadership();
        return randomFraction < 0.5 ? this.#isolateSoon(server, randomFraction) : undefined;
      case 'changeMembers':
        this.#operator.change(server, otherServer, randomFraction);
        return undefined;
      case 'diverge':
        this.#diverge(server, randomFraction);
        return undefined;
      case 'mixUp':
        // A server that has not bootstrapped yet cannot distinguish the two clusters.
        if (!this.#servers.every(({ hasJoined }) => hasJoined)) return undefined;
        return this.#env.misroute(server.id);
      default:
        return isStorageFaultKind(kind)
          ? this.#storageFaults?.inject(kind, server, randomFraction)
          : this.#applyDiskFault(kind, server, randomFraction);
    }
  }

  #applyLinkFault(
    kind: 'resetLink' | 'lossyLink' | 'slowLink' | 'cutClient' | PathFaultKind,
    server: SimulatedServer,
    otherServer: SimulatedServer,
    randomFraction: number,
  ): (() => void) | undefined {
    switch (kind) {
      case 'resetLink':
        this.#resetConnections(server, otherServer);
        return undefined;
      case 'lossyLink':
        if (randomFraction < 0.4) return this.#dropEntries(server);
        return this.#degradeLink(server, otherServer, { loss: 0.3, delayMs: 0 });
      case 'slowLink': {
        const delayMs = this.#env.options.timings.electionTimeoutMs * randomFraction;
        return this.#degradeLink(server, otherServer, { loss: 0, delayMs });
      }
      case 'blockDial':
        return this.#redialAfter(this.#network.blockDial(otherServer.id, server.id), server, [
          otherServer,
        ]);
      case 'cutClient':
        return this.#network.blockDial(
          new Random(randomFraction * 2 ** 31).pick(clientIds),
          server.id,
        );
      case 'closePort':
        return this.#redialAfter(this.#network.breakPort(server.id, 'closed'), server);
      case 'loseLargeMessages':
        return this.#network.breakPort(server.id, 'losesLargeMessages');
    }
  }

  /** Returns a function that calls `undo`, and then connects the peers to `server` again. */
  #redialAfter(
    undo: () => void,
    server: SimulatedServer,
    peers = this.#listPeers(server),
  ): () => void {
    return () => {
      undo();
      for (const peer of peers)
        if (this.#network.canDial(peer.id, server.id)) peer.connected(server.id);
    };
  }

  /** Slows the steps, syncs or entries of one server or of all. */
  #slowDown(server: SimulatedServer, randomFraction: number): () => void {
    const random = new Random(Math.floor(randomFraction * 2 ** 31));
    const { heartbeatIntervalMs, electionTimeoutMs } = this.#env.options.timings;
    const draw = (maxMs: number): number => (random.chance(0.5) ? random.between(0, maxMs) : 0);
    const slowness = {
      stepMs: draw(heartbeatIntervalMs / 4),
      syncMs: draw(electionTimeoutMs),
      applyMs: draw(heartbeatIntervalMs),
    };
    const servers = random.chance(0.5) ? this.#servers : [server];
    for (const slowServer of servers) slowServer.slowness = slowness;
    return () => {
      for (const slowServer of servers) slowServer.slowness = noSlowness;
    };
  }

  #applyDiskFault(
    kind: 'slowDisk' | 'wipe' | 'loseLog' | 'olderDisk' | 'loseSnapshot',
    server: SimulatedServer,
    randomFraction: number,
  ): (() => void) | undefined {
    switch (kind) {
      case 'slowDisk':
        server.slowDown(1 + 50 * randomFraction);
        return () => server.slowDown(1);
      case 'wipe':
        return this.#wipe(server);
      case 'loseLog':
        if (!this.#mayLoseData(server)) return undefined;
        server.loseLog(randomFraction);
        return () => server.start();
      case 'olderDisk':
        this.#invalidateDirectory(server, randomFraction);
        return undefined;
      case 'loseSnapshot':
        if (!this.#mayLoseData(server)) return undefined;
        server.loseSnapshot();
        return () => server.start();
    }
  }

  /**
   * Corrupts a server's metadata or rolls back its data directory. A rolled-back server has
   * forgotten its votes, and only peers that saw its latest incarnation can detect that. The fault
   * is therefore injected only if all peers saw it, and other faults are suspended until detection.
   */
  #invalidateDirectory(server: SimulatedServer, randomFraction: number): void {
    const { now, queue, options } = this.#env;
    const restartsAgo = randomFraction < 0.45 ? 1 : 2;
    if (!this.#mayLoseData(server) || !server.hasCopy(restartsAgo)) return;
    const { electionTimeoutMs } = options.timings;
    this.#suspendedUntilMs = now() + 2 * electionTimeoutMs;
    this.repairAll();
    for (const node of this.#servers) node.scheduleCrash(undefined);
    queue.push(now() + electionTimeoutMs, () => {
      if (now() > options.stormMs || !this.#canPeersDetectRollback(server)) return;
      this.#hasUnusableDisk = true;
      if (randomFraction > 0.65) {
        server.loseMetadata();
        return;
      }
      this.#env.coverage.increment('disk rolled back');
      server.rollBack(restartsAgo);
      // Sometimes restart the peers too, to test that they can still reveal the rollback
      // afterwards.
      const restartsPeers = (10 * randomFraction) % 1 < 0.5;
      if (restartsPeers) for (const other of this.#listPeers(server)) other.crash(true);
      server.start();
      for (const other of this.#listPeers(server)) other.start();
      // Drop the connections to the old process.
      for (const other of this.#listPeers(server)) this.#resetConnections(server, other);
    });
  }

  /** Damages a server's memory or snapshot, and disturbs the server at about the time of its repair. */
  #diverge(server: SimulatedServer, randomFraction: number): void {
    const { now, queue, options, coverage } = this.#env;
    const { process, planted, replica } = server;
    if (process === undefined || replica === undefined || !this.#mayLoseData(server)) return;
    const random = new Random(Math.floor(randomFraction * 2 ** 31));
    const voterRole = server.isLeader ? 'leader' : 'follower';
    const isVoter = getVoters(replica.config).some(({ id }) => id === server.id);
    coverage.increment(`divergence planted on a ${isVoter ? voterRole : 'non-voter'}`);
    if (random.chance(0.7)) {
      planted.plantInMemory(process.host.applyLoop.state, random.pick([0, 0, 1] as const));
    } else {
      server.crash(true);
      planted.plantInSnapshot();
      server.start();
    }
    const { electionTimeoutMs } = options.timings;
    const atMs = now() + random.between(1, 6) * electionTimeoutMs;
    const index = this.#servers.indexOf(server);
    const disturbance: Fault = {
      atMs,
      kind: random.pick([
        'crashBetweenEffects',
        'powerLoss',
        'kill',
        'partition',
        'cutLink',
      ] as const),
      server: index,
      other: index,
      durationMs: random.between(0.1, 2) * electionTimeoutMs,
      chance: random.between(0.4, 1),
    };
    if (atMs < options.stormMs) queue.push(atMs, () => this.inject(disturbance));
  }

  #canPeersDetectRollback(server: SimulatedServer): boolean {
    const { config } = findLatestLeader(this.#servers) ?? {};
    return (
      this.#mayLoseData(server) &&
      config !== undefined &&
      isMembershipStable(config) &&
      this.#servers.every(node => isMember(config, node)) &&
      this.#listPeers(server).every(other => other.knowsIncarnationOf(server))
    );
  }

  #listPeers(server: SimulatedServer): SimulatedServer[] {
    return this.#servers.filter(peer => peer !== server);
  }

  #blockLinks(links: readonly (readonly [SimulatedServer, SimulatedServer])[]): () => void {
    for (const [from, to] of links) this.#network.block(from.id, to.id);
    return () => {
      for (const [from, to] of links) this.#network.unblock(from.id, to.id);
      for (const [from, to] of links) {
        if (!this.#network.isBlocked(from.id, to.id)) from.connected(to.id);
      }
    };
  }

  /**
   * Isolates a follower and then the leader, so that the remaining servers disagree about when they
   * last heard from the leader. May also restart the servers that heard from it most recently.
   */
  #isolateFollowerThenLeader(follower: SimulatedServer, randomFraction: number): () => void {
    const undo = this.#blockLinks(
      this.#listPeers(follower).flatMap(peer => bothDirections(follower, peer)),
    );
    return () => {
      undo();
      const leader = this.#servers.find(({ isLeader }) => isLeader);
      if (leader === undefined || leader === follower) return;
      const index = this.#servers.indexOf(leader);
      const durationMs = 2 * this.#env.options.timings.electionTimeoutMs;
      const fault = {
        atMs: this.#env.now(),
        durationMs,
        chance: randomFraction,
        server: index,
        other: index,
      };
      this.inject({ ...fault, kind: 'isolateLeader' });
      if (randomFraction > 0.5) return;
      for (const server of this.#listPeers(leader).filter(peer => peer !== follower)) {
        server.crash(true);
        server.start();
      }
    };
  }

  /** Isolates the server after a short delay, to interrupt an operation in progress. */
  #isolateSoon(server: SimulatedServer, randomFraction: number): () => void {
    const delayMs = 0.4 * randomFraction * this.#env.options.timings.electionTimeoutMs;
    let isRepaired = false;
    let undo: (() => void) | undefined;
    this.#env.queue.push(this.#env.now() + delayMs, () => {
      if (!isRepaired)
        undo = this.#blockLinks(
          this.#listPeers(server).flatMap(peer => bothDirections(server, peer)),
        );
    });
    return () => {
      isRepaired = true;
      undo?.();
    };
  }

  /**
   * Partitions the servers into two groups. The bits of `randomFraction` assign each server to a
   * group. In a large cluster, the pattern repeats.
   */
  #partition(randomFraction: number): () => void {
    const bitCount = Math.min(this.#servers.length, 31);
    const groupBitmask = Math.floor(randomFraction * 2 ** bitCount);
    const isInSecondGroup = (server: SimulatedServer): boolean =>
      ((groupBitmask >> (this.#servers.indexOf(server) % bitCount)) & 1) === 1;
    const firstGroup = this.#servers.filter(server => !isInSecondGroup(server));
    const secondGroup = this.#servers.filter(isInSecondGroup);
    return this.#blockLinks(
      firstGroup.flatMap(node => secondGroup.flatMap(peer => bothDirections(node, peer))),
    );
  }

  #resetConnections(server: SimulatedServer, otherServer: SimulatedServer): void {
    for (const [from, to] of bothDirections(server, otherServer)) {
      this.#network.reset(from.id, to.id);
      if (!this.#network.isBlocked(from.id, to.id)) from.connected(to.id);
    }
  }

  #degradeLink(
    server: SimulatedServer,
    otherServer: SimulatedServer,
    degradation: { loss: number; delayMs: number },
  ): () => void {
    for (const [from, to] of bothDirections(server, otherServer))
      this.#network.degrade(from.id, to.id, degradation);
    return () => {
      const noDegradation = { loss: 0, delayMs: 0 };
      for (const [from, to] of bothDirections(server, otherServer))
        this.#network.degrade(from.id, to.id, noDegradation);
    };
  }

  /** Drops the server's outgoing log entries but lets its heartbeats through. */
  #dropEntries(server: SimulatedServer): () => void {
    const setDropping = (dropsEntries: boolean): void => {
      for (const { id } of this.#listPeers(server))
        this.#network.setDropsEntries(server.id, id, dropsEntries);
    };
    setDropping(true);
    return () => setDropping(false);
  }

  /**
   * Returns whether the server may lose data. At most one server may do so at a time, and only if
   * there are three or more voters.
   */
  #mayLoseData(server: SimulatedServer): boolean {
    if (this.#hasUnusableDisk) return false;
    if (this.#storageFaults?.canSpare() === false) return false;
    const isSafe = server.hasJoined && this.#servers.every(({ hasLostData }) => !hasLostData);
    return isSafe && this.#servers.length - (this.#env.options.nonVoterCount ?? 0) >= 3;
  }

  #wipe(server: SimulatedServer): (() => void) | undefined {
    if (!this.#mayLoseData(server)) return undefined;
    server.wipe();
    return () => server.start();
  }

  /** Blocks a link in both directions until `repairAll` is called. */
  blockLink(node: SimulatedServer, peer: SimulatedServer): void {
    this.#pendingRepairs.add(this.#blockLinks(bothDirections(node, peer)));
  }

  repairAll(): void {
    // Repairing one fault may inject another.
    while (this.#pendingRepairs.size > 0) {
      for (const repair of [...this.#pendingRepairs]) {
        repair();
        this.#pendingRepairs.delete(repair);
      }
    }
    for (const server of this.#servers) server.start();
  }
}

const bothDirections = (
  node: SimulatedServer,
  peer: SimulatedServer,
): [SimulatedServer, SimulatedServer][] => [
  [node, peer],
  [peer, node],
];
