/** Descriptions of the parameters that mean the same on all routes. */
export const commonInputs: Readonly<Record<string, string>> = {
  consistency:
    '`lease` and `quorum` are linearizable, `bounded` limits staleness, and `local` does not.',
  maxStalenessMs: 'The maximum age of the data. Required with `consistency=bounded`.',
  server: 'The server to read from, with `consistency=local` or `bounded`.',
  minIndex: 'Wait until the server has applied this log index, the `X-Raft-Index` of a write.',
  limit: 'The maximum number of items.',
  cursor: 'The `cursor` of the previous page.',
  start: 'The first item of the page: the `next` of the previous page.',
  'X-Deadline-Ms':
    'The timeout, counted from the arrival of the headers. The default starts again whenever a part of the body arrives.',
  'Idempotency-Key': 'A unique value. A retry with the same value is applied only once.',
  'Last-Event-ID': 'Resume after this event. It takes precedence over the query.',
};

/** Descriptions of the options of a job, which schedules and queue defaults share. */
export const jobInputs = {
  id: 'The job ID.',
  queue: 'The name of the queue.',
  type: 'The job type, by which workers choose a handler.',
  state: 'Select the jobs in this state.',
  payload: 'Any JSON value.',
  group: 'The groups of a queue are served in turn.',
  priority: 'Jobs with a higher priority are claimed first.',
  ttlMs: 'The job expires if it is still waiting after this time.',
  maxAttempts: 'The job is `dead` after this many failed attempts.',
  backoff: 'The delay before a retry.',
  kind: 'Whether the delay doubles with each attempt.',
  ms: 'The first delay.',
  maxMs: 'The longest delay.',
  leaseMs: 'How long a claim lasts without a heartbeat.',
  timeoutMs: 'The maximum duration of an attempt.',
  delayMs: 'Wait this long before the job is ready.',
  runAt: 'When the job is ready: a date with a time zone, or milliseconds since 1970.',
  after: 'The IDs of parent jobs that must finish first.',
  ifDead: 'If a parent ends without success: keep waiting, cancel this job, or run it anyway.',
  deduplication: 'Jobs of one queue with the same deduplication ID are duplicates.',
  throttleMs: 'Drop duplicates for this long, even after the job has finished.',
  debounceMs: 'Delay the job. A duplicate replaces it and restarts the delay.',
  trace: 'Trace context headers, such as `traceparent`, of up to 1 KiB.',
  olderThanMs: 'Select only jobs that have been in the state for this long.',
};

export const keyInputs = {
  key: 'The key. It may contain slashes.',
  prefix: 'Select the keys with this prefix.',
  start: 'The first key of the range.',
  end: 'The exclusive end of the range. Empty means unbounded.',
  prev: 'Return the previous values.',
  keys_only: 'Omit the values.',
  by: 'The amount to add.',
};
