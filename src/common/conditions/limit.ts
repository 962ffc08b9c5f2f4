import type { ConditionDefinitions } from './definition.ts';

/** Limits on connections, queues and tables. */
export const limitConditions = {} as const satisfies ConditionDefinitions;
