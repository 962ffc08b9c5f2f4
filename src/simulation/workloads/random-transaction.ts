import { authSlot } from '../../machines/auth/state.ts';
import { type Condition, machines, type Operation } from '../../machines/runtime/registry.ts';
import type { Transaction } from '../../machines/runtime/transaction.ts';
import { servicesSlot } from '../../machines/services/state.ts';
import type { Random } from '../core/random.ts';
import type { GeneratorContext } from '../models/model.ts';
import { models } from '../models/models.ts';

/**
 * Picks the reference model of a random state machine available at this feature level. Excludes
 * services, which have their own workload, and auth, since simulated clients have no credentials.
 */
function randomModel(random: Random, level: number) {
  const supportedModels = models.filter(
    model =>
      model.name !== servicesSlot.name &&
      model.name !== authSlot.name &&
      machines.some(({ name, since }) => name === model.name && since <= level),
  );
  return random.pick(supportedModels as [(typeof models)[number], ...typeof models]);
}

/** Generates a random transaction across the state machines supported at `level`. */
export function randomTransaction(
  random: Random,
  context: GeneratorContext,
  level: number,
): Transaction {
  const operations = (max: number): Operation[] =>
    Array.from({ length: random.below(max + 1) }, (_, index) =>
      randomModel(random, level).operation(random, {
        ...context,
        value: `${context.value}.${index}`,
      }),
    );
  const condition = (): Condition | undefined =>
    randomModel(random, level).condition(random, context);
  const compare = random.chance(0.4) ? [condition(), condition()] : [];
  return {
    compare: compare.flatMap(item => item ?? []),
    success: operations(4),
    failure: compare.length > 0 ? operations(2) : [],
  };
}

/** Generates a random query for a state machine supported at `level`. */
export const randomQuery = (random: Random, context: GeneratorContext, level: number) =>
  randomModel(random, level).question(random, context);
