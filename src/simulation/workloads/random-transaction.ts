import { authSlot } from '../../machines/auth/state.ts';
import { bullmqSlot } from '../../machines/bullmq/state.ts';
import { customSlot } from '../../machines/custom/state.ts';
import { type Condition, machines, type Operation } from '../../machines/runtime/registry.ts';
import type { Transaction } from '../../machines/runtime/transaction.ts';
import { servicesSlot } from '../../machines/services/state.ts';
import type { Random } from '../core/random.ts';
import { getCustomData } from '../models/custom/model.ts';
import { sampleMachine } from '../models/custom/sample-machine.ts';
import type { GeneratorContext } from '../models/model.ts';
import { models } from '../models/models.ts';

/**
 * Picks the reference model of a random state machine available at this feature level. Excludes
 * services and BullMQ, which have their own workloads, and auth, since simulated clients have no
 * credentials. Custom state machines are included at any level if the run has loaded the sample
 * machine.
 */
function randomModel(random: Random, { draft }: GeneratorContext, level: number) {
  const hasSampleMachine = getCustomData(draft).definitions.includes(sampleMachine);
  const supportedModels = models.filter(
    model =>
      model.name !== servicesSlot.name &&
      model.name !== bullmqSlot.name &&
      model.name !== authSlot.name &&
      (model.name === customSlot.name
        ? hasSampleMachine
        : machines.some(({ name, since }) => name === model.name && since <= level)),
  );
  return random.pick(supportedModels as [(typeof models)[number], ...typeof models]);
}

/** Generates a random transaction across the state machines supported at `level`. */
export function randomTransaction(
  random: Random,
  context: GeneratorContext,
  level: number,
): Transaction {
  const randomOperations = (max: number): Operation[] =>
    Array.from({ length: random.below(max + 1) }, (_, index) =>
      randomModel(random, context, level).operation(random, {
        ...context,
        level,
        value: `${context.value}.${index}`,
      }),
    );
  const randomCondition = (): Condition | undefined =>
    randomModel(random, context, level).condition(random, { ...context, level });
  const conditions = random.chance(0.4) ? [randomCondition(), randomCondition()] : [];
  return {
    compare: conditions.flatMap(item => item ?? []),
    success: randomOperations(4),
    failure: conditions.length > 0 ? randomOperations(2) : [],
  };
}

/** Generates a random query for a state machine supported at `level`. */
export const randomQuery = (random: Random, context: GeneratorContext, level: number) =>
  randomModel(random, context, level).question(random, context);
