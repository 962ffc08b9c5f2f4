import { type ClusterView, mergeViews } from '../../../src/client/cluster/cluster-view.ts';
import type { Health } from '../../../src/client/cluster/health.ts';
import type { ServerDescription } from '../../../src/client/cluster-client.ts';
import type {
  Config,
  DirectoryId,
  Fact,
  Member,
  Position,
  Term,
} from '../../../src/consensus/state/types.ts';
import {
  at,
  fact,
  makeGossipEntry,
  nodeId,
  threeServers,
  timings,
} from '../../consensus/fixtures.ts';

/* Expected cluster health for combinations of server states. */

export type ServerOverrides = Partial<ServerDescription> & {
  readonly own?: Partial<Fact>;
  /** Age of the latest gossip about this server, as seen by the other servers. */
  readonly factAgeMs?: number;
  readonly member?: Partial<Member> | undefined;
  readonly isReachable?: boolean;
};

const term = 3;
const seen = { term: term as Term, round: 9 };
const position: Position = at(term, 7);

function buildFact(id: string, factOverrides: ServerOverrides['own'] = {}): Fact {
  const role = id === 'n0' ? 'leader' : 'follower';
  const progress = { leader: nodeId('n0'), seen, durable: position, commit: position };
  return { ...fact(id, { term, ...progress }), role, ...factOverrides };
}

type ClusterOverrides = Readonly<Record<string, ServerOverrides>>;

/** Builds the view of a cluster led by n0, with overrides for each server. */
export function buildView(overrides: ClusterOverrides): ClusterView {
  const servers = Object.keys(overrides).map(id => ({
    id,
    host: 'localhost',
    port: Number(id.slice(1)),
  }));
  return mergeViews(servers, buildDescriptions(overrides));
}

/** Builds the descriptions of the reachable servers of that cluster. */
export function buildDescriptions(overrides: ClusterOverrides): ServerDescription[] {
  const ids = Object.keys(overrides);
  const members = ids.map(
    (id): Member => ({
      id: nodeId(id),
      address: `localhost:${id.slice(1)}`,
      hasMoved: false,
      directoryId: buildFact(id).directoryId,
      isVoter: true,
      isLeaving: false,
      ...overrides[id]?.member,
    }),
  );
  const config: Config = { ...threeServers, members };
  const facts = ids.map(id =>
    makeGossipEntry(buildFact(id, overrides[id]?.own), overrides[id]?.factAgeMs ?? 0),
  );
  return ids
    .filter(id => overrides[id]?.isReachable !== false)
    .map(
      (id): ServerDescription => ({
        server: id,
        leader: 'n0',
        config,
        facts: [
          makeGossipEntry(buildFact(id, overrides[id]?.own)),
          ...facts.filter(({ fact: { owner } }) => owner !== id),
        ],
        connectedPeers: [],
        startedAtWallMs: 0,
        counters: undefined,
        leaseRemainingMs: 0,
        foreigners: [],
        openChanges: overrides[id]?.openChanges ?? [],
        isRecovering: overrides[id]?.isRecovering ?? false,
        damagedFiles: overrides[id]?.damagedFiles ?? [],
        conditions: overrides[id]?.conditions ?? [],
        isDiskFull: overrides[id]?.isDiskFull ?? false,
        version: '0.2.0',
        commandLevel: overrides[id]?.commandLevel ?? 1,
        figures: [],
        machineCode: [],
        callers: [],
        queues: [],
        staleJobTokens: 0,
      }),
    );
}

export const staleAgeMs = timings.electionTimeoutMs + 1;

type Case = readonly [
  title: string,
  told: Readonly<Record<string, ServerOverrides>>,
  health: Health,
  reason: RegExp,
  survives: number,
];

const notStarted = { directoryId: undefined, isVoter: false };
export const healthCases: readonly Case[] = [
  [
    'three healthy servers are GREEN',
    { n0: {}, n1: {}, n2: {} },
    'GREEN',
    /^all 3 servers are healthy$/,
    1,
  ],
  [
    'five servers tolerate two failures',
    { n0: {}, n1: {}, n2: {}, n3: {}, n4: {} },
    'GREEN',
    /^all 5 servers/,
    2,
  ],
  [
    'two servers tolerate no failure',
    { n0: {}, n1: {} },
    'GREEN',
    /^all 2 servers are healthy$/,
    0,
  ],
  ['a single server is GREEN', { n0: {} }, 'GREEN', /^the server is healthy$/, 0],
  [
    'a server is down',
    { n0: {}, n1: {}, n2: { isReachable: false, factAgeMs: staleAgeMs } },
    'YELLOW',
    /^n2 cannot be reached$/,
    0,
  ],
  [
    'a server is partitioned from its peers but reachable by the client',
    { n0: {}, n1: {}, n2: { factAgeMs: staleAgeMs } },
    'YELLOW',
    /^n2 is partitioned from the leader n0$/,
    0,
  ],
  [
    'a server gossips but has seen no recent heartbeat round',
    { n0: {}, n1: {}, n2: { own: { seenAgeMs: staleAgeMs } } },
    'YELLOW',
    /^n2 is partitioned/,
    0,
  ],
  [
    'a server is in another term',
    { n0: {}, n1: {}, n2: { own: { term: 4 as Term } } },
    'YELLOW',
    /^n2 is partitioned/,
    0,
  ],
  [
    'a server is unreachable only from the client',
    { n0: {}, n1: {}, n2: { isReachable: false } },
    'YELLOW',
    /^n2 cannot be reached from here$/,
    1,
  ],
  [
    'a replacement server has not started yet',
    { n0: {}, n1: {}, n2: { member: notStarted, isReachable: false, factAgeMs: staleAgeMs } },
    'YELLOW',
    /^n2 has not started yet at localhost:2$/,
    0,
  ],
  [
    'a learner is catching up',
    { n0: {}, n1: {}, n2: {}, n3: { member: { isVoter: false } } },
    'YELLOW',
    /^n3 is catching up$/,
    1,
  ],
  [
    'a learner has yet to get the configuration that admits it',
    { n0: {}, n1: {}, n2: {}, n3: { member: { isVoter: false }, own: { role: 'fresh' } } },
    'YELLOW',
    /^n3 is catching up$/,
    1,
  ],
  [
    'a server has lost its disk',
    {
      n0: {},
      n1: {},
      n2: { own: { role: 'fresh', directoryId: 'new' as DirectoryId }, factAgeMs: staleAgeMs },
    },
    'YELLOW',
    /^n2 is not participating \(unexpected data directory\)$/,
    0,
  ],
  [
    'a server has lost its disk, and the leader still has recent gossip from the old one',
    {
      n0: {},
      n1: {},
      n2: { own: { role: 'fresh', directoryId: 'new' as DirectoryId, isReplaying: true } },
    },
    'YELLOW',
    /^n2 is not participating \(unexpected data directory\)$/,
    0,
  ],
  [
    'a server has lost a part of its log',
    { n0: {}, n1: {}, n2: { isRecovering: true } },
    'YELLOW',
    /^n2 is recovering lost log entries/,
    0,
  ],
  [
    'a disk has stalled',
    { n0: {}, n1: {}, n2: { own: { isDiskStalled: true } } },
    'YELLOW',
    /^n2 has a stalled disk$/,
    0,
  ],
  [
    'a disk is full',
    { n0: {}, n1: {}, n2: { isDiskFull: true } },
    'YELLOW',
    /^n2 has a full disk/,
    0,
  ],
  [
    'files are corrupt',
    { n0: {}, n1: { damagedFiles: ['a', 'b', 'c', 'd', 'e'] }, n2: {} },
    'YELLOW',
    /^n1 has corrupt files \(a, b, c and 2 more\)$/,
    1,
  ],
  [
    'a server has different timing settings',
    { n0: {}, n1: {}, n2: { own: { timing: { ...timings, leaseMs: 77 } } } },
    'YELLOW',
    /^n2 has different timing settings from the leader \(leaseMs 77 instead of \d+\)$/,
    1,
  ],
  [
    'servers with the same problem are grouped',
    {
      n0: {},
      n1: {},
      n2: {},
      n3: { isReachable: false, factAgeMs: staleAgeMs },
      n4: { isReachable: false, factAgeMs: staleAgeMs },
    },
    'YELLOW',
    /^n3, n4 cannot be reached$/,
    0,
  ],
  [
    'the leader has no quorum',
    { n0: {}, n1: { factAgeMs: staleAgeMs }, n2: { factAgeMs: staleAgeMs } },
    'RED',
    /^the leader n0 has no quorum; n1, n2 are partitioned from the leader n0/,
    0,
  ],
  [
    'the client cannot reach the leader',
    { n0: { isReachable: false }, n1: {}, n2: {} },
    'RED',
    /^the leader n0 cannot be reached from here/,
    0,
  ],
  [
    'no server is reachable',
    { n0: { isReachable: false }, n1: { isReachable: false } },
    'RED',
    /^there is no leader/,
    0,
  ],
];

/** Returns the title of the first failing case, if any. */
export function checkHealth(): string | undefined {
  const failing = healthCases.find(([, overrides, health, reason, survives]) => {
    const view = buildView(overrides);
    return view.health !== health || view.survives !== survives || !reason.test(view.reason);
  });
  return failing === undefined ? undefined : `health: ${failing[0]}`;
}
