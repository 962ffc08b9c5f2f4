import { type FaultKind, rareFaultKinds, type SimulationOptions } from '../core/options.ts';
import { mixSeed, Random } from '../core/random.ts';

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
};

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
  return [...plan, ...enabledRareKinds.flatMap(kind => planRareFault(kind, options))].sort(
    (a, b) => a.atMs - b.atMs,
  );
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
