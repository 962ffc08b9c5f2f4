import type { ConditionDefinitions } from './definition.ts';

/** The tables that make retries safe: idempotency keys and sessions. */
export const retryConditions = {} as const satisfies ConditionDefinitions;
