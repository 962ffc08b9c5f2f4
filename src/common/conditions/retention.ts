import type { ConditionDefinitions } from './definition.ts';

/** Retention of stored data. */
export const retentionConditions = {} as const satisfies ConditionDefinitions;
