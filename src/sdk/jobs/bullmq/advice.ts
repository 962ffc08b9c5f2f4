/* What to use in place of a BullMQ option, member or event. Errors quote these texts. */

const connection = {
  connection: 'pass a client or a gateway URL as the first argument',
  prefix: 'make the prefix part of the queue name',
};
const retention = {
  removeOnComplete: 'use queue.configure({ keep: { done }, keepMs })',
  removeOnFail: 'use queue.configure({ keep: { dead }, keepMs })',
};
const limiter = 'use queue.configure({ rate: { count, perMs } }), which limits all workers';
const settings = 'for a custom backoff, throw new RetryError(message, { delayMs })';
const metrics = 'use GET /metrics or GET /v1/queues';
const ifDead = 'use "ifDead" on the dependent job';
const schedule = 'use queue.schedule(id, { cron, type, data })';
const workers = 'use GET /v1/workers';
const automaticLease = 'leases are renewed automatically; set "leaseMs"';
const manualClaim = 'pass a handler to the Worker, or use POST /v1/jobs/claim';
const readd = 'jobs are immutable; use queue.remove(id) and queue.add()';
const dependencies = "use dependencies() from the handler's second argument";
const common = {
  ...connection,
  telemetry: 'remove it; jobs carry the active OpenTelemetry context',
  skipVersionCheck: 'remove it',
};

export const queueAdvice = {
  ...common,
  ...retention,
  limiter,
  settings,
  streams: 'remove it; the cluster retains the last 10,000 events',
};

export const workerAdvice = {
  ...common,
  ...retention,
  limiter,
  settings,
  metrics,
  lockRenewTime: 'use "leaseMs"; a lease is renewed after a third of it',
  skipLockRenewal: 'use the job option "timeoutMs"',
  skipStalledCheck: 'remove it; the cluster detects expired leases',
  stalledInterval: 'use "leaseMs"; the cluster detects expired leases',
  maxStalledCount: 'use the job option "maxAttempts"; an expired lease counts as an attempt',
  maxStartedAttempts: 'use the job option "maxAttempts"',
  drainDelay: 'remove it; jobs are delivered as soon as they are ready',
  useWorkerThreads: 'start the thread from the handler; leases are renewed while it blocks',
};

export const queueEventsAdvice = {
  ...common,
  autorun: 'it starts when it is constructed, so construct it later',
  lastEventId: 'use GET /v1/jobs/events?after=REVISION to resume',
};

export const jobAdvice = {
  ...retention,
  name: 'use "type"',
  opts: 'put the options next to "type" and "data", or use "name" in place of "type"',
  lifo: 'use "priority"; higher priorities run first',
  repeat: schedule,
  debounce: 'use deduplication: { id, debounceMs }',
  parent: 'use "after" on the dependent job, or a FlowProducer',
  failParentOnFailure: ifDead,
  ignoreDependencyOnFailure: ifDead,
  removeDependencyOnFailure: ifDead,
  continueParentOnFailure: ifDead,
  keepLogs: 'remove it; a job log keeps its newest 1,000 lines, up to 64 KiB',
  stackTraceLimit: 'remove it; queue.get(id) returns the stacks of the last five failed attempts',
  sizeLimit: 'remove it; a payload is limited to 1 MiB',
  timestamp: 'use "runAt"',
  timeout: 'use "timeoutMs"',
};

/** For the places that do not translate these options. */
export const spellingAdvice = {
  jobId: 'use "id"',
  attempts: 'use "maxAttempts"',
  delay: 'use "delayMs" or "runAt"',
};

export const backoffAdvice = {
  type: 'use "kind" (exponential or fixed), or throw a RetryError for a custom delay',
  delay: 'use "ms"',
  jitter: 'remove it; exponential backoff always has jitter',
};

const debounce = 'use "debounceMs", which delays the job and lets a duplicate replace it';
export const deduplicationAdvice = {
  ttl: 'use "throttleMs" or "debounceMs"',
  extend: debounce,
  replace: debounce,
  reschedule: debounce,
  keepLastIfActive: `${debounce}, with "group" and the queue's "groupConcurrency"`,
};

export const rateAdvice = { max: 'use "count"', duration: 'use "perMs"' };

const bounded = 'call queue.schedule() and queue.removeSchedule() at those points';
export const scheduleAdvice = {
  ...jobAdvice,
  pattern: 'use "cron"',
  every: 'use "everyMs"',
  tz: 'use "timezone"',
  payload: 'use "data"',
  immediately: 'call queue.add() as well',
  offset: 'use a "cron" pattern',
  limit: bounded,
  startDate: bounded,
  endDate: bounded,
};

export const unsupportedQueueMembers = {
  on: 'a Queue emits no events; its methods reject, and QueueEvents reports job events',
  once: 'a Queue emits no events; use QueueEvents',
  addJobLog: 'use job.log() in the handler',
  updateJobProgress: 'use job.updateProgress() in the handler',
  rateLimit: `${limiter}, or queue.pause()`,
  getRateLimitTtl: 'use queue.describe()',
  removeRateLimitKey: 'use queue.configure({ rate: null })',
  isMaxed: 'use queue.describe()',
  getMeta: 'use queue.describe()',
  getVersion: 'use GET /v1/cluster',
  getDeduplicationJobId: 'queue.add() returns the ID of the job that holds the deduplication ID',
  getDebounceJobId: 'queue.add() returns the ID of the job that holds the deduplication ID',
  removeDebounceKey: 'use queue.removeDeduplicationKey(id)',
  getCountsPerPriority: 'use queue.list({ state: "ready" })',
  getPrioritized: 'use queue.list({ state: "ready" })',
  getPrioritizedCount: 'use queue.counts(); prioritized jobs are "ready"',
  getRanges: 'use queue.list()',
  getDependencies: 'use queue.dependencies(id)',
  getRepeatableJobs: 'use queue.listSchedules()',
  removeRepeatable: 'use queue.removeSchedule(id)',
  removeRepeatableByKey: 'use queue.removeSchedule(id)',
  getWorkers: workers,
  getWorkersCount: workers,
  getQueueEvents: 'use GET /metrics',
  getMetrics: metrics,
  exportPrometheusMetrics: metrics,
  recordJobCountsMetric: metrics,
  trimEvents: 'remove the call; the cluster retains the last 10,000 events',
  removeOrphanedJobs: 'use queue.clean({ state })',
  disconnect: 'use queue.close()',
};

export const unsupportedWorkerMembers = {
  getNextJob: manualClaim,
  processJob: manualClaim,
  rateLimit: `throw a PostponeError or RetryError, or ${limiter}`,
  cancelJob: 'use queue.cancel(id)',
  cancelAllJobs: 'use worker.close({ graceMs: 0 })',
  extendJobLocks: automaticLease,
  startStalledCheckTimer: 'remove the call; the cluster detects expired leases',
  disconnect: 'use worker.close()',
};

export const unsupportedJobMembers = {
  updateData:
    'data is immutable; save a checkpoint with job.updateProgress(), and read job.progress',
  changeDelay: `${readd}, or deduplication: { id, debounceMs }`,
  changePriority: readd,
  clearLogs: 'a job log keeps its newest 1,000 lines, and is removed with its job',
  extendLock: automaticLease,
  moveToCompleted: 'return from the handler',
  moveToFailed: 'throw from the handler; an UnrecoverableError prevents retries',
  discard: 'throw an UnrecoverableError from the handler',
  moveToDelayed: 'throw new PostponeError({ delayMs }), or a RetryError to use an attempt',
  moveToWait: 'throw new RetryError(message, { delayMs: 0 }), which uses an attempt',
  moveToWaitingChildren: 'add the next step as a job with "after"',
  removeChildDependency: ifDead,
  removeUnprocessedChildren: 'use queue.cancel(id) for each dependency',
  removeDeduplicationKey: 'use queue.removeDeduplicationKey(id)',
  getDependencies: dependencies,
  getDependenciesCount: dependencies,
  getIgnoredChildrenFailures: dependencies,
  getFailedChildrenValues: dependencies,
};

export const unsupportedFlowMembers = {
  getFlow: 'use queue.dependencies(id)',
  on: 'a FlowProducer emits no events; its methods reject',
  disconnect: 'use close()',
};

export const unsupportedWorkerEvents = {
  ready: 'await worker.waitUntilReady()',
  stalled: 'use "ended", whose reason is "lost"',
  lockRenewalFailed: 'use "ended", whose reason is "lost"',
  locksRenewed: 'leases are renewed automatically',
};

export const unsupportedQueueEvents = {
  added: 'use "ready", "scheduled" and "blocked"',
  cleaned: 'use "removed"',
  deduplicated: 'check "duplicate" in the result of queue.add()',
  duplicated: 'check "duplicate" in the result of queue.add()',
  drained: 'use the Worker event "drained", or queue.counts()',
  paused: 'use queue.isPaused()',
  resumed: 'use queue.isPaused()',
};
