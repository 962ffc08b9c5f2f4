import type { ConditionDefinitions } from './definition.ts';

/** Certificates and tokens. */
export const credentialConditions = {} as const satisfies ConditionDefinitions;
