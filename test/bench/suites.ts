import type { Plot, Section } from './comparison/row.ts';
import type { Workload } from './target.ts';

/** A workload that is sent in bursts to every target that supports it. */
export type LoadRow = {
  readonly name: string;
  readonly work: Workload;
  readonly clients: number;
  /**
   * If set, requests are sent at a fixed rate: this fraction of the slowest target's throughput.
   */
  readonly capacityFraction?: number;
  readonly servers?: number;
  /** Send to the gateway in the leader's process instead of a standalone one. */
  readonly isEmbedded?: boolean;
};

/** A benchmark case that appends objects with unique IDs and then verifies the journal. */
export type IntegrityRow = {
  readonly name: string;
  readonly objects: number;
  readonly bytes: number;
  /** Kill the leader halfway through the run. */
  readonly killsLeader?: boolean;
};

/** The data to load before the servers are killed and restarted. */
export type RestartRow = {
  readonly name: string;
  readonly holds: 'objects' | 'keys';
  readonly count: number;
};

/** Keys that expire at the same time. Each has its own TTL, unless all share one lease. */
export type ExpiryRow = {
  readonly name: string;
  readonly count: number;
  readonly sharesLease: boolean;
  /** Whether the keys are written, and so expire, in scattered instead of ascending order. */
  readonly isScattered: boolean;
};

/** One interval of a sustained put load. */
export type EnduranceRow = { readonly name: string; readonly seconds: number };

/** A benchmark case that writes one key while `watchers` clients watch it. */
export type WatchRow = { readonly name: string; readonly watchers: number };

/** A load sent to a freshly started cluster. */
export type StartRow = { readonly name: string; readonly clients: number };

/** A cluster size. A row with non-voters runs without etcd. */
export type ScaleRow = {
  readonly name: string;
  readonly voters: number;
  readonly nonVoters?: number;
  readonly idleSeconds: number;
  readonly hasLoad?: boolean;
};

/** Returns how `--sizes` names a row: `13`, or `5+45` for voters and non-voters. */
export const formatClusterSize = ({ voters, nonVoters }: ScaleRow): string =>
  nonVoters === undefined ? String(voters) : `${voters}+${nonVoters}`;

/** Far more clients than the cluster can serve within their deadline. */
export type OverloadRow = {
  readonly name: string;
  readonly clients: number;
  readonly deadlineMs: number;
  /** How long a client waits after a refusal. */
  readonly retryDelayMs: number;
  /** The setting `limits.httpConnectionsMax`, unless it has its default. */
  readonly connectionsMax?: number;
};

export type Suite = Section &
  (
    | { readonly type: 'load'; readonly rows: readonly LoadRow[] }
    | { readonly type: 'counted'; readonly rows: readonly IntegrityRow[] }
    | { readonly type: 'overload'; readonly rows: readonly OverloadRow[] }
    | { readonly type: 'restart'; readonly rows: readonly RestartRow[] }
    | { readonly type: 'expiry'; readonly rows: readonly ExpiryRow[] }
    | { readonly type: 'endurance'; readonly rows: readonly EnduranceRow[] }
    | { readonly type: 'watch'; readonly rows: readonly WatchRow[] }
    | { readonly type: 'start'; readonly rows: readonly StartRow[] }
    | { readonly type: 'scale'; readonly rows: readonly ScaleRow[] }
  );

const latencies = ['p50', 'p90', 'p99', 'p999', 'max'] as const;
const speedMetrics = ['rate', ...latencies] as const;
const cost = ['cpu', 'leaderCpu', 'followerCpu', 'clientServerCpu'] as const;
const memory = ['memory', 'clientServerMemory'] as const;
const batchingMetrics = ['syncs', 'entriesPerSync', 'commandsPerMessage', 'messages'] as const;
const generator = ['ceiling', 'floor'] as const;
const loadTables = [
  speedMetrics,
  [...cost, ...memory, 'leaderBytes'],
  [...batchingMetrics, ...generator],
] as const;

const comparisonPlots: readonly Plot[] = [
  { type: 'ratios', title: 'Relative performance', metrics: ['rate', 'cpu', 'p50'] },
  { type: 'points', title: 'Requests per second', metrics: ['rate'] },
];

const put = (objects: number, bytes: number): Workload => ({ type: 'put', objects, bytes });
const formatClients = (clients: number): string =>
  clients === 1 ? '1 client' : `${clients} clients`;
const sizes: Readonly<Record<number, string>> = { 4096: '4 KiB', 65536: '64 KiB' };
const formatSize = (bytes: number): string => sizes[bytes] ?? `${bytes} B`;

const putRow = (objects: number, bytes: number, clients: number): LoadRow => ({
  name: `${objects.toLocaleString('en')} × ${formatSize(bytes)}, ${formatClients(clients)}`,
  ...{ work: put(objects, bytes), clients },
});
const keyRow = (label: string, workload: Workload, clients: number): LoadRow => ({
  ...{ name: `${label}, ${formatClients(clients)}`, work: workload, clients },
});
const read = (consistency: 'lease' | 'quorum' | 'local') =>
  ({ type: 'read', consistency }) as const;

/** All suites, in report order. */
export const suites = {
  put: {
    type: 'load',
    title: 'Journal appends',
    about:
      'Each row gives the number and size of the objects in one request. etcd writes keys instead: a single key through its HTTP gateway, or several in a gRPC transaction, which has smaller requests.',
    tables: loadTables,
    plots: comparisonPlots,
    rows: [
      ...[1, 16, 64, 256].map(clients => putRow(1, 256, clients)),
      ...[putRow(1, 16, 64), putRow(1, 4096, 64), putRow(1, 65_536, 16)],
      ...[putRow(10, 256, 64), putRow(100, 256, 16), putRow(100, 4096, 16)],
      ...[putRow(1000, 16, 16), putRow(1000, 256, 1), putRow(1000, 256, 16)],
    ],
  },
  keys: {
    type: 'load',
    title: 'Keys',
    about:
      'Values are 256 B. Lease and quorum reads are compared with linearizable reads in etcd, and local reads with serializable reads. Single-key requests use HTTP for both systems by default. In `etcd over gRPC` rows, only etcd uses gRPC. In `both over gRPC` rows, gossip-raft is driven by its SDK in one Node.js process and etcd by h2load. The mixed workload uses 1,000 keys with a Zipf distribution (key k in proportion to 1/k).',
    tables: loadTables,
    plots: comparisonPlots,
    rows: [
      ...[1, 64, 256].map(clients => keyRow('write', { type: 'write' }, clients)),
      ...[1, 64, 256].map(clients => keyRow('lease read', read('lease'), clients)),
      ...[keyRow('quorum read', read('quorum'), 64), keyRow('local read', read('local'), 64)],
      keyRow('write, etcd over gRPC', { type: 'write', speakGrpc: 'etcd' }, 64),
      keyRow('quorum read, etcd over gRPC', { ...read('quorum'), speakGrpc: 'etcd' }, 64),
      ...[1, 64].map(clients =>
        keyRow('write, both over gRPC', { type: 'write', speakGrpc: 'both' }, clients),
      ),
      ...[1, 64].map(clients =>
        keyRow('read, both over gRPC', { ...read('lease'), speakGrpc: 'both' }, clients),
      ),
      keyRow('95 % reads, 5 % writes', { type: 'mixed', writeShare: 0.05 }, 64),
      ...[8, 32].map(clients =>
        keyRow('100-write transaction', { type: 'transaction', writes: 100 }, clients),
      ),
    ],
  },
  embedded: {
    type: 'load',
    title: 'Embedded gateway',
    about:
      'The servers run with `--http`, and requests go to the leader, as they do for etcd. The CPU time of the leader includes its gateway.',
    tables: [speedMetrics, ['cpu', 'leaderCpu', 'followerCpu', 'memory']],
    plots: comparisonPlots,
    rows: [1, 64]
      .flatMap(clients => [putRow(1, 256, clients), keyRow('lease read', read('lease'), clients)])
      .map(row => ({ ...row, isEmbedded: true })),
  },
  overload: {
    type: 'overload',
    title: 'Overload',
    about:
      '8,000 keep-alive clients put single 256 B objects for 12 s with `X-Deadline-Ms: 300`, directly after 3 s with 64 clients. A refused client either waits 1 s, as `Retry-After` asks, or retries at once. The first request on each connection is reported separately, because it includes the wait to be accepted. The load generator is a Node.js thread on the same machine.',
    tables: [
      ['rate', 'normalShare', 'p50', 'p99'],
      ['refused', 'unknown', 'refusalP50', 'refusalP99', 'firstResponseP99'],
    ],
    plots: [],
    rows: [
      { name: 'retry after 1 s', retryDelayMs: 1000 },
      { name: 'retry at once', retryDelayMs: 0 },
      {
        name: 'limit of 4,096 connections, retry after 1 s',
        connectionsMax: 4096,
        retryDelayMs: 1000,
      },
    ].map(row => ({ ...row, clients: 8000, deadlineMs: 300 })),
  },
  open: {
    type: 'load',
    title: 'Fixed request rate',
    about:
      'Puts of one 256 B object arrive at a fixed fraction of the throughput of the slower system (open loop). Latency is measured from the scheduled send time, which corrects for coordinated omission.',
    tables: [speedMetrics, [...cost, ...memory, ...generator]],
    plots: [
      { type: 'percentiles', title: 'Latency from the scheduled send time', metrics: latencies },
    ],
    rows: [0.25, 0.5, 0.75].map(capacityFraction => ({
      ...{ name: `${100 * capacityFraction} % of capacity`, work: put(1, 256), clients: 64 },
      capacityFraction,
    })),
  },
  sizes: {
    type: 'counted',
    title: 'Data integrity: lost, duplicate and phantom writes',
    about:
      '32 clients send objects with unique IDs, once each, and the journal is checked afterwards. A lost object was acknowledged but is missing. A phantom is present although it was refused or never sent. The sender checks every response and uses much of the CPU, so these rates are below the limit of the servers.',
    tables: [['acknowledged', 'refused', 'unknown', 'lost', 'doubled', 'phantoms'], speedMetrics],
    plots: [{ type: 'percentiles', title: 'Latency', metrics: latencies }],
    rows: [
      { name: 'few: 200 of 256 B', objects: 200, bytes: 256 },
      { name: 'many: 20,000 of 256 B', objects: 20_000, bytes: 256 },
      { name: 'small: 1,000 of 64 B', objects: 1000, bytes: 64 },
      { name: 'large: 1,000 of 64 KiB', objects: 1000, bytes: 65_536 },
      { name: '20,000 of 256 B, leader killed', objects: 20_000, bytes: 256, killsLeader: true },
    ],
  },
  watch: {
    type: 'watch',
    title: 'Watch fan-out',
    about:
      'One client writes a 256 B value to a key 100 times, one write at a time. Latency is measured from sending a write until the last watcher receives its event. Each watcher has its own HTTP connection, and one process on the same machine reads them all.',
    tables: [['eventRate', 'p50', 'p90', 'max', 'cpu', 'clientServerCpu', 'clientServerMemory']],
    plots: [
      { type: 'points', title: 'Time until all watchers receive a write, ms', metrics: ['p50'] },
    ],
    rows: [1, 100, 1000].map(watchers => ({
      name: `${formatClients(watchers)} watching`,
      watchers,
    })),
  },
  start: {
    type: 'start',
    title: 'Cold start, warm throughput and idle CPU',
    about:
      'Each run starts a new cluster and measures its first 10,000 puts of 256 B, another 10,000 after warm-up, and then ten idle seconds.',
    tables: [['firstRate', 'rate', 'firstShare', 'idleCpu']],
    plots: [],
    rows: [{ name: formatClients(64), clients: 64 }],
  },
  restart: {
    type: 'restart',
    title: 'Restart',
    about:
      'All servers are killed with kill -9 right after the last write, and restarted. Then one follower is wiped and replaced, and catches up from the others. Values are 256 B. Memory excludes mapped files, such as the database of etcd.',
    ratios: ['restart', 'restartCpu', 'memory'],
    tables: [['restart', 'restartCpu', 'catchUp', 'memory']],
    plots: [{ type: 'points', title: 'Restart to first read, s', metrics: ['restart'] }],
    rows: [
      { name: '1,000,000 journal entries', holds: 'objects', count: 1_000_000 },
      { name: '1,000,000 keys', holds: 'keys', count: 1_000_000 },
    ],
  },
  expiry: {
    type: 'expiry',
    title: 'Mass expiry',
    about:
      'Keys with 256 B values expire at the same time, while another client puts a key every 10 ms. Scattered keys cost more, because each is in a different B+ tree leaf than the one before. Latencies are those of the puts that succeeded. The keys of one lease are deleted atomically, so puts wait for all of them. The baseline is the previous release, unless `--beside` names another build.',
    ratios: ['expiry', 'expiryCpu', 'max'],
    tables: [['expiry', 'expiryCpu', 'p50', 'p90', 'max', 'refused']],
    plots: [],
    rows: [
      {
        name: '200,000 keys with their own TTLs, ascending',
        sharesLease: false,
        isScattered: false,
      },
      {
        name: '200,000 keys with their own TTLs, scattered',
        sharesLease: false,
        isScattered: true,
      },
      { name: '200,000 keys on one lease', sharesLease: true, isScattered: true },
    ].map(row => ({ ...row, count: 200_000 })),
  },
  endurance: {
    type: 'endurance',
    title: 'Ten minutes at full load',
    about:
      '64 clients continuously put single 256 B objects. The run shows memory growth, event-loop stalls, and whether load causes spurious elections.',
    tables: [['rate', 'p50', 'p99', 'max', 'elections', 'pause', 'usualPause', ...memory]],
    plots: [{ type: 'points', title: 'Memory, MiB', metrics: ['memory', 'clientServerMemory'] }],
    rows: Array.from({ length: 10 }, (_, minute) => ({
      ...{ name: `minute ${minute + 1}`, seconds: 60 },
    })),
  },
  growth: {
    type: 'load',
    title: 'Cluster size',
    about: '64 clients put single 256 B objects. All servers share the cores of one machine.',
    tables: [
      ['rate', 'leaderCpu', 'followerCpu', 'cpu'],
      ['leaderBytes', ...batchingMetrics],
    ],
    plots: [
      { type: 'points', title: 'Leader CPU per put, µs', metrics: ['leaderCpu'] },
      { type: 'points', title: 'Data sent by the leader per put, KiB', metrics: ['leaderBytes'] },
    ],
    rows: [3, 5, 7, 13].map(servers => ({
      ...{ name: `${servers} servers`, work: put(1, 256), clients: 64, servers },
    })),
  },
  scale: {
    type: 'scale',
    title: 'Cost against cluster size',
    about:
      'Each run starts all servers at once with the default configuration; gossip-raft also starts a gateway. A cluster has converged when every server has applied every entry. The first cluster then idles: CPU and sent messages, which include replies, are sampled for up to 30 s, and elections are counted over the whole period. At the end of each run, 64 clients put 256 B objects, after a warm-up of 5 s per server. Copies are the bytes that the leader sends to its followers per byte of 64 KiB objects. Only one system runs at a time.',
    tables: [
      ['firstWrite', 'converged', 'startCpu', 'memory', 'rate', 'copies'],
      [
        'idleCpu',
        'leaderIdleCpu',
        'followerHeartbeats',
        'followerMessages',
        'idleSeconds',
        'elections',
      ],
    ],
    ratios: ['firstWrite', 'idleCpu', 'rate', 'copies'],
    plots: [
      {
        type: 'sizes',
        title: 'Cost against cluster size',
        metrics: ['firstWrite', 'idleCpu', 'leaderIdleCpu', 'followerHeartbeats'],
      },
    ],
    rows: [
      { name: '3 servers', voters: 3, idleSeconds: 30, hasLoad: true },
      { name: '5 servers', voters: 5, idleSeconds: 30 },
      { name: '13 servers', voters: 13, idleSeconds: 30, hasLoad: true },
      { name: '25 servers', voters: 25, idleSeconds: 600 },
      { name: '5 voters, 45 non-voters', voters: 5, nonVoters: 45, idleSeconds: 30 },
    ],
  },
  smoke: {
    type: 'load',
    title: 'Smoke test',
    about: 'Runs each kind of workload at a small scale to check that the benchmark works.',
    tables: loadTables,
    plots: comparisonPlots,
    rows: [
      ...[putRow(1, 256, 16), putRow(1, 65_536, 2), putRow(100, 256, 4)],
      ...[keyRow('write', { type: 'write' }, 16), keyRow('lease read', read('lease'), 16)],
      keyRow('write, over gRPC', { type: 'write', speakGrpc: 'both' }, 4),
      keyRow('95 % reads, 5 % writes', { type: 'mixed', writeShare: 0.05 }, 20),
      keyRow('100-write transaction', { type: 'transaction', writes: 100 }, 2),
      { ...putRow(1, 256, 16), name: '50 % of capacity', capacityFraction: 0.5 },
    ],
  },
} as const satisfies Readonly<Record<string, Suite>>;

export type SuiteName = keyof typeof suites;
export const suiteNames = Object.keys(suites) as SuiteName[];
/** The suites that run when none is named. */
export const defaultSuites = suiteNames.filter(name => name !== 'smoke');
