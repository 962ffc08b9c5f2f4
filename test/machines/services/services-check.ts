import { encodeCommand } from '../../../src/machines/runtime/command.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import { knownLevel } from '../../../src/machines/runtime/transaction.ts';
import { wrongPlaces } from '../../../src/simulation/checkers/placement-checker.ts';
import { Random } from '../../../src/simulation/core/random.ts';
import { servicesModel } from '../../../src/simulation/models/services-model.ts';
import { LogBesideModel, wrongAnswer } from '../log-beside-model.ts';

const entriesMax = 120;
const ttlMs = 1000;

/** Checks `count` random logs against the reference model and returns the first mismatch. */
export function checkServices(count: number): string | undefined {
  for (let seed = 1; seed <= count; seed += 1) {
    const wrong = wrongOfServices(seed);
    if (wrong !== undefined) return wrong;
  }
  return undefined;
}

/** Checks one random log against the reference model. */
function wrongOfServices(seed: number): string | undefined {
  const random = new Random(seed);
  const beside = new LogBesideModel();
  beside.apply(encodeCommand({ type: 'openSession', nonce: '' }));
  beside.apply(encodeCommand({ type: 'raiseLevel', level: knownLevel }));
  for (let turn = 1; turn <= entriesMax; turn += 1) {
    beside.log.wallMs += random.pick([0, 1, 100, ttlMs, 3 * ttlMs] as const);
    if (random.chance(0.05)) beside.log.term += 1;
    const known = { ...beside.known, holder: '', value: `${turn}`, ttlMs };
    const operation = (): Operation => servicesModel.operation(random, known);
    const success = Array.from({ length: 1 + random.below(2) }, operation);
    // A guard on an unheld lock aborts the transaction after the other operations have run.
    if (random.chance(0.1)) success.push({ op: 'keys.guard', lock: 'nobody’s', token: 1 });
    const wrong =
      beside.run([{ compare: [], success, failure: [] }], 10 * turn) ??
      wrongAnswer(beside, servicesModel.question(random, known)) ??
      wrongPlaces(beside.states);
    if (wrong !== undefined) {
      return `seed ${seed}, entry ${turn}, ${JSON.stringify(success)}: ${wrong}`;
    }
    if (random.chance(0.1)) beside.log.restart();
  }
  return undefined;
}
