import { setTimeout as wait } from 'node:timers/promises';
import { ClusterError } from '../common/errors/cluster-error.ts';
import { type MemberChange, type NodeId, timerMaxMs } from '../common/types.ts';
import { findMember } from '../consensus/state/quorum.ts';
import type { Config, GossipEntry, Member } from '../consensus/state/types.ts';
import type { Idempotency } from '../machines/runtime/command.ts';
import type { QueryFields, QueryName, WatchName } from '../machines/runtime/registry.ts';
import type { Transaction } from '../machines/runtime/transaction.ts';
import type { Caller__Output as Caller } from '../transport/generated/gossipraft/Caller.ts';
import type { Counters__Output as Counters } from '../transport/generated/gossipraft/Counters.ts';
import type { Description__Output as Description } from '../transport/generated/gossipraft/Description.ts';
import type { Door } from '../transport/generated/gossipraft/Door.ts';
import type { Figure__Output as Figure } from '../transport/generated/gossipraft/Figure.ts';
import type { Foreigner__Output as Foreigner } from '../transport/generated/gossipraft/Foreigner.ts';
import type { QueueActivity__Output as QueueActivity } from '../transport/generated/gossipraft/QueueActivity.ts';
import { readConfig, readGossipEntry } from '../transport/wire/gossip.ts';
import { getMalformedReason } from '../transport/wire/validate.ts';
import { clientChecks } from './arguments/client-arguments.ts';
import { LeaderFinder } from './connection/leader-finder.ts';
import { ServerCalls, unreachableError } from './connection/server-calls.ts';
import type { ServerAddress, ServerConnection } from './connection/server-connection.ts';
import { ServerDirectory } from './connection/server-directory.ts';
import { type WorkListener, WorkStream } from './connection/work-stream.ts';
import type { JournalPage } from './read/journal-page.ts';
import { type Read, type ReadOptions, sendQuery } from './read/query.ts';
import { type JournalRange, readJournal, readJournalAt } from './read/read-journal.ts';
import { ClusterWatch, type WatchOptions } from './watch/cluster-watch.ts';
import { changeMembers } from './write/change-members.ts';
import { CommandPipeline } from './write/command-pipeline.ts';
import { type TransactResponse, toTransactResponse } from './write/transact-response.ts';

export type ClusterClientOptions = {
  /** Must match `clusterName` in the configuration of the servers. */
  readonly clusterName: string;
  /** Seed servers, at least one. The client discovers the other members from them. */
  readonly servers: readonly ServerAddress[];
  /**
   * Backpressure limit in bytes for unacknowledged writes. Further writes fail with `overloaded`.
   * `connect()` uses `limits.uncommittedMaxBytes`.
   */
  readonly pendingMaxBytes: number;
  /**
   * Milliseconds without progress on pending writes before the client looks for a new leader.
   * `connect()` uses `timing.electionMs`.
   */
  readonly stallMs: number;
  /**
   * Opens the write session immediately. If false, as with `connect()`, the first write opens it,
   * so a read-only client appends nothing to the log.
   */
  readonly connectsAtOnce: boolean;
};

/** One server's own view of the cluster. */
export type ServerDescription = {
  readonly server: string;
  readonly leader: string | undefined;
  /** Undefined while the server belongs to no cluster. */
  readonly config: Config | undefined;
  /** The server's gossip map, starting with its own fact. */
  readonly facts: readonly GossipEntry[];
  readonly connectedPeers: readonly string[];
  readonly startedAtWallMs: number;
  readonly counters: Counters | undefined;
  readonly leaseRemainingMs: number;
  /** Servers of other clusters that this server has recently been in contact with. */
  readonly foreigners: readonly Foreigner[];
  /** Pending membership changes from the server's configuration file, with reasons. */
  readonly openChanges: readonly string[];
  /** The server lost log entries and does not vote until it has recovered them. */
  readonly isRecovering: boolean;
  /** Descriptions of the server's corrupt or missing files. */
  readonly damagedFiles: readonly string[];
  /** The server has no disk space for new writes. */
  readonly isDiskFull: boolean;
  /** The server's software version; empty before 0.2. */
  readonly version: string;
  /** The cluster's feature level in this server's applied state. */
  readonly commandLevel: number;
  /** Metrics of the server's state machines. */
  readonly figures: readonly Figure[];
  /** Clients that currently write through this server. A long list is truncated. */
  readonly callers: readonly Caller[];
  /** Job activity per queue since the server started. Empty unless `wantsQueues` was set. */
  readonly queues: readonly QueueActivity[];
  readonly staleJobTokens: number;
  /** Number of queues left out of `queues` because of the reporting limit. */
  readonly omittedQueues?: number;
  /** Why the server rejects reads and writes until an upgrade completes. */
  readonly upgradeOutage?: string | undefined;
};

export type TransactOptions = {
  /** Time limit in milliseconds, including retries. Required. */
  readonly timeoutMs: number;
  /**
   * Transactions with the same idempotency key take effect once, even from different clients. By
   * default, only this client's own automatic retries are deduplicated.
   */
  readonly idempotency?: Idempotency | undefined;
};

const transferPollMs = 5;
const describeTimeoutMs = 1000;

/** A longer timer would fire immediately. */
const capTimeout = (timeoutMs: number): number => Math.min(timeoutMs, timerMaxMs);

/**
 * gRPC client of a cluster. It discovers the leader and retries across leader changes. Failed
 * requests reject with a ClusterError, whose `outcome` says whether a write may have committed.
 */
export class ClusterClient {
  /** The constructor options, which can create an equivalent client in another thread. */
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
    const dependencies = { directory: this.#directory, finder: this.#finder };
    this.#pipeline = new CommandPipeline({ ...dependencies, ...limits });
    this.#calls = new ServerCalls(this.#directory, this.#finder, () => this.#pipeline.leader);
    this.#directory.start();
    if (connectsAtOnce) this.#pipeline.start();
  }

  /** Connects to the leader and advertises the address of the gateway that uses this client. */
  registerGateway(gateway: Door): void {
    this.#checks?.registerGateway(gateway);
    this.#pipeline.start(gateway);
  }

  /** @deprecated Use `registerGateway`. */
  openedDoor(gateway: Door): void {
    this.registerGateway(gateway);
  }

  /** The known cluster members, or the seed servers until a server has responded. */
  get servers(): readonly ServerAddress[] {
    return this.#directory.addresses;
  }

  /** Replaces the seed servers, for example after the configuration file has changed. */
  setSeedServers(servers: readonly ServerAddress[]): void {
    this.#checks?.setSeedServers(servers);
    this.#directory.setSeeds(servers);
  }

  /** @deprecated Use `setSeedServers`. */
  list(servers: readonly ServerAddress[]): void {
    this.setSeedServers(servers);
  }

  /** The leader that this client sends writes to; undefined while it is not connected to one. */
  get leader(): string | undefined {
    return this.#pipeline.leader;
  }

  /** Total size of the writes that are not acknowledged yet. */
  get pendingBytes(): number {
    return this.#pipeline.pendingBytes;
  }

  /** Number of commands sent, and of the batched messages that carried them. */
  get sent(): CommandPipeline['sent'] {
    return this.#pipeline.sent;
  }

  /** Resolves when the transaction is committed and applied. Rejects with a ClusterError. */
  async transact(transaction: Transaction, options: TransactOptions): Promise<TransactResponse> {
    this.#checks?.transact(transaction, options);
    const { timeoutMs, idempotency } = options;
    const response = await this.#pipeline.submit(
      { transaction, idempotency },
      capTimeout(timeoutMs),
    );
    return toTransactResponse(response);
  }

  /** Runs a state machine query, such as `keys.range`. Rejects with a ClusterError. */
  async query<Name extends QueryName>(
    name: Name,
    query: QueryFields<Name>,
    options: ReadOptions,
    timeoutMs: number,
  ): Promise<Read<Name>> {
    this.#checks?.query(name, query, options, timeoutMs);
    return await sendQuery(this.#calls, name, query, options, capTimeout(timeoutMs));
  }

  /** Reads a linearizable page of journal entries, without gaps. */
  async readEntries(range: JournalRange, timeoutMs: number): Promise<JournalPage> {
    this.#checks?.readEntries(range, timeoutMs);
    const servers = this.servers.map(({ id }) => id);
    return await readJournal(this.#calls, servers, range, capTimeout(timeoutMs));
  }

  /** Reads a page of journal entries from one server, whose data may be stale. */
  async readEntriesAt(
    server: string,
    range: JournalRange,
    timeoutMs: number,
  ): Promise<JournalPage> {
    this.#checks?.readEntriesAt(server, range, timeoutMs);
    return await readJournalAt(this.#calls, server, range, capTimeout(timeoutMs));
  }

  /** Watches a state machine. Each change is delivered once and in order, even across failover. */
  watch<Name extends WatchName>(watch: Omit<WatchOptions<Name>, 'directory'>): ClusterWatch<Name> {
    this.#checks?.watch(watch);
    return new ClusterWatch({ ...watch, directory: this.#directory });
  }

  /** Opens a stream for claiming jobs, which reconnects when the leader changes. */
  openWork(listener: WorkListener): WorkStream {
    this.#checks?.openWork(listener);
    const dependencies = { directory: this.#directory, finder: this.#finder, leader: this.leader };
    return new WorkStream(dependencies, listener);
  }

  /** Transfers leadership to `to`, or to a voter that the leader picks. Returns the new leader. */
  async transferLeadership(to: string | undefined, timeoutMs: number): Promise<string> {
    this.#checks?.transferLeadership(to, timeoutMs);
    const deadline = Date.now() + timeoutMs;
    if (to !== undefined) await this.member(to, timeoutMs);
    let previous = '';
    const transfer = (connection: ServerConnection, attemptMs: number) => {
      previous = connection.id;
      return connection.transferLeadership(to, attemptMs);
    };
    await this.#calls.callLeader(timeoutMs, transfer, { isChange: true });
    while (Date.now() < deadline) {
      const leader = this.leader ?? previous;
      if (leader !== previous) return leader;
      const next = await this.#findNewLeader(previous);
      if (next !== undefined) return next;
      await wait(transferPollMs);
    }
    throw new ClusterError(
      'noLeader',
      'the leadership transfer started, but no new leader is known',
    );
  }

  /** Returns the first server, other than the previous leader, that reports being leader. */
  #findNewLeader(previous: string): Promise<string | undefined> {
    const responses = this.servers.map(async ({ id }) => {
      const { server, facts } = await this.describe(id, describeTimeoutMs);
      const isNewLeader = facts[0]?.fact.role === 'leader' && server !== previous;
      return isNewLeader ? server : Promise.reject(new Error('not the leader'));
    });
    return Promise.any(responses).catch(() => undefined);
  }

  /** Adds, moves, removes or replaces members. Resolves once a majority has the change. */
  async changeMembers(changes: readonly MemberChange[], timeoutMs: number): Promise<void> {
    this.#checks?.changeMembers(changes, timeoutMs);
    return await changeMembers(this.#calls, changes, timeoutMs);
  }

  /** The newest configuration that any server knows. */
  async currentConfig(timeoutMs: number): Promise<Config> {
    this.#checks?.currentConfig(timeoutMs);
    const responses = await Promise.allSettled(
      this.servers.map(({ id }) => this.describe(id, timeoutMs)),
    );
    for (const response of responses) {
      const config = response.status === 'fulfilled' ? response.value.config : undefined;
      if (config !== undefined) this.#directory.updateConfig(config);
    }
    const { config } = this.#directory;
    if (config !== undefined) return config;
    throw new ClusterError('noLeader', 'no cluster member is reachable');
  }

  /** Whether the member is reachable and still has the data directory registered for it. */
  async hasDataDirectory(member: Member): Promise<boolean> {
    this.#checks?.hasDataDirectory(member);
    const { id, directoryId } = member;
    const response = await this.describe(id, describeTimeoutMs).catch(() => undefined);
    return directoryId !== undefined && response?.facts[0]?.fact.directoryId === directoryId;
  }

  /** @deprecated Use `hasDataDirectory`. */
  stillHolds(member: Member): Promise<boolean> {
    return this.hasDataDirectory(member);
  }

  /** Looks up a member by name. Rejects with `unknownServer` if there is none. */
  async member(name: string, timeoutMs: number): Promise<Member> {
    this.#checks?.member(name, timeoutMs);
    const config = await this.currentConfig(timeoutMs);
    const member = findMember(config, name as NodeId);
    if (member !== undefined) return member;
    const known = config.members.map(({ id }) => id).join(', ');
    const message = `member not found: there is no ${name.slice(0, 64)}, only ${known}`;
    throw new ClusterError('unknownServer', message);
  }

  /** Returns one server's status. `wantsQueues` (default false) adds job activity per queue. */
  async describe(
    server: string,
    timeoutMs: number,
    options: { readonly wantsQueues?: boolean } = {},
  ): Promise<ServerDescription> {
    this.#checks?.describe(server, timeoutMs, options);
    const { description } = await this.#calls.callServer(server, connection =>
      connection.describe(timeoutMs, options),
    );
    if (description === undefined || description === null) throw unreachableError(server);
    try {
      const parsed = parseDescription(description);
      if (parsed.config !== undefined && !this.#directory.isClosed) {
        this.#directory.updateConfig(parsed.config);
      }
      return parsed;
    } catch (error) {
      const message = `cannot decode the response from ${server} (${getMalformedReason(error)})`;
      throw new ClusterError('notUnderstood', message);
    }
  }

  /** Closes all connections and watches, and rejects pending requests. */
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

const parseDescription = (description: Description): ServerDescription => ({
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
