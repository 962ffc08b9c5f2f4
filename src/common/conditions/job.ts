import type { ConditionDefinitions } from './definition.ts';

/** Jobs and their queues. */
export const jobConditions = {
  groupHeld: {
    check: 'services',
    severity: 'warning',
    summary: 'A dead job holds its ordered group, so the later jobs of that group do not run',
    remedy: 'Retry it with `gossip-raft job retry`, or skip it with `gossip-raft job remove`.',
    isAdvisory: true,
    alert: 'GossipRaftGroupHeld',
  },
} as const satisfies ConditionDefinitions;
