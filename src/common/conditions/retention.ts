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
  retentionSizeLimit: {
    check: 'disk',
    severity: 'warning',
    summary: 'The size limit of the journal is about to remove entries that a rule would keep',
    remedy:
      'Find the large groups with "gossip-raft retention list". Raise retention.entriesMaxBytes, ' +
      'or give the rules sizes that together stay below 80 % of it.',
    isAdvisory: true,
    alert: 'GossipRaftRetentionSizeLimit',
  },
} as const satisfies ConditionDefinitions;
