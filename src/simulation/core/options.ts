import type { JournalLimits } from '../../common/journal-limits.ts';
import type { Limits, NodeId, Timings } from '../../consensus/state/types.ts';
import type { MachineDefinition } from '../../machines/contract/definition.ts';
import { mixSeed, Random } from './random.ts';

export const areMembersChanging = ({ spareCount, faultKinds }: SimulationOptions): boolean =>
  spareCount > 0 || faultKinds.includes('olderDisk') || faultKinds.includes('replaceMember');

/** Whether configuration files list the server with `"voter": false`. */
export function isListedAsNonVoter(
  { serverCount, nonVoterCount = 0 }: SimulationOptions,
  id: NodeId,
): boolean {
  const index = Number(id.slice(1));
  return index >= serverCount - nonVoterCount && index < serverCount;
}

/** Faults after which a server can still dial its peers and exchange heartbeats with them. */
export const pathFaultKinds = ['blockDial', 'closePort', 'loseLargeMessages'] as const;
export type PathFaultKind = (typeof pathFaultKinds)[number];

/** Faults of the journal's files. Only the seeds with `storage` options have them. */
const storageFaultKinds = [
  'replaceMember',
  'killDownload',
  'damageArchive',
  'olderMetadata',
  'erase',
  'recover',
] as const;
export type StorageFaultKind = (typeof storageFaultKinds)[number];
export const isStorageFaultKind = (kind: string): kind is StorageFaultKind =>
  storageFaultKinds.some(other => other === kind);

/** The kinds of injected fault. Each seed enables a random subset. */
export const faultKinds = [
  'powerLoss',
  'kill',
  'crashBetweenEffects',
  'pause',
  'cutLink',
  'cutOneWay',
  'partition',
  'isolateLeader',
  'resetLink',
  'lossyLink',
  'slowLink',
  'slowDisk',
  'wipe',
  'transferLeadership',
  'changeSides',
  'changeMembers',
  'loseLog',
  'sleep',
  'setClock',
  'mixUp',
  'olderDisk',
  'loseSnapshot',
  'diverge',
  'slowServers',
  'cutClient',
  ...pathFaultKinds,
  'freezeAfterPauses',
] as const;
export type FaultKind = (typeof faultKinds)[number] | StorageFaultKind;

export const clockFaultKinds: readonly FaultKind[] = ['sleep', 'setClock'];
/**
 * Fault kinds that are each enabled by a separate random generator, so that they do not change the
 * other options chosen for a seed.
 */
export const independentFaultKinds: readonly FaultKind[] = [
  ...(['changeMembers', 'loseLog', 'mixUp', 'olderDisk', 'loseSnapshot', 'diverge'] as const),
  ...clockFaultKinds,
  'slowServers',
  'cutClient',
  ...pathFaultKinds,
  'freezeAfterPauses',
];

/** Rare fault kinds that are added to a plan a few times, on top of the regular faults. */
export const rareFaultKinds: readonly FaultKind[] = ['olderDisk', 'loseSnapshot', 'diverge'];

/** Client activity in addition to journal appends and key writes. */
export type Workload = {
  /** Base lease TTL. Actual TTLs are up to twice as long; 0 disables leases. */
  readonly ttlMs: number;
  /** Whether readers also use local and bounded-staleness reads. */
  readonly hasWeakReads: boolean;
  /** Whether several clients send the same write with the same idempotency key. */
  readonly hasIdempotencyKeys: boolean;
  /** The size limit of the servers' idempotency table. */
  readonly idempotencyMaxBytes: number;
  /** The number of key revisions that servers retain. */
  readonly historySetsMax: number;
  readonly watcherCount: number;
  /** The number of clients that send lease keep-alives. */
  readonly holderCount: number;
  /** Whether to run applications with the shipped SDK and cluster client. */
  readonly hasShippedClients: boolean;
  /** Whether to run the multi-key linearizability workload, which excludes all other key writes. */
  readonly hasStore: boolean;
  /** Whether to run job producers and workers. */
  readonly hasJobs: boolean;
  /** Whether the job producer also deduplicates, logs and deletes jobs. */
  readonly hasJobExtensions?: boolean;
  /** Whether BullMQ's clients share the queues of the job producers and workers. */
  readonly hasBullmq?: boolean;
  /** Whether to deploy services, with one agent per server. */
  readonly hasServices: boolean;
};

/** The options of a seed that targets the archive, retention, downloads and `recover`. */
export type StorageOptions = {
  /** The limits and the disk size of each server. An undefined size is unlimited. */
  readonly servers: readonly {
    readonly limits: JournalLimits;
    readonly diskBytes: number | undefined;
  }[];
  /** The longest time that a download takes for one batch. */
  readonly downloadMsPerBatch: number;
  /** Short-lived sessions are appended until this time. */
  readonly sessionsEndMs: number;
  /** Whether a rule keeps the orders for ever, whether other rules come and go, or neither. */
  readonly rules: 'none' | 'permanent' | 'changing';
};

/**
 * The parameters of one simulation run. Each seed chooses its own mix of faults and workloads,
 * because skewed mixes reach states that an average mix rarely does (swarm testing, Groce et al.
 * 2012).
 */
export type SimulationOptions = {
  readonly seed: number;
  /** The feature level at which each server is held until its upgrade. */
  readonly level: number;
  /** The number of servers that bootstrap the cluster. */
  readonly serverCount: number;
  /** How many of those `serverCount` servers, the last ones, are non-voters. Defaults to 0. */
  readonly nonVoterCount?: number;
  /** The `zone` of each server, by its number. A server beyond the list has none. */
  readonly zones?: readonly (string | undefined)[];
  /** Whether membership changes include promotions, demotions and new non-voters. */
  readonly changesVoters?: boolean;
  /** The number of extra servers that may join later. */
  readonly spareCount: number;
  readonly timings: Timings;
  readonly limits: Limits;
  readonly faultKinds: readonly FaultKind[];
  readonly faultIntervalMs: number;
  /** Whether faults are often followed by another, just after their start or their end. */
  readonly hasFaultBursts?: boolean;
  /** A fault that follows the storm, alone, and in which the shipped clients must be served. */
  readonly lastingFaultKind?: FaultKind | undefined;
  /** The mean duration of a fault, in election timeouts. */
  readonly outageTimeouts: number;
  /** The duration of the fault injection phase, which precedes the liveness phase. */
  readonly stormMs: number;
  readonly network: {
    readonly delayMs: number;
    readonly jitterMs: number;
    readonly loss: number;
    readonly duplication: number;
    /** Whether the messages of a stream always arrive in order. */
    readonly isOrdered: boolean;
  };
  readonly disk: { readonly latencyMs: number; readonly jitterMs: number };
  /** The approximate number of entries between snapshots; 0 disables snapshots. */
  readonly snapshotInterval: number;
  /** The number of entries kept before the latest snapshot; undefined disables log compaction. */
  readonly compactionKeeps: number | undefined;
  /** Replaces the size of the archive's files. */
  readonly archive?: { readonly fileMaxBytes: number };
  readonly storage?: StorageOptions;
  /** The maximum relative error of a server's clock rate, such as 0.1 for 10%. */
  readonly clockDrift: number;
  /** Whether the configured leader lease duration varies between servers and restarts. */
  readonly hasUnequalLeases: boolean;
  /** The state of a second cluster that has the same names and receives misrouted messages. */
  readonly neighbour: 'none' | 'alive' | 'dead';
  readonly workload: Workload;
  /**
   * Custom state machines to load. If the run has upgrades, a server has only the previous version
   * of each until it upgrades.
   */
  readonly machines?: readonly MachineDefinition[];
  /** Whether the servers also load a machine that is not deterministic, which most writes call. */
  readonly hasLottery?: boolean;
  /** The time at which each server restarts without a hold on its level. Empty means no upgrades. */
  readonly upgradesAtMs: readonly number[];
  readonly clients: {
    readonly count: number;
    readonly pauseMs: number;
    readonly timeoutMs: number;
    readonly batchMax: number;
    /** The number of read-only clients, which continuously read from random servers. */
    readonly readerCount: number;
  };
};

/** Returns a server's configuration, which may vary between servers and between restarts. */
export function getServerOptions(
  options: SimulationOptions,
  id: NodeId,
  startCount: number,
): SimulationOptions {
  if (!options.hasUnequalLeases) return options;
  const random = new Random(mixSeed(options.seed, 9, Number(id.slice(1)), startCount));
  const leaseMs = options.timings.leaseMs * random.pick(leaseFactors);
  return { ...options, timings: { ...options.timings, leaseMs } };
}

const leaseFactors = [0.5, 1, 2, 4] as const;

/** The longest leader lease that any server may have granted. */
export const getLeaseMaxMs = ({ timings, hasUnequalLeases }: SimulationOptions): number =>
  timings.leaseMs * (hasUnequalLeases ? Math.max(...leaseFactors) : 1);

/** Returns the longest round trip over a link without faults. */
export const getRoundTripMs = ({ network }: SimulationOptions): number =>
  2 * (network.delayMs + network.jitterMs);
