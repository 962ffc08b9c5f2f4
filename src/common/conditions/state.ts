import type { ConditionDefinitions } from './definition.ts';

/** Differences between the replicated states of servers. */
export const stateConditions = {
  stateDiverged: {
    check: 'state',
    severity: 'error',
    alert: 'GossipRaftStateDiverged',
    summary: "A server's replicated state differs from that of a majority of the voters",
    remedy:
      'The server repairs itself from the majority. Find the cause: check its memory and disk.',
  },
  stateDisputed: {
    check: 'state',
    severity: 'error',
    summary: "The voters' replicated states differ, and no majority agrees on one",
    remedy:
      'Nothing is repaired automatically. Start any stopped voter. If all voters run, stop them, find the correct data directory with "gossip-raft export", and run "gossip-raft recover" on it.',
  },
} as const satisfies ConditionDefinitions;
