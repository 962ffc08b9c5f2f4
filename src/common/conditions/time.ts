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
  backupOverdue: {
    check: 'backups',
    severity: 'warning',
    summary: 'The last backup of one kind is older than its limit',
    remedy:
      'Check the job that makes the backups of that kind. Its --max-age changes the limit, and ' +
      '"--max-age off" ends the check.',
    isAdvisory: true,
    alert: 'GossipRaftBackupOverdue',
  },
} as const satisfies ConditionDefinitions;
