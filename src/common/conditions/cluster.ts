import type { ConditionDefinitions } from './definition.ts';

/** Quorum, connectivity and agreement between servers. */
export const clusterConditions = {
  noQuorum: {
    check: 'quorum',
    severity: 'error',
    summary: 'No reachable leader has a majority',
    remedy:
      'Start or reconnect the missing voters. If a majority is lost for good, use "gossip-raft recover".',
    alert: 'GossipRaftUnavailable',
  },
  membershipPending: {
    check: 'quorum',
    severity: 'warning',
    summary: 'A membership change is waiting',
    remedy:
      'Wait for the membership change, or start the server that it waits for. "gossip-raft member list" shows the progress.',
    isAdvisory: true,
  },
  notMember: {
    check: 'quorum',
    severity: 'warning',
    summary: 'A listed server is running but is not a member',
    remedy: 'Start all listed servers, or add it with "gossip-raft member add".',
  },
  wrongDataDirectory: {
    check: 'quorum',
    severity: 'error',
    summary: 'A server started with another data directory than the one it is registered with',
    remedy: 'Mount its disk, or run "gossip-raft member replace".',
  },
  recovering: {
    check: 'quorum',
    severity: 'error',
    summary: 'A server lost log entries and does not vote until it has caught up',
    remedy: 'Check its disk. It recovers by itself.',
  },
  replaying: {
    check: 'quorum',
    severity: 'warning',
    summary: 'A server is not ready, because it is still applying committed entries',
    remedy:
      'Wait before you restart another server. If it does not catch up, give it more CPU or a faster disk.',
  },
  partitioned: {
    check: 'quorum',
    severity: 'error',
    summary: 'A server is partitioned from the leader',
    remedy: 'Restore the network between it and its peers.',
  },
  serverUnreachable: {
    check: 'reachability',
    severity: 'error',
    summary: 'A server does not respond',
    remedy:
      'Start it, or check its host, address and firewall. If it is lost for good, run "gossip-raft member replace".',
    alert: 'GossipRaftServerDown',
  },
  serverRefuses: {
    check: 'reachability',
    severity: 'error',
    summary: 'A server refuses the connection or the request',
    remedy:
      'Check its address, and that both sides have the same clusterName, CA and security mode.',
    alert: 'GossipRaftServerDown',
  },
  unreachableFromHere: {
    check: 'reachability',
    severity: 'warning',
    summary: 'A server follows the leader, but the gateway or command cannot reach it',
    remedy: 'Check the address and the firewall.',
  },
  linkDown: {
    check: 'reachability',
    severity: 'warning',
    summary: 'Two servers cannot reach each other, and others relay for them',
    remedy: 'Check the network, firewalls and certificates between them.',
    isAdvisory: true,
  },
  linkDownOneWay: {
    check: 'reachability',
    severity: 'warning',
    summary: 'A link between two servers works in only one direction',
    remedy: 'Check the address in the configuration, and the firewall.',
    isAdvisory: true,
  },
  gatewayFailed: {
    check: 'reachability',
    severity: 'error',
    summary: 'The gateway does not respond to `doctor`',
    remedy:
      'Check the URL, and that the gateway and the servers are running. With --config FILE instead of --url, doctor checks the servers directly.',
    alert: 'GossipRaftGatewayDown',
  },
  requestsFailing: {
    check: 'reachability',
    severity: 'error',
    summary: 'Every request to one route of a gateway has failed for 10 s',
    remedy:
      'Fix the other problems that "gossip-raft doctor" reports. If there are none, follow the hint of the failed responses.',
  },
  upgradeOutage: {
    check: 'versions',
    severity: 'error',
    summary: 'Requests fail until an upgrade is complete',
    remedy: 'Start every member with the new release, or remove those that are gone for good.',
    alert: 'GossipRaftUnavailable',
  },
  versionMismatch: {
    check: 'versions',
    severity: 'warning',
    summary: 'The servers run different releases',
    remedy: 'Upgrade the older servers one at a time. New features stay off until then.',
    isAdvisory: true,
  },
  machineMismatch: {
    check: 'versions',
    severity: 'warning',
    summary: 'The servers have different custom state machines, or different code for one',
    remedy: 'Restart the servers one at a time with the same --machine files.',
    isAdvisory: true,
  },
  machineFailed: {
    check: 'versions',
    severity: 'error',
    summary:
      'A custom state machine is not loaded, is too slow, crashes, cannot migrate or has diverged',
    remedy: "Read the server's log, correct the state machine and restart the server with it.",
    limits: ['limits.machineTimeoutMs', 'limits.migrationTimeoutMs'],
  },
  zoneNeededForQuorum: {
    check: 'quorum',
    severity: 'warning',
    summary: 'The voters are in several zones, but every majority needs one of them',
    remedy: 'Spread the voters over three or more zones, with fewer than half of them in each.',
    isAdvisory: true,
  },
  zoneDoubtful: {
    check: 'quorum',
    severity: 'warning',
    summary: "A server's zone is missing or probably wrong",
    remedy: 'Correct "zone" in the configuration file of each such server. No restart is needed.',
    isAdvisory: true,
  },
  settingsDiffer: {
    check: 'configuration',
    severity: 'warning',
    summary: 'A shared setting differs between servers',
    remedy: 'Set it to the same value everywhere, and restart the changed servers one at a time.',
    isAdvisory: true,
  },
  configurationInvalid: {
    check: 'configuration',
    severity: 'warning',
    summary: "A server's configuration file is no longer valid",
    remedy: 'Correct the file. A server cannot restart with it.',
  },
  restartPending: {
    check: 'configuration',
    severity: 'warning',
    summary: 'A configuration file has changes that are not in effect',
    remedy: 'Restart the servers one at a time, or undo the changes.',
    isAdvisory: true,
  },
  serverListOutdated: {
    check: 'configuration',
    severity: 'warning',
    summary: 'A configuration file lists other servers than the members',
    remedy:
      'If the file is right, run "gossip-raft member add" or "gossip-raft member remove". Otherwise update "nodes" in the file. No restart is needed.',
    isAdvisory: true,
  },
  foreignCluster: {
    check: 'configuration',
    severity: 'warning',
    summary: 'A server has contact with another cluster',
    remedy: 'Correct the addresses in the configuration of the cluster that connects.',
    isAdvisory: true,
  },
} as const satisfies ConditionDefinitions;
