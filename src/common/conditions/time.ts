import type { ConditionDefinitions } from './definition.ts';

/** Clocks and the age of backups. */
export const timeConditions = {
  clockSkew: {
    check: 'clocks',
    severity: 'warning',
    summary: 'A wall clock is more than 1 s from the median of the servers',
    remedy:
      'Synchronize the clocks with NTP. Schedules and the expiry of tokens and certificates ' +
      'depend on them.',
  },
} as const satisfies ConditionDefinitions;
