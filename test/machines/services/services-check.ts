import { supportedFeatureLevel } from '../../../src/common/feature-levels.ts';
import { encodeCommand } from '../../../src/machines/runtime/command.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import { Random } from '../../../src/simulation/core/random.ts';
import { servicesModel } from '../../../src/simulation/models/services/model.ts';
import { findPlacementViolation } from '../../simulation/checkers/placement-checker.ts';
import { DifferentialLog, findQueryMismatch } from '../differential-log.ts';

const entriesMax = 120;
const ttlMs = 1000;

/** Checks `count` random logs against the reference model and returns the first mismatch. */
export function checkServices(count: number): string | undefined {
  for (let seed = 1; seed <= count; seed += 1) {
    const failure = checkSeed(seed);
    if (failure !== undefined) return failure;
  }
  return undefined;
}

/** Checks one random log against the reference model. */
function checkSeed(seed: number): string | undefined {
  const random = new Random(seed);
  const differential = new DifferentialLog();
  differential.apply(encodeCommand({ type: 'openSession', nonce: '' }));
  differential.apply(encodeCommand({ type: 'raiseLevel', level: supportedFeatureLevel }));
  for (let step = 1; step <= entriesMax; step += 1) {
    differential.log.wallMs += random.pick([0, 1, 100, ttlMs, 3 * ttlMs] as const);
    if (random.chance(0.05)) differential.log.term += 1;
    const context = { ...differential.known, holder: '', value: `${step}`, ttlMs };
    const operation = (): Operation => servicesModel.operation(random, context);
    const success = Array.from({ length: 1 + random.below(2) }, operation);
    // A guard on an unheld lock aborts the transaction after the other operations have run.
    if (random.chance(0.1)) success.push({ op: 'keys.guard', lock: 'nobody’s', token: 1 });
    const failure =
      differential.run([{ compare: [], success, failure: [] }], 10 * step) ??
      findQueryMismatch(differential, servicesModel.question(random, context)) ??
      findPlacementViolation(differential.states);
    if (failure !== undefined) {
      return `seed ${seed}, entry ${step}, ${JSON.stringify(success)}: ${failure}`;
    }
    if (random.chance(0.1)) differential.log.restart();
  }
  return undefined;
}
