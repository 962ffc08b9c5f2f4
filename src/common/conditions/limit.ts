import type { ConditionDefinitions } from './definition.ts';

const connectionLimits = [
  'limits.httpConnectionsMax',
  'limits.httpStreamsMax',
  'tooManyConnections',
  'gRPC connections per server',
  'gRPC streams per connection',
  'Long-lived calls',
  'etcd streams per server',
  'Open files',
  'Waiting job claims',
];
const tableLimits = [
  'limits.jobsMaxBytes',
  'queueFull',
  'authLimit',
  'tooManySchedules',
  'Schedules',
  'Users',
  'Custom roles',
  'Valid tokens',
  'Unexpired member and revoked certificates',
  'Open invitations',
  'State',
  'Deployments',
  'Instances',
  'Published ports',
];
const connectionsRemedy = 'Close unused connections, add gateways, or raise the named limit.';
const tableRemedy = 'Delete the entries that are no longer needed.';

/** Limits on connections, queues and tables. */
export const limitConditions = {
  connectionsLow: {
    check: 'limits',
    severity: 'warning',
    summary: 'At least 90 % of the connections, streams or file descriptors are in use',
    remedy: connectionsRemedy,
    limits: connectionLimits,
  },
  connectionsExhausted: {
    check: 'limits',
    severity: 'error',
    summary: 'All connections, streams or file descriptors are in use, so new ones are rejected',
    remedy: connectionsRemedy,
    limits: connectionLimits,
  },
  overloaded: {
    check: 'limits',
    severity: 'warning',
    summary:
      'A gateway or a server keeps rejecting or delaying requests that it has no capacity for',
    remedy:
      'Reduce or batch the requests, add gateways, or check the disks and links of the voters.',
    limits: [
      'limits.uncommittedMaxBytes',
      'overloaded',
      'Commands waiting on the leader',
      'Waiting expensive reads per server',
      'Waiting expensive writes on the leader',
      'Waiting password checks per server',
    ],
  },
  buffersFull: {
    check: 'limits',
    severity: 'warning',
    summary:
      'Requests, responses and watches have used up their memory in a server or a gateway, so calls are delayed or stalled clients are disconnected',
    remedy:
      'Make the named client read its responses and finish its uploads, use smaller pages, or give the process more memory.',
    limits: ['Client buffers per process'],
  },
  schedulesLate: {
    check: 'limits',
    severity: 'warning',
    summary:
      'A schedule has been due for over 5 s and has not added its job, or cannot be evaluated',
    remedy:
      'If jobs are refused, add workers, or raise the "maxJobs" of the queue, limits.jobsMaxBytes or the memory quota. Otherwise check the disks of the voters, or run fewer or less frequent schedules.',
  },
  cpuLimited: {
    check: 'limits',
    severity: 'warning',
    summary: 'A CPU limit delays a server, so requests and failovers take longer',
    remedy: 'Raise or remove the CPU limit of its container or systemd unit.',
  },
  processPaused: {
    check: 'limits',
    severity: 'warning',
    summary:
      "A server's process has been paused or busy for half an election timeout, three times in a minute",
    remedy:
      'Check for CPU limits, swapping, other load on the machine, and pauses of its virtual machine or container.',
    isAdvisory: true,
  },
  tableLow: {
    check: 'limits',
    severity: 'warning',
    summary: 'A table, such as that of tokens, schedules or jobs, is at least 90 % full',
    remedy: tableRemedy,
    limits: tableLimits,
  },
  tableFull: {
    check: 'limits',
    severity: 'error',
    summary: 'A table, such as that of tokens, schedules or jobs, is full and rejects new entries',
    remedy: tableRemedy,
    limits: tableLimits,
  },
} as const satisfies ConditionDefinitions;
