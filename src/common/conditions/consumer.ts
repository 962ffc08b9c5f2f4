import type { ConditionDefinitions } from './definition.ts';

/**
 * Consumers of the journal. The conditions are advisory, because a rolling upgrade waits for GREEN
 * and must not depend on an application.
 */
export const consumerConditions = {
  consumerOvertaken: {
    check: 'services',
    severity: 'warning',
    summary: 'Retention or a forced trim has removed entries that a consumer had not processed',
    remedy:
      'Make up for the entries, for example from a backup. Then run the consumer with ' +
      'allowTruncated until it has passed the gap, or remove it.',
    isAdvisory: true,
    alert: 'GossipRaftConsumerOvertaken',
  },
  consumerStuck: {
    check: 'services',
    severity: 'warning',
    summary: 'A consumer has entries waiting, and has not moved for a minute',
    remedy:
      'Find its process and last error with "gossip-raft consumer list". Start or fix the ' +
      'process, skip a bad entry with "gossip-raft consumer move", or remove an unused consumer.',
    isAdvisory: true,
    alert: 'GossipRaftConsumerStuck',
  },
} as const satisfies ConditionDefinitions;
