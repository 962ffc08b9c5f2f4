/* What to use in place of a BullMQ option, member or event. Errors quote these texts. */

export type Advice = Readonly<Record<string, string>>;

/** It names the priorities, because `priority: 1` is valid in both and so cannot be refused. */
export const backendAdvice =
  'To run code that was written for BullMQ, keep its classes and use gossip-raft/bullmq as their backend. Unlike them, these classes run higher priorities first';

const withBackendAdvice = (advice: Advice): Advice =>
  Object.fromEntries(
    Object.entries(advice).map(([name, hint]) => [name, `${hint}. ${backendAdvice}`]),
  );
const forEach = (names: readonly string[], hint: string): Advice =>
  Object.fromEntries(names.map(name => [name, hint]));

const connection = {
  connection: 'pass a client or a gateway URL as the first argument',
  prefix: 'make the prefix part of the queue name',
};
const retention = {
  removeOnComplete: 'use queue.configure({ keep: { done }, keepMs })',
  removeOnFail: 'use queue.configure({ keep: { dead }, keepMs })',
};
const attempts = 'use "maxAttempts"';
const limiter = 'use queue.configure({ rate: { count, perMs } }), which limits all workers';
const settings = 'for a custom backoff, throw new RetryError(message, { delayMs })';

export const queueAdvice = withBackendAdvice({
  ...connection,
  ...retention,
  attempts,
  limiter,
  settings,
});

export const workerAdvice = withBackendAdvice({
  ...connection,
  ...retention,
  ...forEach(['lockDuration', 'lockRenewTime', 'stalledInterval'], 'use "leaseMs"'),
  limiter,
  settings,
  maxStalledCount: 'use the job option "maxAttempts"; an expired lease counts as an attempt',
});

export const queueEventsAdvice = withBackendAdvice({
  ...connection,
  autorun: 'it starts when it is constructed, so construct it later',
  lastEventId: 'use GET /v1/jobs/events?after=REVISION to resume',
});

export const jobAdvice = withBackendAdvice({
  ...retention,
  name: 'use "type"',
  queueName: 'use "queue"',
  opts: 'put the options next to "type" and "data"',
  jobId: 'use "id"',
  attempts,
  delay: 'use "delayMs" or "runAt"',
  lifo: 'use "priority"; higher priorities run first',
  repeat: 'use queue.schedule(id, { cron, type, data })',
  parent: 'use "after" on the dependent job, or a FlowProducer',
  ...forEach(
    ['failParentOnFailure', 'ignoreDependencyOnFailure'],
    'use "ifDead" on the dependent job',
  ),
  timeout: 'use "timeoutMs"',
});

export const stepAdvice = withBackendAdvice({ attempts });

export const backoffAdvice = withBackendAdvice({
  type: 'use "kind" (exponential or fixed), or throw a RetryError for a custom delay',
  delay: 'use "ms"',
  jitter: 'remove it; exponential backoff always has jitter',
});

export const deduplicationAdvice = withBackendAdvice(
  forEach(['ttl', 'extend', 'replace'], 'use "throttleMs" or "debounceMs"'),
);

export const rateAdvice = withBackendAdvice({ max: 'use "count"', duration: 'use "perMs"' });

export const scheduleAdvice = {
  ...jobAdvice,
  ...withBackendAdvice({ pattern: 'use "cron"', every: 'use "everyMs"', tz: 'use "timezone"' }),
};

const states = ['Waiting', 'WaitingChildren', 'Active', 'Delayed', 'Completed', 'Failed'];

export const unsupportedQueueMethods: Advice = {
  on: 'a Queue emits no events; its methods reject, and QueueEvents reports job events',
  ...forEach(['getJob', 'getJobState'], 'use queue.get(id)'),
  ...forEach(['getJobs', ...states.map(state => `get${state}`)], 'use queue.list({ state })'),
  ...forEach(
    ['count', 'getJobCounts', 'getJobCountByTypes', ...states.map(state => `get${state}Count`)],
    'use queue.counts()',
  ),
  getJobLogs: 'use queue.logs(id)',
  ...forEach(['drain', 'obliterate'], 'use queue.clean({ state })'),
  retryJobs: 'use queue.retryAll({ state })',
  promoteJobs: 'use queue.promoteAll({ state })',
  ...forEach(['getGlobalConcurrency', 'getGlobalRateLimit'], 'use queue.describe()'),
  ...forEach(
    ['setGlobalConcurrency', 'removeGlobalConcurrency'],
    'use queue.configure({ concurrency })',
  ),
  ...forEach(['setGlobalRateLimit', 'removeGlobalRateLimit'], 'use queue.configure({ rate })'),
  upsertJobScheduler: 'use queue.schedule(id, options)',
  getJobScheduler: 'use queue.getSchedule(id)',
  ...forEach(['getJobSchedulers', 'getJobSchedulersCount'], 'use queue.listSchedules()'),
  removeJobScheduler: 'use queue.removeSchedule(id)',
};

export const unsupportedJobMethods: Advice = {
  ...forEach(['getState', ...states.map(state => `is${state}`)], 'use queue.get(job.id)'),
  getChildrenValues: "use dependencies() from the handler's second argument",
  updateProgress: "use progress() from the handler's second argument",
  log: "use log() from the handler's second argument",
  remove: 'use queue.remove(job.id)',
  retry: 'use queue.retry(job.id)',
  promote: 'use queue.promote(job.id)',
  waitUntilFinished: 'use queue.finished(job.id)',
};

export const unsupportedJobFields: Advice = {
  name: 'use job.type',
  queueName: 'use job.queue',
  timestamp: 'use job.addedAt',
  opts: 'use job.maxAttempts',
  ...forEach(['attemptsStarted', 'attemptsMade'], 'use job.attempt, which starts at 1'),
  ...forEach(['returnvalue', 'failedReason'], "use the second argument of the worker's event"),
};

export const unsupportedAddedJobFields = forEach(['name', 'data'], 'use queue.get(job.id)');

export const unsupportedEventFields: Advice = { jobId: 'use "id"', data: 'use "progress"' };

export const unsupportedWorkerEvents: Advice = {
  ready: 'await worker.waitUntilReady()',
  ...forEach(['stalled', 'lockRenewalFailed'], 'use "ended", whose reason is "lost"'),
  locksRenewed: 'leases are renewed automatically',
};

export const unsupportedQueueEvents: Advice = {
  added: 'use "ready", "scheduled" and "blocked"',
  waiting: 'use "ready"',
  'waiting-children': 'use "blocked"',
  active: 'use "claimed"',
  delayed: 'use "scheduled" and "failed"',
  completed: 'use "done"',
  'retries-exhausted': 'use "dead"',
  stalled: 'use "failed" and "dead", whose "end" is "leaseExpired"',
  cleaned: 'use "removed"',
  ...forEach(['deduplicated', 'duplicated'], 'check "duplicate" in the result of queue.add()'),
  drained: 'use the Worker event "drained", or queue.counts()',
  ...forEach(['paused', 'resumed'], 'use queue.isPaused()'),
};
