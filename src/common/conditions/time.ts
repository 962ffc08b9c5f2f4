import type { ConditionDefinitions } from './definition.ts';

/** Clocks and the age of backups. */
export const timeConditions = {} as const satisfies ConditionDefinitions;
