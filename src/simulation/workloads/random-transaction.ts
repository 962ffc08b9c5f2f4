import { authSlot } from '../../machines/auth/state.ts';
import { bullmqSlot } from '../../machines/bullmq/state.ts';
import { customSlot } from '../../machines/custom/state.ts';
import { jobsSlot } from '../../machines/jobs/state.ts';
import type { Condition, Operation } from '../../machines/runtime/registry.ts';
import type { Transaction } from '../../machines/runtime/transaction.ts';
import { schedulesSlot } from '../../machines/schedules/machine.ts';
import { servicesSlot } from '../../machines/services/state.ts';
import type { Workload } from '../core/options.ts';
import type { Random } from '../core/random.ts';
import { getCustomData } from '../models/custom/model.ts';
import { sampleMachine } from '../models/custom/sample-machine.ts';
import type { GeneratorContext } from '../models/model.ts';
import { models } from '../models/models.ts';

/** Picks the reference model of a random state machine that the run can use. */
function randomModel(random: Random, { draft }: GeneratorContext, workload: Workload) {
  const excludedNames: readonly string[] = [
    // Services and BullMQ have their own workloads, and simulated clients have no credentials.
    ...[servicesSlot.name, bullmqSlot.name, authSlot.name],
    ...(getCustomData(draft).definitions.includes(sampleMachine) ? [] : [customSlot.name]),
    // Without a workload that removes them, jobs and schedules would keep the log from becoming idle.
    ...(workload.hasJobs || workload.hasServices ? [] : [jobsSlot.name, schedulesSlot.name]),
  ];
  const usableModels = models.filter(({ name }) => !excludedNames.includes(name));
  return random.pick(usableModels as [(typeof models)[number], ...typeof models]);
}

/** Generates a random transaction across the state machines. */
export function randomTransaction(
  random: Random,
  context: GeneratorContext,
  workload: Workload,
): Transaction {
  const randomOperations = (max: number): Operation[] =>
    Array.from({ length: random.below(max + 1) }, (_, index) =>
      randomModel(random, context, workload).operation(random, {
        ...context,
        value: `${context.value}.${index}`,
      }),
    );
  const randomCondition = (): Condition | undefined =>
    randomModel(random, context, workload).condition(random, context);
  const conditions = random.chance(0.4) ? [randomCondition(), randomCondition()] : [];
  return {
    compare: conditions.flatMap(item => item ?? []),
    success: randomOperations(4),
    failure: conditions.length > 0 ? randomOperations(2) : [],
  };
}

/** Generates a random query for one of the state machines. */
export const randomQuery = (random: Random, context: GeneratorContext, workload: Workload) =>
  randomModel(random, context, workload).question(random, context);
