import { createReplica, emptyMetadata, step } from '../../../src/consensus/index.ts';
import {
  findRegressions,
  findViolations,
  sampleReplica,
  termAt,
} from '../../../src/consensus/invariants.ts';
import { noPosition } from '../../../src/consensus/state/position.ts';
import type { Replica } from '../../../src/consensus/state/replica.ts';
import type {
  ClusterId,
  Config,
  DirectoryId,
  Effect,
  Entry,
  Event,
  Fact,
  LogIndex,
  Message,
  MonotonicMs,
  NodeId,
  Position,
  Term,
  Timings,
} from '../../../src/consensus/state/types.ts';
import { assertDurable } from '../../../src/simulation/checkers/durability-checker.ts';
import { assertInvariant, SimulationFailure } from '../../../src/simulation/core/failure.ts';
import { toRecoveredLog } from '../../../src/storage/log/memory-store.ts';

/** One server in an explored state. It is immutable because states share it. */
export type ExploredServer = {
  readonly replica: Replica;
  readonly incarnation: number;
  readonly vote: { readonly term: Term; readonly vote: NodeId | undefined };
  readonly config: Config;
  readonly log: readonly Entry[];
  /** The log entries that survive a crash. */
  readonly durable: readonly Entry[];
  /** The persisted mark of a server that has lost log entries. */
  readonly isRecovering: boolean;
};

/** The leaders, votes and commits on the path to a state. Later steps must not contradict them. */
export type ExploredHistory = {
  readonly leaders: ReadonlyMap<number, NodeId>;
  readonly votes: ReadonlyMap<string, NodeId>;
  readonly committed: readonly Entry[];
};

export type ExploredState = {
  readonly nowMs: number;
  readonly servers: readonly ExploredServer[];
  readonly inFlight: readonly Message[];
  readonly history: ExploredHistory;
};

export const timings: Timings = {
  heartbeatIntervalMs: 100,
  electionTimeoutMs: 1000,
  // The explorer does not model time accurately, so leases are left to the simulator.
  leaseMs: 0,
  clockDriftMax: 0,
};
const limits = {
  batchMaxBytes: 100_000,
  pullWindowBytes: 1_000_000,
  tailMaxBytes: 1_000_000,
  uncommittedMaxBytes: 1_000_000,
  depthMax: 3,
};
const serverIds = ['n0', 'n1', 'n2'] as NodeId[];
const toDirectoryId = (id: NodeId): DirectoryId => `disk-${id}` as DirectoryId;
const initialConfig: Config = {
  clusterId: 'explored' as ClusterId,
  id: { term: 0 as Term, version: 1 },
  members: serverIds.map(id => ({
    id,
    address: id,
    hasMoved: false,
    directoryId: toDirectoryId(id),
    isVoter: true,
    isLeaving: false,
  })),
};

/** Returns three freshly bootstrapped servers, before any election. */
export function createInitialState(): ExploredState {
  const vote = { term: 0 as Term, vote: undefined };
  const servers = serverIds.map(id =>
    bootServer(
      id,
      { incarnation: 1, vote, config: initialConfig, durable: [], isRecovering: false },
      0,
    ),
  );
  return {
    nowMs: 0,
    servers,
    inFlight: [],
    history: { leaders: new Map(), votes: new Map(), committed: [] },
  };
}

/** Starts a server from its durable state. */
export function bootServer(
  id: NodeId,
  disk: Pick<ExploredServer, 'incarnation' | 'vote' | 'config' | 'durable' | 'isRecovering'>,
  nowMs: number,
): ExploredServer {
  const replica = createReplica({
    identity: {
      clusterName: 'explored',
      proposedClusterId: 'of-explored' as ClusterId,
      id,
      directoryId: toDirectoryId(id),
      incarnation: disk.incarnation,
      listedServers: serverIds.map(listedId => ({ id: listedId, address: listedId })),
      membersHash: 'three',
      commandLevel: 1,
    },
    persistent: {
      ...disk.vote,
      config: disk.config,
      metadata: { ...emptyMetadata, isRecovering: disk.isRecovering },
      applied: noPosition,
      log: toRecoveredLog({ base: noPosition, entries: disk.durable }),
    },
    timings,
    limits,
    seed: serverIds.indexOf(id) + 1,
    now: nowMs as MonotonicMs,
  });
  return { replica, ...disk, log: disk.durable };
}

/** A mutable copy of a state, used to build a successor state. */
export type StateDraft = {
  nowMs: number;
  servers: ExploredServer[];
  inFlight: Message[];
  history: ExploredHistory;
};

export const createDraft = (state: ExploredState): StateDraft => ({
  ...state,
  servers: [...state.servers],
  inFlight: [...state.inFlight],
});

/** Delivers an event to a server and returns its outgoing messages without enqueuing them. */
export function dispatch(
  draft: StateDraft,
  serverIndex: number,
  event: Event,
  prepare: (replica: Replica) => void = () => undefined,
): Message[] {
  const server = draft.servers[serverIndex];
  if (server === undefined) return [];
  const replica = structuredClone(server.replica);
  // Keep links alive and timers from firing, unless `prepare` overrides this.
  for (const peer of replica.peers.values()) peer.confirmedAt = draft.nowMs as MonotonicMs;
  replica.heartbeatDeadline = (draft.nowMs + 1) as MonotonicMs;
  prepare(replica);
  const sampleBefore = sampleReplica(server.replica);
  const effects = step(replica, event, draft.nowMs as MonotonicMs);
  const nextServer = { ...server, replica };
  const messages: Message[] = [];
  const { vote, config, log, isRecovering } = server;
  const disk = { vote, config, log, isRecovering };
  for (const effect of effects)
    runEffect(draft, { ...nextServer, ...disk }, effect, disk, messages);
  draft.servers[serverIndex] = { ...nextServer, ...disk };
  const [violation] = [
    ...findViolations(replica),
    ...findRegressions(sampleBefore, sampleReplica(replica)),
  ];
  assertInvariant(violation === undefined, `${replica.identity.id}: ${violation}`);
  draft.history = recordHistory(
    draft.history,
    { ...nextServer, ...disk },
    sampleBefore.commit.index,
  );
  return messages;
}

function runEffect(
  draft: StateDraft,
  server: ExploredServer,
  effect: Effect,
  disk: {
    vote: ExploredServer['vote'];
    config: Config;
    log: readonly Entry[];
    isRecovering: boolean;
  },
  messages: Message[],
): void {
  switch (effect.type) {
    case 'persistVote':
      disk.vote = { term: effect.term, vote: effect.vote };
      break;
    case 'persistConfig':
      disk.config = effect.config;
      break;
    case 'remember':
      disk.isRecovering = effect.what.isRecovering ?? disk.isRecovering;
      break;
    case 'append':
      disk.log = [...disk.log, ...effect.entries];
      break;
    case 'truncate':
      disk.log = disk.log.slice(0, effect.fromIndex - 1);
      break;
    case 'send':
      messages.push(effect.message);
      checkGossip(draft, { ...server, ...disk }, effect.message.envelope.facts[0]?.fact);
      break;
    case 'halt':
      throw new SimulationFailure(`${server.replica.identity.id} halted: ${effect.reason}`);
    default:
      break;
  }
}

/** Checks that the state a server gossips is durable and that it votes once per term (I10). */
function checkGossip(draft: StateDraft, server: ExploredServer, fact: Fact | undefined): void {
  if (fact === undefined) return;
  const holdsDurably = ({ term, index }: Position): boolean =>
    server.durable[index - 1]?.term === term;
  assertDurable({ holdsDurably, durableVote: server.vote }, fact);
  const { owner, term, vote } = fact;
  if (vote === undefined) return;
  const key = `${owner} ${term}`;
  const priorVote = draft.history.votes.get(key);
  assertInvariant(
    priorVote === undefined || priorVote === vote,
    `I10: ${owner} votes twice in term ${term}`,
  );
  if (priorVote !== undefined) return;
  draft.history = { ...draft.history, votes: new Map(draft.history.votes).set(key, vote) };
}

function recordHistory(
  history: ExploredHistory,
  server: ExploredServer,
  previousCommitIndex: number,
): ExploredHistory {
  const { replica, log } = server;
  const committedEntries = [...history.committed];
  for (let index = previousCommitIndex + 1; index <= replica.commit.index; index += 1) {
    const entry = log[index - 1];
    const committedEntry = committedEntries[index - 1];
    assertInvariant(
      entry !== undefined,
      `I7: ${replica.identity.id} committed an entry missing from its log`,
    );
    const isSame = committedEntry === undefined || isSameEntry(committedEntry, entry);
    assertInvariant(isSame, `I6: two different entries are committed at ${index}`);
    committedEntries[index - 1] = entry;
  }
  const leaders = recordLeader(history, replica, committedEntries);
  return { ...history, leaders, committed: committedEntries };
}

function recordLeader(
  { leaders }: ExploredHistory,
  replica: Replica,
  committedEntries: readonly Entry[],
): ExploredHistory['leaders'] {
  if (replica.role !== 'leader') return leaders;
  const { term, identity, log } = replica;
  const recordedLeader = leaders.get(term);
  assertInvariant(
    recordedLeader === undefined || recordedLeader === identity.id,
    `I1: term ${term} has two leaders`,
  );
  for (const entry of committedEntries) {
    const hasEntry = entry.term >= term || termAt(log, entry.index) === entry.term;
    assertInvariant(
      hasEntry,
      `I5: ${identity.id} leads term ${term} without committed entry ${entry.index}`,
    );
  }
  return recordedLeader === undefined ? new Map(leaders).set(term, identity.id) : leaders;
}

/** Checks that no majority of the servers that may vote lacks a committed entry. */
export function assertCommitsHeld({ servers, history }: ExploredState): void {
  for (const { index, term } of history.committed) {
    const lacking = servers.filter(
      ({ durable, isRecovering }) => !isRecovering && durable[index - 1]?.term !== term,
    );
    assertInvariant(
      2 * lacking.length < servers.length,
      `a majority lacks committed entry ${index}`,
    );
  }
}

const isSameEntry = (a: Entry, b: Entry): boolean =>
  a.term === b.term && a.kind === b.kind && a.payload[0] === b.payload[0];

/** Completes all pending disk writes of a server. */
export function completeDiskWrites(draft: StateDraft, serverIndex: number): Message[] {
  const server = draft.servers[serverIndex];
  if (server === undefined) return [];
  draft.servers[serverIndex] = { ...server, durable: server.log };
  const { generation } = server.replica.log;
  const index = server.log.length as LogIndex;
  return dispatch(draft, serverIndex, { type: 'persisted', logGeneration: generation, index });
}
