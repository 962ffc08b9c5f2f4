import type { ConditionDefinitions } from './definition.ts';

/** Membership, memory budgets and the feature level. */
export const memberConditions = {
  configurationEditHeld: {
    check: 'configuration',
    severity: 'warning',
    summary: 'An edit of a configuration file would displace most members and is not applied',
    remedy:
      'Restore the file, make the same edit on a majority of the voters, or confirm it with the "gossip-raft member" commands.',
  },
  tooFewReplicas: {
    check: 'quorum',
    severity: 'error',
    summary: 'A StatefulSet has too few replicas for the cluster on its volumes',
    remedy: 'Scale it back to its previous size. Once the pods are ready, you can scale down.',
    alert: 'GossipRaftUnavailable',
  },
  kubernetesUnreadable: {
    check: 'configuration',
    severity: 'warning',
    summary: 'A server cannot read its StatefulSet, so the members do not follow it',
    remedy: "Check the pod's service account, its Role, and that it can reach the Kubernetes API.",
    isAdvisory: true,
  },
  quotaLow: {
    check: 'quota',
    severity: 'warning',
    summary: 'At least 80 % of the memory quota is used',
    remedy:
      'Delete keys or finished jobs, trim streams, or give the servers that set the quota more memory.',
    limits: ['limits.memoryQuotaBytes', 'quotaExceeded', 'Streams'],
  },
  keptJobsLarge: {
    check: 'quota',
    severity: 'warning',
    summary: 'Finished jobs hold a quarter of the memory quota or of `limits.jobsMaxBytes`',
    remedy:
      'Retry those that should still run, and remove the others with `gossip-raft queue clean QUEUE --state dead`, or set the `keep` or `keepMs` of the queue.',
    isAdvisory: true,
    alert: 'GossipRaftKeptJobsLarge',
  },
  claimsHeld: {
    check: 'quota',
    severity: 'error',
    summary: 'Ready jobs are held back, because the memory quota leaves no room for their results',
    remedy:
      'Run `gossip-raft queue clean` on the named queues and limit how many jobs they keep, as with `gossip-raft queue set NAME \'{"keep":{"done":100}}\'`, or give the servers more memory. The results of an unfinished flow stay until the flow is removed. Running jobs can still finish.',
  },
  memberTooSmall: {
    check: 'quota',
    severity: 'warning',
    summary: 'A member has a memory budget below the quota and may run out of memory',
    remedy: 'Restart the server with more memory, remove it, or delete data.',
  },
  joinerTooSmall: {
    check: 'quota',
    severity: 'warning',
    summary: 'An added server has too little memory to join',
    remedy: 'Restart the server with more memory, add it with --force, or remove it.',
  },
  featureLevelHeld: {
    check: 'versions',
    severity: 'warning',
    summary: 'A server holds the feature level, so new features are off',
    remedy:
      'When you no longer need to roll back, restart the server without GOSSIP_RAFT_FEATURE_LEVEL.',
    isAdvisory: true,
  },
  featureLevelPassed: {
    check: 'versions',
    severity: 'warning',
    summary: 'A server is set to hold a feature level that the cluster has already passed',
    remedy: 'Unset GOSSIP_RAFT_FEATURE_LEVEL. Only a backup leads back to the older release.',
    isAdvisory: true,
  },
} as const satisfies ConditionDefinitions;
