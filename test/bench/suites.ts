import type { FigureName } from './figures.ts';
import type { Work } from './side.ts';

/** Requests over HTTP, in bursts, beside others that can do the same. */
export type LoadRow = {
  readonly name: string;
  readonly work: Work;
  readonly clients: number;
  /** Sent at this part of the rate that both sides can do, whatever comes of them. */
  readonly ofCapacity?: number;
  readonly servers?: number;
};

/** Objects with names of their own, which are looked for in the end. */
export type CountedRow = {
  readonly name: string;
  readonly objects: number;
  readonly bytes: number;
  /** In the middle of it. */
  readonly killsLeader?: boolean;
};

/** What servers hold when they are killed. */
export type RestartRow = {
  readonly name: string;
  readonly holds: 'objects' | 'keys';
  readonly count: number;
};

/** Puts go on and on. */
export type EnduranceRow = { readonly name: string; readonly seconds: number };

/** So many watch the key that is written. */
export type WatchRow = { readonly name: string; readonly watchers: number };

/** A cluster that has just been started. */
export type StartRow = { readonly name: string; readonly clients: number };

export type Plot = {
  readonly type: 'ratios' | 'points' | 'percentiles';
  readonly title: string;
  readonly figures: readonly FigureName[];
};

export type Suite = {
  readonly title: string;
  readonly about: string;
  readonly tables: readonly (readonly FigureName[])[];
  readonly plots: readonly Plot[];
} & (
  | { readonly type: 'load'; readonly rows: readonly LoadRow[] }
  | { readonly type: 'counted'; readonly rows: readonly CountedRow[] }
  | { readonly type: 'restart'; readonly rows: readonly RestartRow[] }
  | { readonly type: 'endurance'; readonly rows: readonly EnduranceRow[] }
  | { readonly type: 'watch'; readonly rows: readonly WatchRow[] }
  | { readonly type: 'start'; readonly rows: readonly StartRow[] }
);

const latencies = ['p50', 'p90', 'p99', 'p999', 'max'] as const;
const speed = ['rate', ...latencies] as const;
const cost = ['cpu', 'leaderCpu', 'followerCpu', 'clientServerCpu'] as const;
const memory = ['memory', 'clientServerMemory'] as const;
const sharing = ['syncs', 'entriesPerSync', 'commandsPerMessage', 'messages'] as const;
const generator = ['ceiling', 'floor'] as const;
const ofLoad = [speed, [...cost, ...memory, 'leaderBytes'], [...sharing, ...generator]] as const;

const compared: readonly Plot[] = [
  { type: 'ratios', title: 'Side by side', figures: ['rate', 'cpu', 'p50'] },
  { type: 'points', title: 'Requests per second', figures: ['rate'] },
];

const put = (objects: number, bytes: number): Work => ({ type: 'put', objects, bytes });
const people = (clients: number): string => (clients === 1 ? '1 client' : `${clients} clients`);
const sizes: Readonly<Record<number, string>> = { 4096: '4 KiB', 65536: '64 KiB' };
const sizeOf = (bytes: number): string => sizes[bytes] ?? `${bytes} B`;

const putRow = (objects: number, bytes: number, clients: number): LoadRow => ({
  name: `${objects.toLocaleString('en')} × ${sizeOf(bytes)}, ${people(clients)}`,
  ...{ work: put(objects, bytes), clients },
});
const keyRow = (what: string, work: Work, clients: number): LoadRow => ({
  ...{ name: `${what}, ${people(clients)}`, work, clients },
});
const read = (consistency: 'lease' | 'quorum' | 'local') =>
  ({ type: 'read', consistency }) as const;

/** In the order of the report. */
export const suites = {
  put: {
    type: 'load',
    title: 'Posted objects',
    about:
      'So many objects in a request. etcd puts keys: one over its gateway, several as a transaction over gRPC, whose requests are smaller.',
    tables: ofLoad,
    plots: compared,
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
      'Values of 256 B. Reads by lease and by quorum are both compared with linearizable reads of etcd, local ones with its serializable reads. etcd is asked over its HTTP gateway, and where that is said over gRPC, as its own clients do, while we are asked over HTTP; `both over gRPC` is the client for programs, from one process of Node.js, beside the same requests of a generator to etcd. The keys of the mixed work are 1,000, the k-th of which is asked for in proportion to 1/k.',
    tables: ofLoad,
    plots: compared,
    rows: [
      ...[1, 64, 256].map(clients => keyRow('write', { type: 'write' }, clients)),
      ...[1, 64, 256].map(clients => keyRow('read by lease', read('lease'), clients)),
      ...[keyRow('read by quorum', read('quorum'), 64), keyRow('local read', read('local'), 64)],
      keyRow('write, etcd over gRPC', { type: 'write', speakGrpc: 'etcd' }, 64),
      keyRow('read by quorum, etcd over gRPC', { ...read('quorum'), speakGrpc: 'etcd' }, 64),
      ...[1, 64].map(clients =>
        keyRow('write, both over gRPC', { type: 'write', speakGrpc: 'both' }, clients),
      ),
      ...[1, 64].map(clients =>
        keyRow('read, both over gRPC', { ...read('lease'), speakGrpc: 'both' }, clients),
      ),
      keyRow('95 % reads, 5 % writes', { type: 'mixed', writeShare: 0.05 }, 64),
      ...[8, 32].map(clients =>
        keyRow('100 writes at once', { type: 'transaction', writes: 100 }, clients),
      ),
    ],
  },
  open: {
    type: 'load',
    title: 'At a fixed rate',
    about:
      'Puts of one object of 256 B that arrive at a part of the rate that both can do, whatever becomes of those before. Latencies count from when a request was due, so a pause is felt by all whom it has kept waiting.',
    tables: [speed, [...cost, ...memory, ...generator]],
    plots: [
      { type: 'percentiles', title: 'Latency, counted from when it was due', figures: latencies },
    ],
    rows: [0.25, 0.5, 0.75].map(ofCapacity => ({
      ...{ name: `${100 * ofCapacity} % of the capacity`, work: put(1, 256), clients: 64 },
      ofCapacity,
    })),
  },
  sizes: {
    type: 'counted',
    title: 'Few and many, small and large: what is lost, doubled or made up',
    about:
      'Each object has a name of its own, is sent once by one of 32 clients, and is looked for in the end. Lost is what was acknowledged and is not there; a phantom is there and was refused or never sent. The sender checks each answer and takes much of the machine: its rates are not the limit of the servers.',
    tables: [['acknowledged', 'refused', 'unknown', 'lost', 'doubled', 'phantoms'], speed],
    plots: [{ type: 'percentiles', title: 'Latency', figures: latencies }],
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
      'One client writes a key of 256 B 100 times. Latencies count from sending a write until the last watcher has its event; then the next one is sent. Each watcher has an HTTP connection of its own, and all are read by one process on the same cores.',
    tables: [['eventRate', 'p50', 'p90', 'max', 'cpu', 'clientServerCpu', 'clientServerMemory']],
    plots: [{ type: 'points', title: 'Until all have heard of a write, ms', figures: ['p50'] }],
    rows: [1, 100, 1000].map(watchers => ({ name: `${people(watchers)} watching`, watchers })),
  },
  start: {
    type: 'start',
    title: 'Cold, warm, and at rest',
    about:
      'A new cluster for each run: its first 10,000 puts of 256 B, 10,000 more after the warm-up, then ten seconds in which nobody asks anything.',
    tables: [['firstRate', 'rate', 'firstShare', 'idleCpu']],
    plots: [],
    rows: [{ name: people(64), clients: 64 }],
  },
  restart: {
    type: 'restart',
    title: 'Restart',
    about:
      'All servers are killed with kill -9 and started again; then one of them loses its disk, is replaced, and gets everything from the others. Values of 256 B.',
    tables: [['restart', 'restartCpu', 'catchUp', 'memory']],
    plots: [{ type: 'points', title: 'Seconds', figures: ['restart', 'catchUp'] }],
    rows: [
      { name: '1,000,000 posted objects', holds: 'objects', count: 1_000_000 },
      { name: '1,000,000 keys', holds: 'keys', count: 1_000_000 },
    ],
  },
  endurance: {
    type: 'endurance',
    title: 'Ten minutes at full load',
    about:
      'Puts of one object of 256 B by 64 clients, one after the other without a pause: what becomes of memory, and whether anybody is taken for dead who is only busy.',
    tables: [['rate', 'p50', 'p99', 'max', 'elections', 'pause', 'usualPause', ...memory]],
    plots: [{ type: 'points', title: 'Memory, MiB', figures: ['memory', 'clientServerMemory'] }],
    rows: Array.from({ length: 10 }, (_, minute) => ({
      ...{ name: `minute ${minute + 1}`, seconds: 60 },
    })),
  },
  growth: {
    type: 'load',
    title: 'More servers',
    about: 'Puts of one object of 256 B, 64 clients. All servers share the cores of one machine.',
    tables: [
      ['rate', 'leaderCpu', 'followerCpu', 'cpu'],
      ['leaderBytes', ...sharing],
    ],
    plots: [
      { type: 'points', title: 'CPU of the leader for a put, µs', figures: ['leaderCpu'] },
      { type: 'points', title: 'Sent by the leader for a put, KiB', figures: ['leaderBytes'] },
    ],
    rows: [3, 5, 7, 13].map(servers => ({
      ...{ name: `${servers} servers`, work: put(1, 256), clients: 64, servers },
    })),
  },
  smoke: {
    type: 'load',
    title: 'Some of everything',
    about: 'To see that all of it works, at a small scale.',
    tables: ofLoad,
    plots: compared,
    rows: [
      ...[putRow(1, 256, 16), putRow(1, 65_536, 2), putRow(100, 256, 4)],
      ...[keyRow('write', { type: 'write' }, 16), keyRow('read by lease', read('lease'), 16)],
      keyRow('write, over gRPC', { type: 'write', speakGrpc: 'both' }, 4),
      keyRow('95 % reads, 5 % writes', { type: 'mixed', writeShare: 0.05 }, 20),
      keyRow('100 writes at once', { type: 'transaction', writes: 100 }, 2),
      { ...putRow(1, 256, 16), name: 'half of the capacity', ofCapacity: 0.5 },
    ],
  },
} as const satisfies Readonly<Record<string, Suite>>;

export type SuiteName = keyof typeof suites;
export const suiteNames = Object.keys(suites) as SuiteName[];
/** Those that are worth reading. */
export const usualSuites = suiteNames.filter(name => name !== 'smoke');
