import type { ConditionDefinitions } from './definition.ts';

/** Differences between the replicated states of servers. */
export const stateConditions = {} as const satisfies ConditionDefinitions;
