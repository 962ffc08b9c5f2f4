import type { ConditionDefinitions } from './definition.ts';

/** Membership, memory budgets and the feature level. */
export const memberConditions = {} as const satisfies ConditionDefinitions;
