import { createReplica, emptyMetadata } from '../../src/consensus/create-replica.ts';
import type { Replica } from '../../src/consensus/state/replica.ts';
import type {
  ClusterId,
  Config,
  DirectoryId,
  Effect,
  Entry,
  Event,
  Fact,
  GossipEntry,
  KnownBoot,
  Limits,
  LogIndex,
  Message,
  MessageBody,
  MonotonicMs,
  NodeId,
  Position,
  ReplicaMetadata,
  RequestResult,
  Term,
  Timings,
  WallMs,
} from '../../src/consensus/state/types.ts';
import { step } from '../../src/consensus/step.ts';

export const nodeId = (id: string): NodeId => id as NodeId;
export const monotonicMs = (ms: number): MonotonicMs => ms as MonotonicMs;
export const directoryIdFor = (id: string): DirectoryId => `directory-${id}` as DirectoryId;
export const at = (term: number, index: number): Position => ({
  term: term as Term,
  index: index as LogIndex,
});

export const timings: Timings = {
  heartbeatIntervalMs: 100,
  electionTimeoutMs: 1000,
  leaseMs: 900,
  clockDriftMax: 0.01,
};
/** The timing settings that each server gossips to its peers. */
const { heartbeatIntervalMs, electionTimeoutMs, leaseMs } = timings;
export const limits: Limits = {
  batchMaxBytes: 1000,
  pullWindowBytes: 4000,
  tailMaxBytes: 100_000,
  uncommittedMaxBytes: 10_000,
  depthMax: 3,
};

export const clusterId = 'cluster' as ClusterId;

export const threeServers: Config = {
  clusterId,
  id: { term: 0 as Term, version: 1 },
  members: ['n0', 'n1', 'n2'].map(id => ({
    id: nodeId(id),
    address: `${id}:1`,
    hasMoved: false,
    directoryId: directoryIdFor(id),
    isVoter: true,
    isLeaving: false,
  })),
};

export const listedServers = threeServers.members.map(({ id, address }) => ({ id, address }));

/** Creates entries with the given terms, starting at `firstIndex`. */
export const makeEntries = (terms: readonly number[], firstIndex = 1, wallMs = 1): Entry[] =>
  terms.map((term, offset) => ({
    index: (firstIndex + offset) as LogIndex,
    term: term as Term,
    wallMs: wallMs as WallMs,
    kind: 'command',
    payload: new Uint8Array(52),
  }));

/**
 * Creates a replica (n0 by default) of the cluster n0, n1, n2 at time 0, with one log entry per
 * element of `terms`.
 */
export function replica(
  options: {
    id?: NodeId;
    incarnation?: number;
    commandLevel?: number;
    term?: number;
    terms?: readonly number[];
    vote?: string;
    config?: Config;
    wallMs?: number;
    remembered?: Partial<ReplicaMetadata>;
    /** The snapshot position after which the log starts. */
    base?: Position;
  } = {},
): Replica {
  const { id = nodeId('n0'), terms = [], base = at(0, 0) } = options;
  const firstIndex = base.index + 1;
  const runs: { term: Term; firstIndex: LogIndex }[] = [];
  terms.forEach((term, offset) => {
    if (runs.at(-1)?.term !== term) {
      runs.push({ term: term as Term, firstIndex: (firstIndex + offset) as LogIndex });
    }
  });
  const server = createReplica({
    identity: {
      clusterName: 'test',
      proposedClusterId: clusterId,
      id,
      directoryId: directoryIdFor(id),
      incarnation: options.incarnation ?? 1,
      listedServers,
      membersHash: 'three',
      commandLevel: options.commandLevel ?? 1,
    },
    persistent: {
      term: (options.term ?? terms.at(-1) ?? 0) as Term,
      vote: options.vote === undefined ? undefined : nodeId(options.vote),
      config: options.config ?? threeServers,
      metadata: {
        ...emptyMetadata,
        leaseOwedMs: undefined,
        knownBoots: ['n1', 'n2'].map(makeKnownBoot),
        ...options.remembered,
      },
      applied: base,
      log: {
        base,
        runs,
        lastIndex: (base.index + terms.length) as LogIndex,
        tail: makeEntries(terms, firstIndex, options.wallMs),
      },
    },
    timings,
    limits,
    seed: 1,
    now: monotonicMs(0),
  });
  // These replicas have no host that would apply their entries.
  server.replay.isReplaying = false;
  return server;
}

/**
 * Builds the record of a peer's last known boot, with the incarnation that `fact()` uses by
 * default.
 */
const makeKnownBoot = (id: string): KnownBoot => ({
  id: nodeId(id),
  directoryId: directoryIdFor(id),
  incarnation: 1,
});

/**
 * Creates a fact (a server's gossiped state) with default values, for example `fact('n1', { term:
 * 2, durable: at(2, 7) })`.
 */
export function fact(
  owner: string,
  fields: Omit<Partial<Fact>, 'term'> & { term?: number } = {},
): Fact {
  const term = (fields.term ?? 0) as Term;
  return {
    owner: nodeId(owner),
    directoryId: directoryIdFor(owner),
    incarnation: 1,
    sequence: 1,
    role: 'follower',
    leader: undefined,
    vote: undefined,
    support: undefined,
    seen: { term: 0 as Term, round: 0 },
    seenAgeMs: 0,
    seenLeaseMs: leaseMs,
    durable: at(0, 0),
    last: fields.durable ?? at(0, 0),
    commit: at(0, 0),
    applied: 0 as LogIndex,
    firstIndex: 1 as LogIndex,
    logGeneration: 0,
    configId: threeServers.id,
    source: undefined,
    depth: 0,
    pathMs: undefined,
    zone: undefined,
    isFullyConnected: false,
    pullerCount: 0,
    cutoffPuller: undefined,
    diskRoom: undefined,
    memoryBudgetBytes: 0,
    isDiskStalled: false,
    neededTimeoutMs: undefined,
    isReplaying: false,
    isSavingSnapshot: false,
    journalMaxBytes: undefined,
    journalMaxAgeMs: undefined,
    journalStart: undefined,
    delayMs: undefined,
    isSlow: false,
    isDrained: false,
    priority: 0,
    transferReason: undefined,
    relievedLeader: undefined,
    isRecovering: false,
    divergedAt: undefined,
    timing: { heartbeatIntervalMs, electionTimeoutMs, leaseMs },
    olderLeaseMs: 0,
    transferee: undefined,
    isTransferee: false,
    sponsor: undefined,
    commandLevel: 1,
    note: undefined,
    machines: undefined,
    machineNote: undefined,
    hashNote: undefined,
    wallMs: undefined,
    membersHash: undefined,
    ...fields,
    term,
  };
}

export const makeGossipEntry = (value: Fact, ageMs = 0): GossipEntry => ({ fact: value, ageMs });

/**
 * Creates a message that carries gossip facts. The sender is the server that the first fact
 * describes.
 */
export function makeMessage(
  body: MessageBody,
  facts: readonly Fact[],
  to: NodeId = nodeId('n0'),
): Message {
  const [own] = facts;
  if (own === undefined) throw new Error('a message needs at least the sender’s fact');
  return {
    envelope: {
      clusterId,
      clusterName: 'test',
      from: own.owner,
      fromDirectoryId: own.directoryId,
      to,
      term: own.term,
      facts: facts.map(value => makeGossipEntry(value)),
      digest: undefined,
      config: undefined,
    },
    body,
  };
}

/**
 * Delivers a heartbeat with gossip facts. The sender is the server that the first fact describes.
 */
export const receiveFacts = (server: Replica, nowMs: number, ...facts: readonly Fact[]): Effect[] =>
  receive(server, nowMs, { type: 'heartbeat', probeMs: 0 }, ...facts);

export const receive = (
  server: Replica,
  nowMs: number,
  body: MessageBody,
  ...facts: readonly Fact[]
): Effect[] => {
  const message = makeMessage(body, facts, server.identity.id);
  return step(server, { type: 'message', message }, monotonicMs(nowMs));
};

export const stepAt = (server: Replica, nowMs: number, event: Event): Effect[] =>
  step(server, event, monotonicMs(nowMs));

/** Fires the server's election timer. */
export function fireElectionTimer(server: Replica, nowMs: number): Effect[] {
  server.election.deadline = monotonicMs(nowMs);
  server.heartbeatDeadline = monotonicMs(nowMs);
  return stepAt(server, nowMs, { type: 'tick' });
}

/** Elects n0 in the next term with n1's vote, and persists its no-op. */
export function makeLeader(server: Replica, nowMs: number): void {
  fireElectionTimer(server, nowMs);
  const own = server.term;
  receiveFacts(server, nowMs, fact('n1', { term: own, sequence: 100, support: nodeId('n0') }));
  receiveFacts(server, nowMs, fact('n1', { term: own + 1, sequence: 101, vote: nodeId('n0') }));
  persistAll(server, nowMs);
}

/** Reports that the state machine has applied the entire log. */
export const applyAll = (server: Replica, nowMs: number, commandLevel = 1): Effect[] =>
  stepAt(server, nowMs, { type: 'applied', index: server.log.lastIndex, commandLevel });

export const persistAll = (server: Replica, nowMs: number): Effect[] =>
  stepAt(server, nowMs, {
    type: 'persisted',
    logGeneration: server.log.generation,
    index: server.log.lastIndex,
  });

export const ofType = <T extends Effect['type']>(
  effects: readonly Effect[],
  type: T,
): Extract<Effect, { type: T }>[] =>
  effects.filter((effect): effect is Extract<Effect, { type: T }> => effect.type === type);

/** Returns the responses to requests among the effects. */
export const getResponses = (effects: readonly Effect[]): RequestResult[] =>
  ofType(effects, 'answered').map(({ result }) => result);

/** Returns the body and recipient of each message among the effects. */
export const sentMessages = (effects: readonly Effect[]): (MessageBody & { to: string })[] =>
  ofType(effects, 'send').map(({ message }) => ({ ...message.body, to: message.envelope.to }));

/** Returns the types of the emitted cluster events, in order. */
export const emittedTypes = (effects: readonly Effect[]): string[] =>
  ofType(effects, 'tell').map(({ event }) => event.type);

/** Merges the metadata that the effects persist. */
export const persistedMetadata = (effects: readonly Effect[]): Partial<ReplicaMetadata> =>
  Object.assign({}, ...ofType(effects, 'remember').map(({ what }) => what));

/** Increases with every call to `nextFact`, so that each fact supersedes earlier ones. */
let sequence = 1000;
export const nextFact = (owner: string, fields: Parameters<typeof fact>[1] = {}): Fact => {
  sequence += 1;
  return fact(owner, { sequence, ...fields });
};

/** Makes both followers acknowledge the leader's whole log, which commits it without the leader. */
export function commitOnFollowers(server: Replica, nowMs: number): void {
  // The previous leader's lease would defer the commit.
  server.leases.deferCommitUntil = undefined;
  const fields = {
    term: server.term,
    sequence: 200,
    durable: at(server.term, server.log.lastIndex),
  };
  receiveFacts(server, nowMs, fact('n1', fields), fact('n2', fields));
}

/** Fires the server's heartbeat timer. */
export function fireHeartbeatTimer(server: Replica, nowMs: number): Effect[] {
  server.heartbeatDeadline = monotonicMs(nowMs);
  return stepAt(server, nowMs, { type: 'tick' });
}

/** A configuration of term 3 that excludes n0. */
export const configWithoutN0: Config = {
  ...threeServers,
  id: { term: 3 as Term, version: 9 },
  members: threeServers.members.filter(({ id }) => id !== 'n0'),
};

/** Delivers a configuration from n1 to n0. */
export function receiveConfig(server: Replica, nowMs: number, config: Config): Effect[] {
  const body = { type: 'heartbeat', probeMs: 0 } as const;
  const { id } = config;
  const message = makeMessage(body, [nextFact('n1', { term: id.term, configId: id })]);
  const envelope = { ...message.envelope, config };
  return stepAt(server, nowMs, { type: 'message', message: { ...message, envelope } });
}
