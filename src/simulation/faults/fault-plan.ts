import {
  type FaultKind,
  pathFaultKinds,
  rareFaultKinds,
  type SimulationOptions,
} from '../core/options.ts';
import { mixSeed, Random } from '../core/random.ts';
import { getFreezeTimeouts } from './freeze-after-pauses.ts';

/** A scheduled fault. `chance`, in [0, 1), determines all of its remaining random choices. */
export type Fault = {
  readonly atMs: number;
  readonly kind: FaultKind;
  /** The index of the target server. `other` is the index of a second server. */
  readonly server: number;
  readonly other: number;
  readonly durationMs: number;
  /** A random fraction from 0 to 1, from which the fault derives its details. */
  readonly chance: number;
  /**
   * Marks a fault that hits the leader alone, and lasts until the shipped clients are served. It
   * comes after the storm, or after all workloads: an idle leader has fewer ways to notice it.
   */
  readonly lastsWhile?: 'busy' | 'idle';
};

const lastingKinds = [
  ...pathFaultKinds,
  ...([
    'freezeAfterPauses',
    'pause',
    'isolateLeader',
    'powerLoss',
    'cutClient',
    'slowServers',
  ] as const),
] as const;

/** Adds faults of paths, bursts and a lasting fault to some seeds. */
export function withFaultSchedules(options: SimulationOptions): SimulationOptions {
  const random = new Random(mixSeed(options.seed, 107));
  return {
    ...options,
    faultKinds: [...options.faultKinds, ...pathFaultKinds.filter(() => random.chance(0.2))],
    hasFaultBursts: random.chance(0.3),
    lastingFaultKind: options.workload.hasShippedClients ? random.pick(lastingKinds) : undefined,
  };
}

/** Returns a seed's faults in time order. Any subset is a valid plan, which allows shrinking. */
export function createFaultPlan(options: SimulationOptions): Fault[] {
  const random = new Random(mixSeed(options.seed, 2));
  const { stormMs, faultIntervalMs, faultKinds } = options;
  const candidateKinds = faultKinds.filter(kind => !rareFaultKinds.includes(kind));
  const plan: Fault[] = [];
  let atMs = options.timings.electionTimeoutMs * random.between(0, 3);
  while (atMs < stormMs && candidateKinds.length > 0) {
    plan.push(randomFault(candidateKinds, options, random, atMs));
    atMs += random.between(0.2, 1.8) * faultIntervalMs;
  }
  const enabledRareKinds = rareFaultKinds.filter(kind => faultKinds.includes(kind));
  return [
    ...plan,
    ...(options.hasFaultBursts ? planFollowUps(plan, candidateKinds, options) : []),
    ...enabledRareKinds.flatMap(kind => planRareFault(kind, options)),
    ...planLastingFault(options),
  ].sort((a, b) => a.atMs - b.atMs);
}

/** Returns the time from the start of a fault until it has reached its final state. */
export const getPreludeMs = ({ kind, chance }: Fault, { timings }: SimulationOptions): number =>
  kind === 'freezeAfterPauses' ? getFreezeTimeouts(chance) * timings.electionTimeoutMs : 0;

/** Adds faults that hit a cluster while it reacts to another fault or to its repair. */
function planFollowUps(
  plan: readonly Fault[],
  candidateKinds: readonly FaultKind[],
  options: SimulationOptions,
): Fault[] {
  const random = new Random(mixSeed(options.seed, 108));
  return plan
    .filter(() => random.chance(0.4))
    .map(({ atMs, durationMs }) => {
      const delayMs = random.between(0, 0.3) * options.timings.electionTimeoutMs;
      const startMs = atMs + random.pick([0, durationMs] as const) + delayMs;
      return randomFault(candidateKinds, options, random, startMs);
    })
    .filter(({ atMs }) => atMs < options.stormMs);
}

function planLastingFault(options: SimulationOptions): Fault[] {
  const { seed, stormMs, lastingFaultKind: kind } = options;
  if (kind === undefined) return [];
  const random = new Random(mixSeed(seed, 109));
  // The other workloads would overload slow servers, because they retry after a fixed time.
  const lastsWhile = kind === 'slowServers' || random.chance(0.6) ? 'idle' : 'busy';
  return [{ ...randomFault([kind], options, random, stormMs), lastsWhile }];
}

/**
 * Schedules a rare fault four times, because it is skipped whenever the cluster is unhealthy. Uses
 * its own random generator, so that the rest of the fault plan is unaffected.
 */
function planRareFault(kind: FaultKind, options: SimulationOptions): Fault[] {
  const random = new Random(mixSeed(options.seed, 21 + rareFaultKinds.indexOf(kind)));
  return [0.3, 0.45, 0.6, 0.75].map(fraction =>
    randomFault([kind], options, random, options.stormMs * (fraction + 0.1 * random.next())),
  );
}

function randomFault(
  candidateKinds: readonly FaultKind[],
  { serverCount, spareCount, outageTimeouts, timings }: SimulationOptions,
  random: Random,
  atMs: number,
): Fault {
  const totalServerCount = serverCount + spareCount;
  const server = random.below(totalServerCount);
  const [first = 'kill', ...rest] = candidateKinds;
  return {
    atMs,
    kind: random.pick([first, ...rest]),
    server,
    other: (server + 1 + random.below(totalServerCount - 1)) % totalServerCount,
    durationMs: random.between(0.1, 2) * outageTimeouts * timings.electionTimeoutMs,
    chance: random.next(),
  };
}
