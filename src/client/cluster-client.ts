import { setTimeout as wait } from 'node:timers/promises';
import { unreachable } from '../common/assert.ts';
import { ClusterError } from '../common/errors/cluster-error.ts';
import { parseQuotaError } from '../common/errors/quota-error.ts';
import { type MemberChange, type NodeId, timerMaxMs } from '../common/types.ts';
import { memberOf } from '../consensus/state/quorum.ts';
import type { Config, GossipEntry, Member } from '../consensus/state/types.ts';
import type { Idempotency } from '../machines/runtime/command.ts';
import type { QueryFields, QueryName, WatchName } from '../machines/runtime/registry.ts';
import type { Transaction, TransactionResult } from '../machines/runtime/transaction.ts';
import type { Caller__Output as Caller } from '../transport/generated/gossipraft/Caller.ts';
import type { Counters__Output as Counters } from '../transport/generated/gossipraft/Counters.ts';
import type { Description__Output as Description } from '../transport/generated/gossipraft/Description.ts';
import type { Door } from '../transport/generated/gossipraft/Door.ts';
import type { Figure__Output as Figure } from '../transport/generated/gossipraft/Figure.ts';
import type { Foreigner__Output as Foreigner } from '../transport/generated/gossipraft/Foreigner.ts';
import type { QueueActivity__Output as QueueActivity } from '../transport/generated/gossipraft/QueueActivity.ts';
import { readConfig, readGossipEntry } from '../transport/wire/gossip.ts';
import { reasonOf } from '../transport/wire/validate.ts';
import { clientChecks } from './arguments/client-arguments.ts';
import { LeaderFinder } from './connection/leader-finder.ts';
import { ServerCalls, unreachableServer } from './connection/server-calls.ts';
import type { ServerAddress, ServerConnection } from './connection/server-connection.ts';
import { ServerDirectory } from './connection/server-directory.ts';
import { type WorkListener, WorkStream } from './connection/work-stream.ts';
import type { JournalPage } from './read/journal-page.ts';
import { ask, type Read, type ReadDemand } from './read/query.ts';
import { type ObjectRange, readObjects, readObjectsAt } from './read/read-journal.ts';
import { ClusterWatch, type WatchOptions } from './watch/cluster-watch.ts';
import { changeMembers } from './write/change-members.ts';
import { type CommandAnswer, CommandPipeline } from './write/command-pipeline.ts';

export type ClusterClientOptions = {
  readonly clusterName: string;
  readonly servers: readonly ServerAddress[];
  readonly pendingMaxBytes: number;
  readonly stallMs: number;
  /** Otherwise with the first write: who only reads leaves nothing in the log. */
  readonly connectsAtOnce: boolean;
};

/** One server's own view of the cluster. */
export type ServerDescription = {
  readonly server: string;
  readonly leader: string | undefined;
  /** Undefined while the server belongs to no cluster. */
  readonly config: Config | undefined;
  /** Its own fact first. */
  readonly facts: readonly GossipEntry[];
  readonly connectedPeers: readonly string[];
  readonly startedAtWallMs: number;
  readonly counters: Counters | undefined;
  readonly leaseRemainingMs: number;
  /** Servers of other clusters that it has met lately. */
  readonly foreigners: readonly Foreigner[];
  /** What its configuration file wants of the members and has not got yet, with the reason. */
  readonly openChanges: readonly string[];
  /** It lost a part of its log, and has no vote until it holds it again. */
  readonly isRecovering: boolean;
  /** Files of its that cannot be read, and what is missing without one. */
  readonly damagedFiles: readonly string[];
  /** New writes find no room on its disk. */
  readonly isDiskFull: boolean;
  /** Of the program that it runs; empty for one from before version 0.2. */
  readonly version: string;
  /** Up to here commands are in use in the cluster, as far as the server has applied. */
  readonly commandLevel: number;
  /** Numbers of its machines: what they hold. */
  readonly figures: readonly Figure[];
  /** Who writes through it now; some of them, when there are very many. */
  readonly callers: readonly Caller[];
  /** What has become of jobs there since its start, queue by queue; empty unless it was wanted. */
  readonly queues: readonly QueueActivity[];
  readonly staleJobTokens: number;
  /** Number of queues left out of `queues` because of the reporting limit. */
  readonly omittedQueues?: number;
  /** Why the server rejects reads and writes until an upgrade completes. */
  readonly upgradeOutage?: string | undefined;
};

export type TransactOptions = {
  readonly timeoutMs: number;
  /** Under the same key it takes effect once, however often it is sent, through whatever client. */
  readonly idempotency?: Idempotency | undefined;
};
export type TransactAnswer = {
  readonly result: TransactionResult;
  readonly leader: string;
  /** The log entry in which it took effect. */
  readonly term: number;
  readonly index: number;
  /** An earlier request had the effect under this idempotency key. */
  readonly isReplay: boolean;
  /** With an idempotency key: those that were used within this time are remembered. */
  readonly windowMs: number | undefined;
};

const transferPollMs = 5;
const describeTimeoutMs = 1000;

/** A longer timer would fire immediately. */
const capTimeout = (timeoutMs: number): number => Math.min(timeoutMs, timerMaxMs);

/** Talks to the cluster for people: finds the leader, retries, and says what is certain. */
export class ClusterClient {
  /** With which another one reaches the same cluster: in another thread, say. */
  readonly options: ClusterClientOptions;
  readonly #directory: ServerDirectory;
  readonly #finder: LeaderFinder;
  readonly #calls: ServerCalls;
  readonly #pipeline: CommandPipeline;
  readonly #checks: typeof clientChecks | undefined;

  /** `shared` is internal: see `uncheckedClient`. */
  constructor(options: ClusterClientOptions, shared?: ClusterClient) {
    this.options = options;
    if (shared !== undefined) {
      this.#directory = shared.#directory;
      this.#finder = shared.#finder;
      this.#calls = shared.#calls;
      this.#pipeline = shared.#pipeline;
      return;
    }
    this.#checks = clientChecks;
    this.#checks.create(options);
    const { clusterName, servers, connectsAtOnce, ...limits } = options;
    this.#directory = new ServerDirectory(clusterName, servers);
    this.#finder = new LeaderFinder(this.#directory);
    const ways = { directory: this.#directory, finder: this.#finder };
    this.#pipeline = new CommandPipeline({ ...ways, ...limits });
    this.#calls = new ServerCalls(this.#directory, this.#finder, () => this.#pipeline.leader);
    this.#directory.start();
    if (connectsAtOnce) this.#pipeline.start();
  }

  /** People reach us there from now on: the cluster knows of it, and is connected with. */
  openedDoor(door: Door): void {
    this.#checks?.openedDoor(door);
    this.#pipeline.start(door);
  }

  /** The members as far as we know; before any server has answered, those of the file. */
  get servers(): readonly ServerAddress[] {
    return this.#directory.addresses;
  }

  /** The configuration file has changed: the servers are to be found there, as far as it knows. */
  list(servers: readonly ServerAddress[]): void {
    this.#checks?.list(servers);
    this.#directory.list(servers);
  }

  /** The leader that takes our puts; undefined while there is none. */
  get leader(): string | undefined {
    return this.#pipeline.leader;
  }

  get pendingBytes(): number {
    return this.#pipeline.pendingBytes;
  }

  /** Writes that went to leaders, and the messages that they shared. */
  get sent(): CommandPipeline['sent'] {
    return this.#pipeline.sent;
  }

  /** Resolves when the transaction is committed and applied. Rejects with a ClusterError. */
  async transact(transaction: Transaction, options: TransactOptions): Promise<TransactAnswer> {
    this.#checks?.transact(transaction, options);
    const { timeoutMs, idempotency } = options;
    const answer = await this.#pipeline.submit({ transaction, idempotency }, capTimeout(timeoutMs));
    return transactAnswerOf(answer);
  }

  /** One query of one machine. Rejects with a ClusterError. */
  async query<Name extends QueryName>(
    name: Name,
    query: QueryFields<Name>,
    demand: ReadDemand,
    timeoutMs: number,
  ): Promise<Read<Name>> {
    this.#checks?.query(name, query, demand, timeoutMs);
    return await ask(this.#calls, name, query, demand, capTimeout(timeoutMs));
  }

  /** A linearizable page; nothing is left out of it. */
  async readEntries(range: ObjectRange, timeoutMs: number): Promise<JournalPage> {
    this.#checks?.readEntries(range, timeoutMs);
    const servers = this.servers.map(({ id }) => id);
    return await readObjects(this.#calls, servers, range, capTimeout(timeoutMs));
  }

  /** The page as one server sees it; it may be behind. */
  async readEntriesAt(server: string, range: ObjectRange, timeoutMs: number): Promise<JournalPage> {
    this.#checks?.readEntriesAt(server, range, timeoutMs);
    return await readObjectsAt(this.#calls, server, range, capTimeout(timeoutMs));
  }

  /** Tells of every change of a machine, once and in order, whatever server dies. */
  watch<Name extends WatchName>(watch: Omit<WatchOptions<Name>, 'directory'>): ClusterWatch<Name> {
    this.#checks?.watch(watch);
    return new ClusterWatch({ ...watch, directory: this.#directory });
  }

  /** A stream to whoever leads, for workers that want jobs. */
  openWork(listener: WorkListener): WorkStream {
    this.#checks?.openWork(listener);
    const ways = { directory: this.#directory, finder: this.#finder, leader: this.leader };
    return new WorkStream(ways, listener);
  }

  /** Hands the leadership over, and resolves with the new leader once it takes writes. */
  async transferLeadership(to: string | undefined, timeoutMs: number): Promise<string> {
    this.#checks?.transferLeadership(to, timeoutMs);
    const deadline = Date.now() + timeoutMs;
    if (to !== undefined) await this.member(to, timeoutMs);
    let before = '';
    const transfer = (connection: ServerConnection, attemptMs: number) => {
      before = connection.id;
      return connection.transferLeadership(to, attemptMs);
    };
    await this.#calls.askLeader(timeoutMs, transfer, { isChange: true });
    while (Date.now() < deadline) {
      const leader = this.leader ?? before;
      if (leader !== before) return leader;
      const next = await this.#otherLeaderThan(before);
      if (next !== undefined) return next;
      await wait(transferPollMs);
    }
    throw new ClusterError('noLeader', 'the leadership was given up, no new leader is known yet');
  }

  /** The first server that says it leads, but for the one that has transferred its leadership. */
  #otherLeaderThan(before: string): Promise<string | undefined> {
    const answers = this.servers.map(async ({ id }) => {
      const { server, facts } = await this.describe(id, describeTimeoutMs);
      const leads = facts[0]?.fact.role === 'leader' && server !== before;
      return leads ? server : Promise.reject(new Error('it does not lead'));
    });
    return Promise.any(answers).catch(() => undefined);
  }

  /** Adds, moves, removes or replaces members. Resolves once a majority knows of it. */
  async changeMembers(changes: readonly MemberChange[], timeoutMs: number): Promise<void> {
    this.#checks?.changeMembers(changes, timeoutMs);
    return await changeMembers(this.#calls, changes, timeoutMs);
  }

  /** The newest configuration that any server knows. */
  async currentConfig(timeoutMs: number): Promise<Config> {
    this.#checks?.currentConfig(timeoutMs);
    const answers = await Promise.allSettled(
      this.servers.map(({ id }) => this.describe(id, timeoutMs)),
    );
    for (const answer of answers) {
      const config = answer.status === 'fulfilled' ? answer.value.config : undefined;
      if (config !== undefined) this.#directory.follow(config);
    }
    const { config } = this.#directory;
    if (config !== undefined) return config;
    throw new ClusterError('noLeader', 'no server can be reached that belongs to a cluster');
  }

  /** Whether the member answers, with the data directory that the cluster knows of it. */
  async stillHolds(member: Member): Promise<boolean> {
    this.#checks?.stillHolds(member);
    const { id, directoryId } = member;
    const answer = await this.describe(id, describeTimeoutMs).catch(() => undefined);
    return directoryId !== undefined && answer?.facts[0]?.fact.directoryId === directoryId;
  }

  /** The member of that name. Rejects with `unknownServer` when there is none. */
  async member(name: string, timeoutMs: number): Promise<Member> {
    this.#checks?.member(name, timeoutMs);
    const config = await this.currentConfig(timeoutMs);
    const member = memberOf(config, name as NodeId);
    if (member !== undefined) return member;
    const known = config.members.map(({ id }) => id).join(', ');
    const text = `member not found: there is no ${name.slice(0, 64)}, only ${known}`;
    throw new ClusterError('unknownServer', text);
  }

  /** What becomes of jobs there is told only to those who want it. */
  async describe(
    server: string,
    timeoutMs: number,
    options: { readonly wantsQueues?: boolean } = {},
  ): Promise<ServerDescription> {
    this.#checks?.describe(server, timeoutMs, options);
    const { description } = await this.#calls.ask(server, connection =>
      connection.describe(timeoutMs, options),
    );
    if (description === undefined || description === null) throw unreachableServer(server);
    try {
      const parsed = descriptionOf(description);
      if (parsed.config !== undefined && !this.#directory.isClosed) {
        this.#directory.follow(parsed.config);
      }
      return parsed;
    } catch (error) {
      const text = `${server} answers in words that are not known here (${reasonOf(error)})`;
      throw new ClusterError('notUnderstood', text);
    }
  }

  close(): void {
    this.#pipeline.close();
    this.#directory.close();
  }
}

/**
 * The same connections and session without argument checks, for code in this package that has
 * validated its input already. Closing either client closes both.
 */
export const uncheckedClient = (client: ClusterClient): ClusterClient =>
  // The private fields of a client from another copy of this package are not accessible.
  client instanceof ClusterClient ? new ClusterClient(client.options, client) : client;

const descriptionOf = (description: Description): ServerDescription => ({
  server: description.server,
  leader: description.leader,
  config: description.config ? readConfig(description.config) : undefined,
  facts: description.facts.map(readGossipEntry),
  connectedPeers: description.connectedPeers,
  startedAtWallMs: description.startedAtWallMs,
  counters: description.counters ?? undefined,
  leaseRemainingMs: description.leaseRemainingMs,
  foreigners: description.foreigners,
  openChanges: description.openChanges,
  isRecovering: description.isRecovering,
  damagedFiles: description.damagedFiles,
  isDiskFull: description.isDiskFull,
  version: description.version,
  commandLevel: description.commandLevel,
  figures: description.figures,
  callers: description.callers,
  queues: description.queues,
  omittedQueues: description.omittedQueues,
  upgradeOutage: description.upgradeOutage,
  staleJobTokens: description.staleJobTokens,
});

function transactAnswerOf({ result, leader, term, index }: CommandAnswer): TransactAnswer {
  const quotaError = result.type === 'aborted' ? parseQuotaError(result.reason) : undefined;
  if (quotaError !== undefined) throw quotaError;
  switch (result.type) {
    case 'done':
    case 'aborted':
      return { result, leader, term, index, isReplay: false, windowMs: undefined };
    case 'remembered': {
      const { type: _, ...remembered } = result;
      return { ...remembered, leader };
    }
    case 'keyReused':
      throw new ClusterError('keyConflict', 'the Idempotency-Key was used for another request');
    case 'idempotencyFull': {
      const text = 'the room for idempotency keys is taken by such as must be remembered';
      throw new ClusterError('idempotencyFull', text);
    }
    case 'sessionExpired':
      throw new ClusterError('outcomeUnknown', 'the session of the request is over');
    default:
      return unreachable(result);
  }
}
