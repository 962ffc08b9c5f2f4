import { view } from '../../consensus/index.ts';
import { isMember, isSteady, memberOf } from '../../consensus/state/quorum.ts';
import type { Replica } from '../../consensus/state/replica.ts';
import type { Config, MemberChange } from '../../consensus/state/types.ts';
import type { Surroundings } from '../cluster/environment.ts';
import type { SimulatedServer } from '../cluster/server.ts';
import { mix, Random } from '../core/random.ts';

/** Returns the leader with the highest term, whose view of the membership is authoritative. */
export function newestLeader(servers: readonly SimulatedServer[]): Replica | undefined {
  const leaders = servers.flatMap(({ replica }) => (replica?.role === 'leader' ? [replica] : []));
  return leaders.sort((a, b) => b.term - a.term)[0];
}

/**
 * Simulates an operator who changes the membership. The operator wipes a disk only if the cluster
 * can spare it, and brings a wiped server back with a `replace` change.
 */
export class SimulatedOperator {
  readonly #servers: readonly SimulatedServer[];
  readonly #around: Surroundings;
  readonly #random: Random;
  #moves = 0;

  constructor(servers: readonly SimulatedServer[], around: Surroundings) {
    this.#servers = servers;
    this.#around = around;
    this.#random = new Random(mix(around.options.seed, 7));
  }

  start(): void {
    const { spareCount, faultKinds } = this.#around.options;
    if (spareCount > 0 || faultKinds.includes('olderDisk')) this.#round();
  }

  /** Requests a membership change for `server`, and sometimes a concurrent one for `other`. */
  change(server: SimulatedServer, other: SimulatedServer, chance: number): void {
    const leader = this.#servers.find(({ isLeader }) => isLeader);
    const asked = leader ?? server;
    const { config } = newestLeader(this.#servers) ?? asked.replica ?? {};
    // A lost disk must be replaced first, because the cluster may need all other voters until then.
    if (config === undefined || !this.#isWhole(config)) return;
    const wanted = this.#wish(server, config, chance);
    asked.changeMembers(wanted);
    // Send a concurrent change, possibly to another server that believes it is the leader.
    const isConcurrent = chance * 10 - Math.floor(chance * 10) < 0.5;
    if (isConcurrent && this.#isWhole(config)) {
      const second = this.#servers.findLast(({ isLeader }) => isLeader) ?? other;
      second.changeMembers(this.#wish(other, config, 1 - chance));
    }
  }

  #wish(server: SimulatedServer, config: Config, chance: number): MemberChange[] {
    const { id } = server;
    const member = memberOf(config, id);
    if (member === undefined || member.isLeaving || chance < 0.1) {
      this.#moves += 1;
      return [{ type: 'put', id, address: `${id}:${this.#moves}` }];
    }
    if (chance < 0.7 || member.directoryId === undefined) return [{ type: 'remove', id }];
    if (this.#isExpendable(server)) this.#wipe(server);
    return [{ type: 'replace', id, directoryId: member.directoryId }];
  }

  /** Periodically restarts, wipes or replaces the servers that need it. */
  #round(): void {
    const { queue, now, options } = this.#around;
    for (const server of this.#servers) this.#lookAfter(server);
    const pauseMs = options.timings.electionTimeoutMs * this.#random.between(1, 3);
    queue.push(now() + pauseMs, () => this.#round());
  }

  #lookAfter(server: SimulatedServer): void {
    const leader = newestLeader(this.#servers);
    if (leader?.config === undefined) return;
    const member = memberOf(leader.config, server.id);
    if (server.hasLeft) {
      // The server reported its removal, so wiping is safe. Some operators restart it anyway.
      if (this.#random.chance(0.5)) this.#wipe(server);
      else server.start();
    } else if (server.diskAge.isFound) {
      // The server reported an unusable directory. Some operators restart it anyway.
      if (this.#random.chance(0.7)) this.#wipe(server);
      else server.start();
    } else if (this.#isLost(server, leader)) {
      // The server rejects the current configuration and asks the operator to wipe it.
      this.#wipe(server);
    } else if (server.isWiped && member?.directoryId !== undefined) {
      const { id } = server;
      if (member.directoryId === server.directoryId) return;
      const { directoryId } = member;
      const asked = this.#servers.find(one => one.id === leader.identity.id);
      asked?.changeMembers([{ type: 'replace', id, directoryId }]);
    }
  }

  /**
   * Returns whether the server was removed while offline and all voters it knew have since left.
   */
  #isLost({ replica, id, directoryId }: SimulatedServer, leader: Replica): boolean {
    const { config } = leader;
    if (config === undefined || replica?.config === undefined || !isSettled(leader)) return false;
    const isNamed = isMember(config, { id, directoryId });
    const sender = leader.identity;
    return (
      !isNamed && this.#isWhole(config) && view(replica).objectionTo(config, sender) === 'unrelated'
    );
  }

  /** Returns whether wiping is safe: the other voters are intact and have all committed entries. */
  #isExpendable(server: SimulatedServer): boolean {
    const leader = newestLeader(this.#servers);
    if (leader === undefined || !isSettled(leader) || leader.identity.id === server.id)
      return false;
    const { config, leadership } = leader;
    if (config === undefined || !this.#isWhole(config)) return false;
    // Pending membership changes must finish first, or another server could leave at the same time.
    const isQuiet = isSteady(config) && leadership?.memberRequests.length === 0;
    return isQuiet && config.members.length >= 3;
  }

  /** Returns whether every voter still has its data directory. */
  #isWhole({ members }: Config): boolean {
    return members.every(
      ({ id, directoryId, isVoter }) =>
        !isVoter || this.#servers.some(one => one.id === id && one.directoryId === directoryId),
    );
  }

  #wipe(server: SimulatedServer): void {
    this.#around.marks.note('disk wiped by the operator');
    // List all servers in its configuration. With only empty servers listed, it would bootstrap a
    // second cluster.
    server.wipe(this.#servers.map(({ id }) => id));
    server.start();
  }
}

const isSettled = (leader: Replica): boolean => view(leader).isConfigInstalled;
