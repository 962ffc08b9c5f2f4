import type { ConditionDefinitions } from './definition.ts';

/** Consumers of the journal. */
export const consumerConditions = {
  consumerStuck: {
    check: 'services',
    severity: 'warning',
    summary: 'A consumer has entries waiting, and has not moved for a minute',
    remedy:
      'Find its process and last error with "gossip-raft consumer list". Start or fix the ' +
      'process, skip a bad entry with "gossip-raft consumer move", or remove an unused consumer.',
    // A rolling upgrade waits for GREEN, and must not depend on an application's handler.
    isAdvisory: true,
    alert: 'GossipRaftConsumerStuck',
  },
} as const satisfies ConditionDefinitions;
