import type { ConditionDefinitions } from './definition.ts';

/** Retention of stored data. */
export const retentionConditions = {
  retentionFailing: {
    check: 'disk',
    severity: 'warning',
    summary: 'A server cannot delete trimmed or expired journal entries from its files',
    remedy:
      'Free disk space for a snapshot, let running backups finish, and check that the cluster has ' +
      'a leader. The server keeps retrying.',
  },
} as const satisfies ConditionDefinitions;
