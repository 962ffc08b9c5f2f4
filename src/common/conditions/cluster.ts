import type { ConditionDefinitions } from './definition.ts';

/** Quorum, connectivity and agreement between servers. */
export const clusterConditions = {
  noQuorum: {
    check: 'quorum',
    severity: 'error',
    summary: 'No reachable leader has a majority',
    remedy: 'Start or reconnect the missing voters.',
  },
} as const satisfies ConditionDefinitions;
