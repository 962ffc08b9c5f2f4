import type { FaultKind } from '../../src/simulation/core/options.ts';
import { isAimedAtLeases, optionsFor } from '../../src/simulation/options-for-seed.ts';
import { runSeed } from '../../src/simulation/run-seed.ts';

const hasFault = (seed: number, kind: FaultKind): boolean =>
  optionsFor(seed).faultKinds.includes(kind);

const aimed: Readonly<Record<string, (seed: number) => boolean>> = {
  leases: isAimedAtLeases,
  members: seed => optionsFor(seed).spareCount > 0,
  logLoss: seed => hasFault(seed, 'loseLog'),
  rollback: seed => hasFault(seed, 'olderDisk'),
  sleep: seed => hasFault(seed, 'sleep'),
  fleet: seed => optionsFor(seed).workload.hasServices,
};

/** Returns whether a seed can expose mutants with this focus. */
export const isAimed = (focus: string, seed: number): boolean => aimed[focus]?.(seed) ?? true;

/** Runs a seed and returns its violation, or undefined if it passes. */
export async function violationIn(seed: number): Promise<string | undefined> {
  const outcome = await runSeed(seed);
  return outcome.type === 'passed' ? undefined : outcome.violation;
}
