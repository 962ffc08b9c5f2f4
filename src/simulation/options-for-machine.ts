import { supportedFeatureLevel } from '../common/feature-levels.ts';
import type { MachineDefinition } from '../machines/contract/definition.ts';
import type { SimulationOptions } from './core/options.ts';
import { Random } from './core/random.ts';
import { optionsForSeed } from './options-for-seed.ts';

/**
 * Returns the options for testing a user's state machine: the seed's cluster and faults, with as
 * little other work as the liveness checks need.
 */
export function optionsForMachine(
  seed: number,
  machine: MachineDefinition,
  hasUpgrade: boolean,
): SimulationOptions {
  const options = optionsForSeed(seed);
  const { timings, workload, serverCount, spareCount } = options;
  const random = new Random(seed, 61);
  const stormMs = 20 * timings.electionTimeoutMs;
  const faultKinds = options.faultKinds.filter(kind => kind !== 'mixUp' && kind !== 'cutClient');
  return {
    ...options,
    level: supportedFeatureLevel,
    machines: [machine],
    stormMs,
    neighbour: 'none',
    lastingFaultKind: undefined,
    // Restarts and snapshots rebuild a state by other means than applying each command once.
    faultKinds: [...faultKinds, 'kill'],
    faultIntervalMs: timings.electionTimeoutMs * random.pick([1, 3] as const),
    outageTimeouts: random.pick([0.3, 1, 3] as const),
    snapshotInterval: random.pick([7, 50] as const),
    upgradesAtMs: Array.from(
      { length: hasUpgrade ? serverCount + spareCount : 0 },
      () => stormMs * random.between(0.3, 0.6),
    ),
    workload: {
      ...workload,
      ttlMs: 0,
      watcherCount: 0,
      hasShippedClients: false,
      holderCount: 0,
      hasStore: false,
      hasJobs: false,
      hasServices: false,
    },
    clients: {
      ...options.clients,
      count: 1,
      readerCount: 0,
      pauseMs: 0.1 * timings.electionTimeoutMs,
      timeoutMs: timings.electionTimeoutMs,
    },
  };
}
