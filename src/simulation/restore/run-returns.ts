import type { ClusterClient } from '../../client/cluster-client.ts';
import { createClusterId } from '../../common/cluster-lineage.ts';
import { encodeUtf8 } from '../../common/codec/byte-string.ts';
import { sleep } from '../../common/platform/abort.ts';
import { system } from '../../common/platform/system.ts';
import type { NodeId } from '../../common/types.ts';
import { isRequest } from '../../consensus/index.ts';
import type { Message } from '../../consensus/state/types.ts';
import { getState } from '../../machines/contract/draft.ts';
import { keysSlot } from '../../machines/kv/state.ts';
import { singleOperation } from '../../machines/runtime/transaction.ts';
import { claimsReplacement } from '../../server/lifecycle/replacement.ts';
import { getOutcome } from '../clients/application.ts';
import { connectShippedClient, type ShippedClient } from '../clients/connect.ts';
import type { Hop } from '../clients/connection.ts';
import { withVirtualSystem } from '../clients/virtual-system.ts';
import type { SimulatedProcess } from '../cluster/process.ts';
import type { SimulatedServer } from '../cluster/server.ts';
import { Coverage } from '../core/coverage.ts';
import { assertInvariant } from '../core/failure.ts';
import { clientIds } from '../core/network.ts';
import type { SimulationOptions } from '../core/options.ts';
import { Random } from '../core/random.ts';
import { chooseBaseOptions } from '../options-for-seed.ts';
import { type Backup, Generation } from './generation.ts';
import { Timeline } from './timeline.ts';

/** A client polls one server per second. */
const pollIntervalMs = 1000;
/** A new client hears from the successor this much later than from the old servers. */
const successorLagMs = 40;

/**
 * Cuts the power of a cluster, recovers it once or twice from one server, and brings the old servers
 * back. Throws `SimulationFailure` if they acknowledge a write while the successor is reachable.
 */
export async function runReturns(seed: number): Promise<Coverage> {
  const site = new Site(seed);
  await withVirtualSystem(site.original.env, () => site.run());
  return site.coverage;
}

const getClusterId = ({ disk }: SimulatedServer): string | undefined => disk.config?.clusterId;

/** Machines with fixed addresses, each of which holds a server of one of several clusters. */
class Site {
  readonly coverage = new Coverage();
  readonly original: Generation;
  readonly #timeline = new Timeline();
  readonly #random: Random;
  readonly #options: SimulationOptions;
  readonly #machines = new Map<NodeId, SimulatedServer>();
  readonly #clients: ShippedClient[] = [];
  readonly #stopping = new AbortController();
  /** A machine that the clients reach, but the other machines do not. */
  #isolated: NodeId | undefined;
  /** The server that must have every write that starts from `sinceMs` on. */
  #expected: { readonly server: SimulatedServer; readonly sinceMs: number } | undefined;
  #generationCount = 0;
  #writeCount = 0;
  #acknowledgedCount = 0;

  constructor(seed: number) {
    this.#random = new Random(seed, 78);
    const options = chooseBaseOptions(seed, new Random(seed));
    this.#options = {
      ...options,
      timings: { ...options.timings, clockDriftMax: options.clockDrift },
      // An old server gets one election timeout to reach its peers, as TCP does without a fault.
      network: { ...options.network, loss: 0 },
      faultKinds: [],
    };
    this.original = this.#addGeneration();
    for (const server of this.original.servers) this.#machines.set(server.id, server);
  }

  async run(): Promise<void> {
    try {
      for (const server of this.original.servers) server.start();
      // This client outlives the recoveries, and has adopted the old cluster's ID.
      this.#keepWriting(this.#connect(clientIds[0]));
      await this.#awaitWrites('the first cluster');
      await this.#bringBack(await this.#recoverAfterOutage());
    } finally {
      this.#stopping.abort();
      for (const client of this.#clients) client.close();
    }
  }

  /** A second recovery uses the first one's directory, or that of another old server. */
  async #recoverAfterOutage(): Promise<SimulatedServer> {
    const backups = new Map<SimulatedServer, Backup>();
    for (const server of this.original.servers) backups.set(server, await this.#backUp(server));
    const [originalId] = this.original.servers.map(getClusterId);
    for (const server of this.original.servers) server.crash(false);
    const recoverAny = (): Promise<SimulatedServer> => {
      const [server, backup] = [...backups][this.#random.below(backups.size)] ?? [];
      assertInvariant(server !== undefined && backup !== undefined, 'no old server is left');
      backups.delete(server);
      return this.#recover(server.id, backup, originalId, system.wallNow());
    };
    const first = await recoverAny();
    if (this.#random.chance(0.4)) return first;
    first.start();
    await this.#awaitWrites('the first successor');
    const [backup, firstId] = [await this.#backUp(first), getClusterId(first)];
    const isSameDirectory = this.#random.chance(0.5);
    if (isSameDirectory || this.#random.chance(0.3)) first.crash(false);
    else this.coverage.increment('first successor kept running');
    this.coverage.increment(
      `recovered again from ${isSameDirectory ? 'the same' : 'another'} server`,
    );
    // A direct successor needs no correct clock.
    return await (isSameDirectory ? this.#recover(first.id, backup, firstId, 0) : recoverAny());
  }

  async #bringBack(successor: SimulatedServer): Promise<void> {
    const { electionTimeoutMs } = this.#options.timings;
    const oldServers = [...this.#machines.values()].filter(server => server !== successor);
    // A first successor has no other members, so only the clients can avoid it.
    const oldMembers = oldServers.filter(server => this.original.servers.includes(server));
    const order = this.#random.pick([
      'successor first',
      'old servers first',
      'partitioned',
    ] as const);
    this.coverage.increment(order);
    if (order === 'partitioned') this.#isolated = successor.id;
    if (order === 'old servers first') {
      for (const server of oldMembers) server.start();
      await this.#timeline.runFor(5 * electionTimeoutMs);
    }
    successor.start();
    // Every server and client gets one turn at each address.
    await this.#timeline.runFor(5 * electionTimeoutMs + 2 * this.#machines.size * pollIntervalMs);
    this.#expected = { server: successor, sinceMs: this.#timeline.now() };
    for (const server of oldServers) {
      const hasStarted = order === 'old servers first' && oldMembers.includes(server);
      if (!hasStarted && server.process === undefined) server.start();
    }
    await this.#timeline.runFor(this.#random.between(0, 6) * electionTimeoutMs);
    this.#startNewClient(successor);
    await this.#timeline.runFor(6 * electionTimeoutMs);
    await this.#awaitWrites('the successor');
    if (order === 'partitioned') {
      if (oldMembers.some(({ isLeader }) => isLeader))
        this.coverage.increment('old leader avoided');
      this.#isolated = undefined;
    }
    const haveStopped = (): boolean => oldMembers.every(({ process }) => process === undefined);
    await this.#timeline.runFor(20 * electionTimeoutMs, haveStopped);
    assertInvariant(haveStopped(), 'an old server still runs beside the successor');
    assertInvariant(successor.isLeader, 'the successor has stopped');
  }

  #startNewClient(successor: SimulatedServer): void {
    const cluster = this.#connect(clientIds[1]);
    this.#keepWriting(cluster);
    // With more jitter, the successor may answer after the client has stopped waiting for it.
    if (this.#options.network.jitterMs > successorLagMs / 10) return;
    void cluster.fetchClusterId().then(id => {
      if (id !== getClusterId(successor)) this.#timeline.fail(`a new client has adopted ${id}`);
    });
  }

  /** Does what `gossip-raft recover` does. The server stays down. */
  async #recover(
    id: NodeId,
    backup: Backup,
    previousId: string | undefined,
    wallMs: number,
  ): Promise<SimulatedServer> {
    const generation = this.#addGeneration();
    await generation.restore(backup);
    const server = generation.servers.find(candidate => candidate.id === id);
    assertInvariant(server !== undefined, `there is no server ${id}`);
    const { directoryId } = server;
    server.disk.persistConfig({
      clusterId: createClusterId(previousId, wallMs, system.randomUUID()),
      id: { term: backup.position.term, version: 1 },
      members: [
        { id, address: `${id}:1`, directoryId, hasMoved: false, isVoter: true, isLeaving: false },
      ],
    });
    this.#machines.set(id, server);
    return server;
  }

  #addGeneration(): Generation {
    const deliver = (message: Message): void => this.#deliver(generation, message);
    const surroundings = { timeline: this.#timeline, deliver };
    const number = this.#generationCount;
    const generation = new Generation(number, this.#options, this.coverage, surroundings);
    this.#generationCount += 1;
    return generation;
  }

  #deliver({ servers }: Generation, message: Message): void {
    const { from, to } = message.envelope;
    const [sender, receiver] = [servers.find(({ id }) => id === from), this.#machines.get(to)];
    if (sender === undefined || receiver?.process === undefined) return;
    if (from === this.#isolated || to === this.#isolated) return;
    if (servers.includes(receiver)) receiver.receive(message);
    else if (isRequest(message.body)) this.#reject(sender, receiver.process);
  }

  /** Like the transport, a server of another cluster rejects a request with its own ID. */
  #reject(sender: SimulatedServer, receiver: SimulatedProcess): void {
    const { cluster, identity } = receiver.host.host.view();
    const [{ clusterId }, { id }] = [cluster, identity];
    const { process } = sender;
    process?.after(this.#options.network.delayMs, () => {
      if (clusterId === undefined) return;
      const answer = { server: id, clusterId, address: `${id}:1`, isAnswer: true };
      if (!claimsReplacement(process.host.host.view(), answer)) return;
      this.coverage.increment(`old ${sender.isLeader ? 'leader' : 'server'} stopped`);
      sender.crash(true);
    });
  }

  #connect(client: NodeId): ClusterClient {
    const machines = this.#machines;
    const hops = [...machines.keys()].map(
      (id): Hop => ({
        id,
        get process() {
          return machines.get(id)?.process;
        },
        get refusesConnections() {
          return machines.get(id)?.refusesConnections === true;
        },
      }),
    );
    const { delayMs, jitterMs } = this.#options.network;
    const getDelayFactor = (id: NodeId): number =>
      id === this.#expected?.server.id ? 1 + successorLagMs / 2 / (delayMs + jitterMs) : 1;
    const shipped = connectShippedClient(client, hops, this.original.env, { getDelayFactor });
    this.#clients.push(shipped);
    return shipped.cluster;
  }

  #keepWriting(cluster: ClusterClient): void {
    const { signal } = this.#stopping;
    const writeAll = async (): Promise<void> => {
      while (!signal.aborted) {
        await this.#write(cluster);
        await sleep(this.#options.timings.electionTimeoutMs / 2, signal);
      }
    };
    writeAll().catch(error => this.#timeline.fail(`${error}`));
  }

  async #write(cluster: ClusterClient): Promise<void> {
    this.#writeCount += 1;
    const [key, startedAtMs] = [encodeUtf8(`key ${this.#writeCount}`), this.#timeline.now()];
    const timeoutMs = 5 * this.#options.timings.electionTimeoutMs;
    const transaction = singleOperation({ op: 'keys.add', key, by: 1 });
    const response = await cluster.transact(transaction, { timeoutMs }).catch(getOutcome);
    if (typeof response === 'string' || response.result.type !== 'done') return;
    this.#acknowledgedCount += 1;
    if (this.#expected === undefined || startedAtMs < this.#expected.sinceMs) return;
    const { states = {} } = this.#expected.server.process?.host.applyLoop.state ?? {};
    assertInvariant(
      getState(states, keysSlot).keys.has(key),
      `an old cluster acknowledged "${key}" while its successor was reachable`,
    );
  }

  async #awaitWrites(cluster: string): Promise<void> {
    const goal = this.#acknowledgedCount + 3;
    const isDone = (): boolean => this.#acknowledgedCount >= goal;
    await this.#timeline.runFor(60 * pollIntervalMs, isDone);
    assertInvariant(isDone(), `liveness: ${cluster} did not serve the clients`);
  }

  async #backUp(server: SimulatedServer): Promise<Backup> {
    let backup: Backup | undefined;
    while (backup === undefined) {
      this.original.backUp(server, result => {
        backup = result;
      });
      await this.#timeline.runFor(this.#options.timings.heartbeatIntervalMs);
    }
    return backup;
  }
}
