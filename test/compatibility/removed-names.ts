export type Removal = {
  readonly reason: string;
  /**
   * An export or a member of any type (`patienceMs`), a member of one exported type
   * (`ClusterClient.list`), a query (`journal.entries`), a field of a message (`Message.field`), or
   * another name in `surface.txt`.
   */
  readonly names: readonly string[];
  /**
   * Set for a deliberate break of names that the manual shows. With an entry point, each name is the
   * end of a path in its types, such as `backoff.type`.
   */
  readonly breaks?: { readonly entryPoint?: string; readonly upgradeStep: string };
};

/**
 * The names of the previous release that this version removes or changes. The user manual of that
 * release must not show them unless they have an upgrade step, and its clients and servers must work
 * without them. `npm run release` empties this list.
 */
export const removals: readonly Removal[] = [
  {
    reason: 'Clients used them only with servers before 0.10.0.',
    names: [
      'journal.entries',
      'journal.firstWithin',
      'journal.rules',
      'journal.consumers',
      'BackupLogRequest.accepts_follower',
    ],
  },
  {
    reason: "Only a server's own gateway passes this option, which is now a typed seam.",
    breaks: { entryPoint: 'gossip-raft/client', upgradeStep: 'Leave the option out.' },
    names: ['localServer.call', 'localServer.connect'],
  },
  {
    reason: 'They were deprecated spellings of other names.',
    names: [
      'utf8BytesOf',
      'byteStringOf',
      'bytesOf',
      'UnfitKey',
      'ReadDemand',
      'KeyRangeChoice',
      'TransactAnswer',
      'ClusterClient.list',
      'openedDoor',
      'stillHolds',
      'patienceMs',
      'JobNews',
      'NewJobOfQueue',
    ],
  },
  {
    reason: "They were BullMQ's spellings, with which ported code ran under other rules.",
    breaks: {
      entryPoint: 'gossip-raft/jobs',
      upgradeStep:
        "Use the replacement that the error names, or BullMQ's classes with gossip-raft/bullmq.",
    },
    names: [
      'Queue.addBulk',
      'Queue.clean',
      'Queue.count',
      'Queue.drain',
      'Queue.getActive',
      'Queue.getActiveCount',
      'Queue.getCompleted',
      'Queue.getCompletedCount',
      'Queue.getDelayed',
      'Queue.getDelayedCount',
      'Queue.getFailed',
      'Queue.getFailedCount',
      'Queue.getGlobalConcurrency',
      'Queue.getGlobalRateLimit',
      'Queue.getJob',
      'Queue.getJobCountByTypes',
      'Queue.getJobCounts',
      'Queue.getJobLogs',
      'Queue.getJobScheduler',
      'Queue.getJobSchedulers',
      'Queue.getJobSchedulersCount',
      'Queue.getJobState',
      'Queue.getJobs',
      'Queue.getWaiting',
      'Queue.getWaitingChildren',
      'Queue.getWaitingChildrenCount',
      'Queue.getWaitingCount',
      'Queue.obliterate',
      'Queue.promoteJobs',
      'Queue.removeGlobalConcurrency',
      'Queue.removeGlobalRateLimit',
      'Queue.removeJobScheduler',
      'Queue.retryJobs',
      'Queue.setGlobalConcurrency',
      'Queue.setGlobalRateLimit',
      'Queue.upsertJobScheduler',
      'ActiveJob',
      'BullMqJobOptions',
      'StoredJob',
      'Worker.close',
      'Worker.pause',
      'lockDuration',
      '[extends]',
      '[extends].active',
      '[extends].completed',
      '[extends].delayed',
      'retries-exhausted',
      'stalled',
      'waiting',
      'waiting-children',
      'attemptsMade',
      'attemptsStarted',
      'failedReason',
      'getChildrenValues',
      'getState',
      'isActive',
      'isCompleted',
      'isDelayed',
      'isFailed',
      'isWaiting',
      'isWaitingChildren',
      'log',
      'name',
      'opts',
      'promote',
      'queueName',
      'remove',
      'retry',
      'returnvalue',
      'timestamp',
      'updateProgress',
      'waitUntilFinished',
      'data',
      'jobId',
      'attempts',
      'delay',
      'add.backoff',
      'defaultJobOptions.backoff',
      'backoff.type',
      'deduplication.extend',
      'deduplication.replace',
      'deduplication.ttl',
      'add.queue',
      'add.type',
      'addBulk.queue',
      'addBulk.type',
      'children.queue',
      'children.type',
    ],
  },
  {
    reason: 'A consumer no longer passes a loss, so there is no report to end.',
    breaks: { upgradeStep: 'Read `overtaken`, and accept a gap with `allowTruncated`.' },
    names: ['DELETE /v1/consumers/missed', 'consumer accept-loss'],
  },
  ...['client', 'jobs', 'bullmq'].map(name => ({
    reason: 'It became a part of `overtaken`.',
    breaks: { entryPoint: `gossip-raft/${name}`, upgradeStep: 'Read `overtaken`.' },
    names: ['consumers.missed'],
  })),
  {
    reason: 'Jobs that ended without success have no default limit.',
    breaks: {
      entryPoint: 'gossip-raft/jobs',
      upgradeStep: 'Read a count of null as unlimited.',
    },
    names: ['keep.dead', 'keep.cancelled', 'keep.expired'],
  },
];
