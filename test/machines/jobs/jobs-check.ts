import { supportedFeatureLevel } from '../../../src/common/feature-levels.ts';
import type { JobsState } from '../../../src/machines/jobs/state.ts';
import { encodeCommand } from '../../../src/machines/runtime/command.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import type { Transaction } from '../../../src/machines/runtime/transaction.ts';
import { findJobTableMismatch } from '../../../src/simulation/checkers/job-table-checker.ts';
import { Random } from '../../../src/simulation/core/random.ts';
import {
  randomExtension,
  randomGroupOrExtension,
} from '../../../src/simulation/models/jobs/extensions.ts';
import { jobsModel } from '../../../src/simulation/models/jobs/model.ts';
import { schedulesModel } from '../../../src/simulation/models/jobs/schedules-model.ts';
import { randomStepOperation } from '../../../src/simulation/models/jobs/step-generators.ts';
import type { GeneratorContext, NamedQuery } from '../../../src/simulation/models/model.ts';
import { DifferentialLog, findQueryMismatch } from '../differential-log.ts';

const entriesMax = 60;
const ttlMs = 100;

/** The operations that a log has besides the basic ones. */
type Mix = 'basic operations' | 'extensions' | 'groups' | 'steps';

/** Generates a random transaction of job and schedule operations. Some of them abort. */
function randomTransaction(random: Random, context: GeneratorContext, mix: Mix): Transaction {
  const operations = (count: number): Operation[] =>
    Array.from({ length: count }, (_, index) => {
      const own = { ...context, value: `${context.value}.${index}` };
      if (mix === 'steps' && random.chance(0.6)) return randomStepOperation(random, own);
      if (mix === 'extensions' && random.chance(0.45)) return randomExtension(random, own);
      if (mix === 'groups' && random.chance(0.45)) return randomGroupOrExtension(random, own);
      return (random.chance(0.1) ? schedulesModel : jobsModel).operation(random, own);
    });
  const compare = random.chance(0.2) ? [jobsModel.condition(random, context)] : [];
  const success = operations(1 + random.below(3));
  // A guard on an unheld lock aborts the transaction after the other operations have run.
  const guard: Operation = { op: 'keys.guard', lock: 'nobody’s', token: 1 };
  return {
    compare: compare.flatMap(condition => condition ?? []),
    success: random.chance(0.2) ? [...success, guard] : success,
    failure: operations(1),
  };
}

/** Checks `count` random logs against the reference model and returns the first mismatch. */
export function checkJobs(count: number): string | undefined {
  for (let seed = 1; seed <= count; seed += 1) {
    const failure =
      checkSeed(seed, 'basic operations') ??
      (seed % 3 === 0 ? checkSeed(seed, seed % 2 === 0 ? 'groups' : 'extensions') : undefined);
    if (failure !== undefined) return failure;
  }
  return undefined;
}

/** Like `checkJobs`, with steps and messages. */
export function checkSteps(count: number): string | undefined {
  for (let seed = 1; seed <= count; seed += 1) {
    const failure = checkSeed(seed, 'steps');
    if (failure !== undefined) return failure;
  }
  return undefined;
}

/** Checks one random log against the reference model. */
function checkSeed(seed: number, mix: Mix): string | undefined {
  const random = new Random(seed);
  const differential = new DifferentialLog();
  differential.apply(encodeCommand({ type: 'openSession', nonce: '' }));
  differential.apply(encodeCommand({ type: 'raiseLevel', level: supportedFeatureLevel }));
  for (let step = 1; step <= entriesMax; step += 1) {
    differential.log.wallMs += random.pick([0, 1, 10, ttlMs, 3 * ttlMs] as const);
    if (random.chance(0.05)) differential.log.term += 1;
    const context = {
      ...differential.known,
      holder: `w${random.below(3)}`,
      value: `${step}`,
      ttlMs,
    };
    const transactions = Array.from({ length: 1 + random.below(3) }, (_, index) =>
      randomTransaction(random, { ...context, value: `${step}/${index}` }, mix),
    );
    const failure =
      differential.run(transactions, 10 * step) ??
      findQueryMismatch(differential, randomQuery(random, differential)) ??
      findJobTableMismatch(differential.states['jobs'] as JobsState, differential.known.draft);
    if (failure !== undefined) return `seed ${seed} with ${mix}, entry ${step}: ${failure}`;
    if (random.chance(0.1)) differential.log.restart();
  }
  return undefined;
}

function randomQuery(random: Random, differential: DifferentialLog): NamedQuery {
  const model = random.chance(0.2) ? schedulesModel : jobsModel;
  return model.question(random, { ...differential.known, holder: '', value: '', ttlMs });
}
