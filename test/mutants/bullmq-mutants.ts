import { inFile, type Mutant, withFocus } from './mutant.ts';

/** Defines a mutant of one file under `src/machines`. */
const define = (name: string, file: string, from: string, to: string): Mutant =>
  withFocus('bullmq')(`BullMQ: ${name}`, inFile(`machines/${file}.ts`, from, to));

const lockMutants: readonly Mutant[] = [
  define(
    'any token unlocks a job',
    'bullmq/fetch',
    '? codes.ok : codes.wrongLock',
    '? codes.ok : codes.ok',
  ),
  define('an expired lock still holds', 'bullmq/fetch', ' && claim.leaseEndsAtMs > nowMs', ''),
  define(
    'a job is recovered while its lock holds',
    'bullmq/fetch',
    ' && leaseEndsAtMs <= draft.at.nowMs',
    '',
  ),
  define(
    'a locked job is removed',
    'bullmq/remove-operation',
    'isLocked(job, draft.at.nowMs) || ',
    '',
  ),
  define(
    'readers get the token of a lock',
    'bullmq/job-view',
    '{ ...getBullFields(table, job), lock: undefined }',
    'getBullFields(table, job)',
  ),
  define(
    'a stalled job is retried without limit',
    'jobs/bull/bull-lifecycle',
    'stallCount > stallsMax &&',
    'false &&',
  ),
  define(
    'a worker exceeds its rate limit',
    'bullmq/rate-limit',
    'window.count >= rate.count',
    'window.count > rate.count',
  ),
  define(
    "claims of our own API do not count in BullMQ's rate window",
    'bullmq/follow',
    '    countNativeClaim(draft, after.queue);\n',
    '',
  ),
  define(
    'a delayed job runs early',
    'jobs/bull/bull-lifecycle',
    'delayed && delayed.startsAtMs <= atMs ?',
    'delayed ?',
  ),
];

const flowMutants: readonly Mutant[] = [
  define(
    'a parent runs after its first child',
    'bullmq/children',
    "if (!hasChildren(draft, parent, 'unprocessed')) releaseParent",
    'releaseParent',
  ),
  define(
    'a parent completes before a child that was added while it ran',
    'bullmq/move',
    "to.type === 'completed' && hasChildren(draft, job, 'unprocessed')",
    'false',
  ),
  define(
    'a worker of our own API runs a parent that must fail',
    'jobs/operations/worker-operations',
    'if (!failIfDeferred(draft, job)) ',
    '',
  ),
  define(
    'the links of a removed parent stay',
    'bullmq/removal',
    '  forgetChildren(draft, job);\n',
    '',
  ),
  define(
    'retention removes a finished job that another job needs',
    'bullmq/removal',
    'if (!isRetained(draft, job)) evictJob',
    'evictJob',
  ),
  define(
    'retention removes an older job that another job needs',
    'bullmq/removal',
    '!isRetained(draft, oldest)',
    'oldest.number > 0',
  ),
  define(
    'retention removes a child before its parent has the result',
    'bullmq/removal',
    '    if (oldest.sortKey > job.sortKey) return;\n',
    '',
  ),
  define(
    'a duplicate replaces a job that another job needs',
    'bullmq/add',
    ' && !isNeeded(draft, delayedHolder)',
    '',
  ),
];

const sharedRuleMutants: readonly Mutant[] = [
  define(
    'shared rules: clean removes a job that our own clean spares',
    'bullmq/bulk-operation',
    'isSparedInBulk(draft, job)',
    '!isSparedInBulk',
  ),
  define(
    'shared rules: obliterate removes the prerequisite of a dead job',
    'bullmq/bulk-operation',
    'isKeptForRetry(state, draft.level, job)',
    '!isKeptForRetry',
  ),
  define(
    'shared rules: a job with steps is removed without being named',
    'bullmq/removal',
    'job.number) > 0',
    'job.number) < 0',
  ),
  define(
    'shared rules: retention removes the prerequisite of a dead job',
    'bullmq/removal',
    'isNeededForRetry(job.number)',
    'size < 0',
  ),
  define(
    'shared rules: retention removes the holder of a group',
    'bullmq/removal',
    'holdsGroup(job) || ',
    '',
  ),
  define(
    'shared rules: retention forgets the ID of a done job',
    'jobs/done-ids',
    'draft.onCommit(() => rememberDoneId(draft, job));',
    '',
  ),
  define(
    'shared rules: an aborted transaction remembers an ID',
    'jobs/done-ids',
    'draft.onCommit(() => rememberDoneId(draft, job));',
    'rememberDoneId(draft, job);',
  ),
  define(
    'shared rules: a retried job loses its position in an ordered group',
    'jobs/lifecycle',
    '!isRequeued ||',
    'isRequeued ||',
  ),
  define(
    'shared rules: a lost worker uses no attempt of our own job',
    'jobs/bull/bull-lifecycle',
    'isOwnJob(job) &&',
    '!isOwnJob &&',
  ),
];

const duplicateMutants: readonly Mutant[] = [
  define(
    'a job with a taken ID is added again',
    'bullmq/add',
    'if (existingJob !== undefined)',
    'if (false)',
  ),
  define(
    'a generated ID can be taken',
    'bullmq/placement',
    'while (getJob(draft, { queue, id: String(lastId) }) !== undefined) lastId += 1;',
    '',
  ),
  define(
    'a job does not take its deduplication key',
    'bullmq/add',
    'if (key === undefined) {\n    takeKey(draft, request, id);',
    'if (key === undefined) {',
  ),
  define(
    'a finished job keeps its deduplication key',
    'bullmq/follow',
    '  passOnKey(draft, job, atMs);\n',
    '',
  ),
  define(
    'an unrelated job counts as the holder of a key',
    'bullmq/deduplication',
    'job?.bull?.spec.deduplicationId === key.id ? job : undefined',
    'job',
  ),
  define(
    'a repeated request advances a scheduler twice',
    'bullmq/schedulers',
    ' || startedId !== toScheduledJobId(ref.id, scheduler.nextAtMs)',
    '',
  ),
  define(
    'the leader advances a scheduler that a worker will advance',
    'bullmq/schedulers',
    'unattended.has(toRefKey(ref)) ?',
    'true ?',
  ),
];

const boundaryMutants: readonly Mutant[] = [
  define(
    "a child needs no grant on its parent's queue",
    'bullmq/add',
    '(parent ? [queue, parent.queue] : queue)',
    'queue',
  ),
  define(
    "removing a flow needs no grant on its children's queues",
    'bullmq/remove-operation',
    "      needs.lookedUp(needs.queue('manage', ''), needsDescendants),\n",
    '',
  ),
  define(
    'erase keeps the event stream',
    'runtime/apply/erase',
    'emptyStream(bullmq.stream.events.end)',
    'bullmq.stream',
  ),
  define(
    'a restored cluster reissues job IDs',
    'bullmq/machine',
    'Math.max(record.lastId, floor)',
    'record.lastId',
  ),
];

const importMutants: readonly Mutant[] = [
  define(
    'an import fills a running queue',
    'bullmq/import',
    '?.isPaused === true',
    '?.isPaused !== null',
  ),
  define(
    'an import stores invalid JSON',
    'bullmq/import',
    "=== undefined, 'invalidImport'",
    "!== null, 'invalidImport'",
  ),
  define('an import emits events', 'bullmq/import', 'getProgress(draft).changeCount += 1;', ''),
  define(
    'an import awaits a child that never reports',
    'bullmq/import',
    '|| willReport',
    '|| true',
  ),
  define(
    'an import keeps a key that nothing frees',
    'bullmq/import',
    ' && !isTerminal(holder)',
    '',
  ),
  define(
    'an import lowers the ID counter',
    'bullmq/import',
    'Math.max(record.lastId, ',
    'Math.min(record.lastId, ',
  ),
];

const outcomeMutants: readonly Mutant[] = [
  define(
    'a fetch ignores the memory quota',
    'bullmq/fetch',
    'getDraftAllowance(draft, queue)',
    '{ count: 1 }',
  ),
  define(
    'claims reserve no room for results',
    'jobs/quota-rules',
    'attemptBytes + outputBytes / Math.max(1, count)',
    'attemptBytes + 0 * count',
  ),
  define(
    "a scheduler's next job is refused at the limits",
    'bullmq/schedulers',
    'atMs, draft.level < featureLevels.outcomeRoom)',
    'atMs, true)',
  ),
  define(
    'the writes that complete a job are refused at the quota',
    'runtime/transaction',
    "op === 'jobs.finish'",
    "op === 'jobs.limit'",
  ),
  define(
    'a retried parent does not wait for its children',
    'jobs/lifecycle',
    ' || awaitsChildren(draft, job)',
    '',
  ),
  define(
    'a flow is added without one of its parts',
    'bullmq/staged-flows',
    ' && parts.at(-1)?.index === partCount - 1',
    '',
  ),
  define(
    'dropped events go unreported',
    'jobs/events/event-archive',
    'if (after < droppedThrough) throw',
    'if (after < 0) throw',
  ),
];

/** Only the simulator's quota kills these, because the checks of their focus have none. */
const simulatedQuotaMutants: readonly Mutant[] = [
  withFocus('quota')(
    'quota: claims go on although their outcomes may not fit',
    inFile(
      'machines/jobs/operations/worker-operations.ts',
      'getDraftAllowance(draft, name)',
      '{ count: jobsMax }',
    ),
  ),
  withFocus('quota')(
    'quota: the outcome of a claim is refused',
    inFile(
      'machines/jobs/quota-rules.ts',
      'Math.max(jobChangeQuotaFactor, getOutcomeQuotaFactor(draft))',
      'jobChangeQuotaFactor',
    ),
  ),
];

/** Mutants of the state machine behind the BullMQ backend. */
export const bullmqMutants: readonly Mutant[] = [
  ...lockMutants,
  ...flowMutants,
  ...sharedRuleMutants,
  ...duplicateMutants,
  ...boundaryMutants,
  ...importMutants,
  ...outcomeMutants,
  ...simulatedQuotaMutants,
];
