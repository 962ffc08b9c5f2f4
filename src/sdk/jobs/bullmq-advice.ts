/* What to use in place of a BullMQ option. Errors for unknown options quote these texts. */

const connection = {
  connection: 'pass connect() or a gateway URL as the first argument',
  prefix: 'make the prefix part of the queue name',
};
const retention = {
  removeOnComplete: 'use queue.configure({ keep: { done } })',
  removeOnFail: 'use queue.configure({ keep: { dead } })',
};
const limiter = 'use queue.configure({ rate: { count, perMs } }), which limits all workers';
const autorun = 'it starts when it is constructed, so construct it later';
const settings = 'for a custom backoff, throw new RetryError(message, { delayMs })';
const ifDead = 'use "ifDead" on the dependent job';

export const queueAdvice = {
  ...connection,
  ...retention,
  limiter,
  settings,
  defaultJobOptions: 'use queue.configure({ defaults })',
};

export const workerAdvice = {
  ...connection,
  ...retention,
  limiter,
  autorun,
  settings,
  lockDuration: 'use "leaseMs"',
  lockRenewTime: 'use "leaseMs"; a lease is renewed after a third of it',
  stalledInterval: 'use "leaseMs"; the cluster detects expired leases',
  maxStalledCount: 'use the job option "maxAttempts"; an expired lease counts as an attempt',
  drainDelay: 'remove it; jobs are delivered as soon as they are ready',
};

export const queueEventsAdvice = {
  ...connection,
  autorun,
  lastEventId: 'use GET /v1/jobs/events?after=REVISION to resume',
};

export const jobAdvice = {
  ...retention,
  name: 'use "type"',
  opts: 'put the options next to "type" and "data"',
  jobId: 'use "id"',
  attempts: 'use "maxAttempts"',
  delay: 'use "delayMs" or "runAt"',
  lifo: 'use "priority"; higher priorities run first',
  repeat: 'create a schedule with PUT /v1/schedules/{id}',
  deduplication: 'use "id"; a job with the same ID is added once',
  parent: 'use "after" on the dependent job',
  failParentOnFailure: ifDead,
  ignoreDependencyOnFailure: ifDead,
};

export const backoffAdvice = {
  type: 'use "kind"',
  delay: 'use "ms"',
  jitter: 'remove it; exponential backoff always has jitter',
};

export const rateAdvice = { max: 'use "count"', duration: 'use "perMs"' };
