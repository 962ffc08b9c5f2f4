import type { ConditionDefinitions } from './definition.ts';

/** Disk space, speed and integrity. */
export const diskConditions = {} as const satisfies ConditionDefinitions;
