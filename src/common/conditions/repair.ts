import type { ConditionDefinitions } from './definition.ts';

/** The repair of a server whose state has diverged. */
export const repairConditions = {} as const satisfies ConditionDefinitions;
