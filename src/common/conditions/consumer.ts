import type { ConditionDefinitions } from './definition.ts';

/** Consumers of the journal. */
export const consumerConditions = {
  groupHeld: {
    check: 'services',
    severity: 'warning',
    summary: 'A dead job holds its ordered group, so the later jobs of that group do not run',
    remedy: 'Retry it with `gossip-raft job retry`, or skip it with `gossip-raft job remove`.',
    isAdvisory: true,
    alert: 'GossipRaftGroupHeld',
  },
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
