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
  consumerMissedEntries: {
    check: 'disk',
    severity: 'warning',
    summary: 'A retention rule or limit has removed entries that a consumer had not processed',
    remedy:
      'Find their range with "gossip-raft consumer list". Make up for them, for example from a ' +
      'backup, and then run "gossip-raft consumer accept-loss NAME".',
    // A rolling upgrade waits for GREEN, and must not depend on an application.
    isAdvisory: true,
    alert: 'GossipRaftConsumerMissedEntries',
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
