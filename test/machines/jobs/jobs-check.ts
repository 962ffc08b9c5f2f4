import type { JobsState } from '../../../src/machines/jobs/state.ts';
import { encodeCommand } from '../../../src/machines/runtime/command.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import { knownLevel, type Transaction } from '../../../src/machines/runtime/transaction.ts';
import { wrongTable } from '../../../src/simulation/checkers/job-table-checker.ts';
import { Random } from '../../../src/simulation/core/random.ts';
import { jobsModel } from '../../../src/simulation/models/jobs-model.ts';
import type { Known, Question } from '../../../src/simulation/models/model.ts';
import { schedulesModel } from '../../../src/simulation/models/schedules-model.ts';
import { LogBesideModel, wrongAnswer } from '../log-beside-model.ts';

const entriesMax = 60;
const ttlMs = 100;

/** Generates a random transaction of job and schedule operations. Some of them abort. */
function anyTransaction(random: Random, known: Known): Transaction {
  const operations = (count: number): Operation[] =>
    Array.from({ length: count }, (_, place) => {
      const model = random.chance(0.1) ? schedulesModel : jobsModel;
      return model.operation(random, { ...known, value: `${known.value}.${place}` });
    });
  const compare = random.chance(0.2) ? [jobsModel.condition(random, known)] : [];
  const success = operations(1 + random.below(3));
  // A guard on an unheld lock aborts the transaction after the other operations have run.
  const guard: Operation = { op: 'keys.guard', lock: 'nobody’s', token: 1 };
  return {
    compare: compare.flatMap(one => one ?? []),
    success: random.chance(0.2) ? [...success, guard] : success,
    failure: operations(1),
  };
}

/** Checks `count` random logs against the reference model and returns the first mismatch. */
export function checkJobs(count: number): string | undefined {
  for (let seed = 1; seed <= count; seed += 1) {
    const wrong = wrongOfJobs(seed);
    if (wrong !== undefined) return wrong;
  }
  return undefined;
}

/** Checks one random log against the reference model. */
function wrongOfJobs(seed: number): string | undefined {
  const random = new Random(seed);
  const beside = new LogBesideModel();
  beside.apply(encodeCommand({ type: 'openSession', nonce: '' }));
  beside.apply(encodeCommand({ type: 'raiseLevel', level: knownLevel }));
  for (let turn = 1; turn <= entriesMax; turn += 1) {
    beside.log.wallMs += random.pick([0, 1, 10, ttlMs, 3 * ttlMs] as const);
    if (random.chance(0.05)) beside.log.term += 1;
    const known = { ...beside.known, holder: `w${random.below(3)}`, value: `${turn}`, ttlMs };
    const transactions = Array.from({ length: 1 + random.below(3) }, (_, place) =>
      anyTransaction(random, { ...known, value: `${turn}/${place}` }),
    );
    const wrong =
      beside.run(transactions, 10 * turn) ??
      wrongAnswer(beside, anyQuestion(random, beside)) ??
      wrongTable((beside.states['jobs'] as JobsState).table, beside.known.draft);
    if (wrong !== undefined) return `seed ${seed}, entry ${turn}: ${wrong}`;
    if (random.chance(0.1)) beside.log.restart();
  }
  return undefined;
}

function anyQuestion(random: Random, beside: LogBesideModel): Question {
  const model = random.chance(0.2) ? schedulesModel : jobsModel;
  return model.question(random, { ...beside.known, holder: '', value: '', ttlMs });
}
