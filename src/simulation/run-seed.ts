/*
 * The simulator runs real hosts on simulated clocks, disks and networks, injects faults, and checks
 * them against invariants and reference models. `runSeed` runs one `World` from a seed.
 */

import { InvariantViolation } from '../common/assert.ts';
import { SimulationFailure } from './core/failure.ts';
import type { SimulationOptions } from './core/options.ts';
import { createFaultPlan, type Fault } from './faults/fault-plan.ts';
import { optionsForSeed } from './options-for-seed.ts';
import { World, type WorldReport } from './world.ts';

export type SeedOutcome =
  | { readonly type: 'passed'; readonly report: WorldReport }
  | { readonly type: 'failed'; readonly violation: string };

/**
 * Runs one seed, optionally with a custom fault plan. Returns violations and rethrows other errors.
 */
export async function runSeed(
  seed: number,
  plan?: readonly Fault[],
  trace?: (text: string) => void,
): Promise<SeedOutcome> {
  const options = optionsForSeed(seed);
  const world = new World(options, trace);
  try {
    const report = await world.run(plan ?? createFaultPlan(options));
    return { type: 'passed', report };
  } catch (error) {
    const isViolation = error instanceof SimulationFailure || error instanceof InvariantViolation;
    if (!isViolation) throw error;
    for (const line of world.describe()) trace?.(line);
    return { type: 'failed', violation: error.message };
  }
}

export type FailedSeed = {
  readonly options: SimulationOptions;
  readonly violation: string;
  readonly planned: number;
  /** The reduced fault plan that still causes a failure. */
  readonly plan: readonly Fault[];
};

/** Removes the faults that are not needed to reproduce a failure, in at most `runsMax` runs. */
export async function shrinkFaultPlan(
  seed: number,
  violation: string,
  runsMax = 200,
): Promise<FailedSeed> {
  const options = optionsForSeed(seed);
  const fullPlan = createFaultPlan(options);
  let plan: readonly Fault[] = fullPlan;
  let lastViolation = violation;
  let runCount = 0;
  for (
    let chunkSize = Math.ceil(plan.length / 2);
    chunkSize >= 1;
    chunkSize = Math.floor(chunkSize / 2)
  ) {
    let chunkStart = 0;
    while (chunkStart < plan.length && runCount < runsMax) {
      const candidatePlan = plan.filter(
        (_, index) => index < chunkStart || index >= chunkStart + chunkSize,
      );
      const outcome = await runSeed(seed, candidatePlan);
      runCount += 1;
      if (outcome.type === 'failed') {
        plan = candidatePlan;
        lastViolation = outcome.violation;
      } else chunkStart += chunkSize;
    }
  }
  return { options, violation: lastViolation, planned: fullPlan.length, plan };
}
