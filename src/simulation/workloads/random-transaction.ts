import { type Condition, machines, type Operation } from '../../machines/runtime/registry.ts';
import type { Transaction } from '../../machines/runtime/transaction.ts';
import { servicesSlot } from '../../machines/services/state.ts';
import type { Random } from '../core/random.ts';
import type { Known } from '../models/model.ts';
import { models } from '../models/models.ts';

/**
 * Picks a model supported at `level`. Services are excluded because they have their own workload.
 */
function anyModel(random: Random, level: number) {
  const known = models.filter(
    model =>
      model.name !== servicesSlot.name &&
      machines.some(({ name, since }) => name === model.name && since <= level),
  );
  return random.pick(known as [(typeof models)[number], ...typeof models]);
}

/** Generates a random transaction across the state machines supported at `level`. */
export function randomTransaction(random: Random, known: Known, level: number): Transaction {
  const operations = (max: number): Operation[] =>
    Array.from({ length: random.below(max + 1) }, (_, place) =>
      anyModel(random, level).operation(random, { ...known, value: `${known.value}.${place}` }),
    );
  const condition = (): Condition | undefined => anyModel(random, level).condition(random, known);
  const compare = random.chance(0.4) ? [condition(), condition()] : [];
  return {
    compare: compare.flatMap(one => one ?? []),
    success: operations(4),
    failure: compare.length > 0 ? operations(2) : [],
  };
}

/** Generates a random query for a state machine supported at `level`. */
export const randomQuestion = (random: Random, known: Known, level: number) =>
  anyModel(random, level).question(random, known);
