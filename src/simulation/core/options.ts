import type { Limits, NodeId, Timings } from '../../consensus/state/types.ts';
import { jobs } from '../../machines/jobs/machine.ts';
import { knownLevel } from '../../machines/runtime/transaction.ts';
import { mix, Random } from './random.ts';

/** The commands that the servers of a seed understand; those of a newer version know one more. */
export const levelIn = ({ workload: { hasJobs, hasServices } }: SimulationOptions): number =>
  hasJobs || hasServices ? knownLevel : jobs.since - 1;

/** The kinds of misfortune; each is on in about half of the seeds. */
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
] as const;
export type FaultKind = (typeof faultKinds)[number];

export const clockKinds: readonly FaultKind[] = ['sleep', 'setClock'];
/** Each in seeds of its own choice: so the others draw what they drew before. */
export const drawnApart: readonly FaultKind[] = [
  ...(['changeMembers', 'loseLog', 'mixUp', 'olderDisk', 'loseSnapshot'] as const),
  ...clockKinds,
];

/** Rare ones that come a few times in a plan, on top of the others. */
export const addedKinds: readonly FaultKind[] = ['olderDisk', 'loseSnapshot'];

/** What clients do beside posting objects and writing keys. */
export type Workload = {
  /** Leases last so long, up to twice as long; 0: there are none. */
  readonly ttlMs: number;
  /** Readers take what any server has, of a bounded age or not. */
  readonly hasWeakReads: boolean;
  /** The same write under the same idempotency key, by two clients. */
  readonly hasIdempotencyKeys: boolean;
  /** What servers keep for them. */
  readonly idempotencyMaxBytes: number;
  /** So many revisions of keys are kept. */
  readonly historySetsMax: number;
  readonly watcherCount: number;
  /** Clients that keep leases alive. */
  readonly holderCount: number;
  /** Clients with so many commands on their way; 0: there are none. */
  readonly pipelineDepth: number;
  /** Clients write a store of a few keys and leases, and nobody else writes keys. */
  readonly hasStore: boolean;
  /** There is a queue of jobs, with workers. */
  readonly hasJobs: boolean;
  /** Servers run services, each with an agent of its own. */
  readonly hasServices: boolean;
};

/**
 * What one seed is made of. Each seed draws its own mixture (swarm testing, Groce et al. 2012): a
 * run with all faults at their mean rarely meets the situations that a one-sided run does.
 */
export type SimulationOptions = {
  readonly seed: number;
  /** Servers that found the cluster. */
  readonly serverCount: number;
  /** Servers that may be added to it. */
  readonly spareCount: number;
  readonly timings: Timings;
  readonly limits: Limits;
  readonly faultKinds: readonly FaultKind[];
  readonly faultIntervalMs: number;
  /** Faults last this long on average, in election timeouts. */
  readonly outageTimeouts: number;
  /** How long misfortune reigns, before the liveness phase. */
  readonly stormMs: number;
  readonly network: {
    readonly delayMs: number;
    readonly jitterMs: number;
    readonly loss: number;
    readonly duplication: number;
    /** Messages of a stream arrive in their order; else one overtakes others now and then. */
    readonly isOrdered: boolean;
  };
  readonly disk: { readonly latencyMs: number; readonly jitterMs: number };
  /** A server saves its state every this many entries; 0: never. */
  readonly snapshotInterval: number;
  /** The log is cut this many entries behind the newest snapshot; undefined: never. */
  readonly compactionKeeps: number | undefined;
  /** Rates of the servers' clocks differ by up to this much. */
  readonly clockDrift: number;
  /** Each boot of a server may find another lease in its file: a change from one to the next. */
  readonly hasUnequalLeases: boolean;
  /** Another cluster of equal names, with which addresses are mixed up. */
  readonly neighbour: 'none' | 'alive' | 'dead';
  readonly workload: Workload;
  /** When each server is started in a version that understands newer commands; none: never. */
  readonly upgradesAtMs: readonly number[];
  readonly clients: {
    readonly count: number;
    readonly pauseMs: number;
    readonly timeoutMs: number;
    readonly batchMax: number;
    /** Clients that only read, from any server, all the time. */
    readonly readerCount: number;
  };
};

/** What the file of a server says at one of its boots. */
export function settingsAt(
  options: SimulationOptions,
  id: NodeId,
  life: number,
): SimulationOptions {
  if (!options.hasUnequalLeases) return options;
  const random = new Random(mix(options.seed, 9, Number(id.slice(1)), life));
  const leaseMs = options.timings.leaseMs * random.pick([0.5, 1, 2, 4] as const);
  return { ...options, timings: { ...options.timings, leaseMs } };
}
