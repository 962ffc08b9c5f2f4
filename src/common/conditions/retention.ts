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
  consumerOvertaken: {
    check: 'disk',
    severity: 'warning',
    summary: 'Retention or a trim has dropped journal entries that a consumer had not reached',
    remedy:
      'Accept the loss with "gossip-raft consumer move NAME oldest", or remove the consumer. ' +
      'Keep entries for longer than a consumer can be stopped.',
  },
} as const satisfies ConditionDefinitions;
