import { keptJobMutants } from './kept-job-mutants.ts';
import { inFile, type Mutant, mutant, withFocus } from './mutant.ts';

const dueProposer = 'host/jobs/due-proposer.ts';
const dueIndex = 'host/jobs/due-index.ts';
/** These mutants are checked against the jobs reference model instead of the simulator. */
const jobMutant = withFocus('jobs');
const sdkMutant = withFocus('gateway');

const lifecycle = 'machines/jobs/lifecycle.ts';
const timers = 'machines/jobs/timers.ts';
const workerOperations = 'machines/jobs/operations/worker-operations.ts';
const configure = 'machines/jobs/configure.ts';
const groups = 'machines/jobs/groups.ts';
const table = 'machines/jobs/job-table.ts';
const state = 'machines/jobs/state.ts';
const deduplication = 'machines/jobs/deduplication.ts';
const deletion = 'machines/jobs/operations/delete-operations.ts';
const prefetch = 'sdk/jobs/worker/prefetch-buffer.ts';

/** Mutants of the job lifecycle, the schedules and the jobs SDK. */
export const jobMutants: readonly Mutant[] = [
  ...keptJobMutants,
  jobMutant(
    'a job overtakes an earlier job of its ordered group that waits for a retry',
    inFile(groups, '    if (isOrdered && queueIndex?.hasRetryingJob(group)) return 0;\n', ''),
  ),
  jobMutant('a group exceeds its rate limit', inFile(groups, 'rate.count - count)', 'rate.count)')),
  jobMutant(
    'a worker can settle a job with a stale token',
    inFile(
      workerOperations,
      'token !== request.token || token === 0',
      'token < request.token || token === 0',
    ),
  ),
  jobMutant(
    'an expired lease does not count as an attempt',
    inFile(
      timers,
      'else failAttempt(draft, job, { end });',
      "else if (end === 'timedOut') failAttempt(draft, job, { end });\n  else resumeJob(draft, job, end);",
    ),
  ),
  jobMutant(
    'the ready count of a queue never drops to zero',
    inFile(
      'machines/jobs/queue-index.ts',
      '    this.#readyCount -= 1;\n',
      '    this.#readyCount -= this.#readyCount > 1 ? 1 : 0;\n',
    ),
  ),
  jobMutant(
    'a job with a duplicate name replaces the existing job',
    inFile(
      'machines/jobs/add.ts',
      'if (existingJob !== undefined)\n    return { number',
      'if (existingJob !== undefined && existingJob.state !== "ready") return { number',
    ),
  ),
  jobMutant(
    'the limit on due jobs per entry is exceeded',
    inFile(timers, 'while (count < limit) {', 'while (count < 2 * limit) {'),
  ),
  jobMutant(
    'a released job moves to the back of the queue',
    inFile(lifecycle, 'job.run.claim?.place ?? draft.nextToken()', 'draft.nextToken()'),
  ),
  jobMutant(
    'a jobs snapshot includes changes made after it started',
    inFile(
      'common/collections/radix-map.ts',
      '    this.#writeToken = {};\n    return iterateEntries',
      '    return iterateEntries',
    ),
  ),
  jobMutant(
    'job changes of an aborted transaction are not fully rolled back',
    inFile(state, 'appliedChanges.reverse()', 'appliedChanges.slice(1)'),
  ),
  jobMutant(
    'job changes of an aborted transaction are rolled back in the wrong order',
    inFile(state, 'appliedChanges.reverse()', 'appliedChanges'),
  ),
  jobMutant(
    'retention deletes the newest finished job instead of the oldest',
    inFile(
      'machines/jobs/retention.ts',
      'table.get(table.queue(job.queue)?.getJobs(state).first?.[1] ?? 0)',
      'table.get(job.number)',
    ),
  ),
  jobMutant(
    'a claim served by two leaders receives jobs twice',
    inFile(workerOperations, 'if (table.claimed(request.id).length > 0) continue;', ''),
  ),
  jobMutant(
    'a job heartbeat renews the lease but not its expiry timer',
    inFile(lifecycle, 'dueAtMs: claimDeadlineMs(renewedClaim, job), run', 'run'),
  ),
  jobMutant(
    'job leases use wall-clock time',
    inFile(
      lifecycle,
      'leaseEndsAtMs: nowMs + leaseMs,',
      'leaseEndsAtMs: draft.at.wallMs + leaseMs,',
    ),
  ),
  jobMutant(
    'a reclaimed job still belongs to its previous claim',
    inFile(
      table,
      '    jobNumbers?.delete(job.number);\n',
      '    if (claim.leaseMs < 0) jobNumbers?.delete(job.number);\n',
    ),
  ),
  jobMutant(
    'a retried completion is rejected',
    inFile(
      workerOperations,
      "attemptOutcome === 'done' && request.result === run.result",
      "attemptOutcome !== 'done'",
    ),
  ),
  jobMutant('a paused queue dispatches jobs', inFile(configure, ' || settings?.isPaused', '')),
  jobMutant(
    'the rate limit window restarts with each job',
    inFile(configure, '{ sinceMs, count: count + 1 }', '{ sinceMs: nowMs, count: 1 }'),
  ),
  jobMutant(
    'job groups are not served round-robin',
    inFile(
      'machines/jobs/ready-queue.ts',
      'lastClaimToken ?? groupQueue.jobs.first?.[0]',
      'groupQueue.jobs.first?.[0]',
    ),
  ),
  jobMutant(
    'a job starts as soon as one of its parents completes',
    inFile(timers, 'open.length === 0 &&', 'open.length >= 0 &&'),
  ),
  jobMutant(
    'a job is deleted while other jobs depend on it',
    inFile(
      'machines/jobs/retention.ts',
      'table.dependentsOf(job.number) !== undefined',
      'table.size < 0',
    ),
  ),
  jobMutant(
    'a transaction completes a job held by another worker',
    inFile(
      workerOperations,
      "if (job === undefined || !isHeldUnder(job, token)) throw new Aborted('jobNotHeld');",
      "if (job?.run.claim === undefined) throw new Aborted('jobNotHeld');",
    ),
  ),
  jobMutant(
    'a schedule replaces that of another queue',
    inFile('machines/schedules/machine.ts', 'owner === queue ||', 'true ||'),
  ),
  jobMutant(
    'a scheduled run fires again under a new leader',
    inFile(
      'machines/schedules/machine.ts',
      'if (existingSchedule === undefined || processedThroughMs <= existingSchedule.throughMs)\n      return { jobs: 0 };\n    const dueTimesMs = occurrencesMs.filter(\n      scheduledAtMs =>\n        scheduledAtMs > existingSchedule.throughMs && scheduledAtMs <= processedThroughMs,\n    );',
      'if (existingSchedule === undefined) return { jobs: 0 };\n    const dueTimesMs = occurrencesMs;',
    ),
  ),
  jobMutant(
    'a debounced job is overwritten after its delay has ended',
    inFile(
      state,
      "mode === 'debounce' ? job.state === 'scheduled' : !isTerminal(job)",
      '!isTerminal(job)',
    ),
  ),
  jobMutant(
    'a deleted job keeps its log',
    inFile(
      state,
      'job === undefined && state.logs.size > 0',
      'job === undefined && state.logs.size < 0',
    ),
  ),
  jobMutant(
    'a throttle window ends early',
    inFile(deduplication, 'draft.at.nowMs + windowMs', 'draft.at.nowMs + 1'),
  ),
  jobMutant(
    'a job that is cancelled on arrival keeps its deduplication ID',
    inFile(
      deduplication,
      "?.state === 'cancelled') return job;",
      "?.state === 'done') return job;",
    ),
  ),
  jobMutant(
    'a claimed job can be deleted',
    inFile(deletion, "if (job.state === 'claimed') return 'claimed';", ''),
  ),
  jobMutant(
    'a job that others depend on can be deleted on request',
    inFile(deletion, 'dependentsOf(job.number) !== undefined', 'dependentsOf(0) !== undefined'),
  ),
  jobMutant(
    'a worker writes to a job log with a stale token',
    inFile(
      'machines/jobs/operations/log-operations.ts',
      'job.run.token !== token',
      'job.run.token < token',
    ),
  ),
  jobMutant(
    'a job log exceeds its size limit',
    inFile('machines/jobs/job-log.ts', ' || bytes > logMaxBytes', ''),
  ),
  jobMutant(
    'progress events are published below their feature level',
    inFile(lifecycle, 'draft.level >= featureLevels.jobExtensions', 'draft.level >= 0'),
  ),
  mutant(
    'missed scheduled runs fire despite the skip policy',
    inFile('host/jobs/scheduler.ts', "missed === 'skip' && nowMs", "missed !== 'skip' && nowMs"),
  ),
  mutant(
    'a schedule whose queue is full is proposed in a loop',
    inFile(dueProposer, 'else this.#retryLater(item);', 'else index.enqueue(item);'),
  ),
  mutant(
    'a refused schedule undoes the other schedules of its entry again',
    inFile(dueProposer, '      item.isIsolated ||= isApplied;\n', ''),
  ),
  mutant(
    'due schedules fire in the order of their names',
    inFile(dueIndex, 'insert(item.dueMs, item)', 'insert(item.dueMs > 0 ? 0 : 1, item)'),
  ),
  mutant(
    'a changed schedule stays queued at its old time',
    inFile(dueIndex, '      if (item !== undefined) this.dequeue(item);\n', ''),
  ),
  mutant(
    'a new leader finds the due times of all schedules without a pause',
    inFile(dueIndex, '!this.isComplete && !isSliceOver()', '!this.isComplete'),
  ),
  sdkMutant(
    'jobs SDK: close releases a started at-most-once job',
    inFile('sdk/jobs/worker/job-attempt.ts', 'maxAttempts === 1', 'maxAttempts === 0'),
  ),
  sdkMutant(
    'jobs SDK: a job with a timeout waits in the prefetch buffer',
    inFile(prefetch, 'job.timeout_ms === null && ', ''),
  ),
  sdkMutant(
    'jobs SDK: a job on its last attempt waits in the prefetch buffer',
    inFile(prefetch, 'job.attempt < job.max_attempts', 'job.attempt <= job.max_attempts'),
  ),
  sdkMutant(
    'jobs SDK: an overdue prefetched job starts',
    inFile(prefetch, '    this.#releaseIfOverdue();\n', ''),
  ),
  sdkMutant(
    'jobs SDK: a worker prefetches from a rate-limited queue',
    inFile('sdk/jobs/worker/queue-limits.ts', 'queue.rate === null &&', ''),
  ),
  sdkMutant(
    'jobs SDK: a rejected retry hides an unknown outcome',
    inFile(
      'sdk/session/retry.ts',
      'this.#unknownOutcome === undefined || isUnknown(error)',
      'this.#unknownOutcome !== error',
    ),
  ),
  sdkMutant(
    "jobs SDK: another worker's completion counts as this worker's",
    inFile('sdk/jobs/renewal/read-completion.ts', ' && attempt.token === token', ''),
  ),
  sdkMutant(
    'jobs SDK: a queue changes the job of another queue',
    inFile('requests/jobs/owners.ts', 'if (owner !== queue)', 'if (!owner)'),
  ),
  sdkMutant(
    'jobs SDK: a bulk retry is repeated after an unknown outcome',
    inFile('sdk/jobs/backend/http-admin.ts', 'isRepeatable: false', 'isRepeatable: true'),
  ),
  sdkMutant(
    'jobs SDK: any JSON response with status 200 counts as a stored job',
    inFile('sdk/session/gateway-pool.ts', 'expectedField in body', 'expectedField in body || body'),
  ),
  sdkMutant(
    'jobs SDK: a claim that arrived while the event loop was blocked is discarded',
    inFile(
      'common/platform/response-timer.ts',
      'timer = system.setTimeout(onTimeout, getLateTimerGraceMs(dueAtMs));',
      'onTimeout();',
    ),
  ),
  sdkMutant(
    'jobs SDK: a claim is abandoned at its timeout',
    inFile('sdk/http/http-exchange.ts', 'if (slowResponse === undefined)', 'if (true)'),
  ),
  sdkMutant(
    'jobs SDK: leases are not renewed without the thread',
    inFile(
      'sdk/jobs/renewal/lease-renewer-handle.ts',
      'else this.#fallbackRenewer.handle(command);',
      '',
    ),
  ),
];
