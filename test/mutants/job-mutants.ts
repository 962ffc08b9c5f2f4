import { aimedAt, inFile, type Mutant, mutant } from './mutant.ts';

/** These mutants are checked against the jobs reference model instead of the simulator. */
const jobMutant = aimedAt('jobs');
const sdkMutant = aimedAt('gateway');

const life = 'machines/jobs/lifecycle.ts';
const working = 'machines/jobs/worker-operations.ts';
const configuring = 'machines/jobs/configure.ts';
const table = 'machines/jobs/job-table.ts';
const state = 'machines/jobs/state.ts';
const dispatcher = 'host/jobs/dispatcher.ts';

/** Mutants of the job lifecycle, the dispatcher and the jobs SDK. */
export const jobMutants: readonly Mutant[] = [
  jobMutant(
    'a worker can settle a job with a stale token',
    inFile(working, 'token !== said.token || token === 0', 'token < said.token || token === 0'),
  ),
  jobMutant(
    'an expired lease does not count as an attempt',
    inFile(
      life,
      "else fail(draft, job, { end: timesOutAtMs <= nowMs ? 'timedOut' : 'leaseExpired' });",
      "else if (timesOutAtMs <= nowMs) fail(draft, job, { end: 'timedOut' });\n  else giveBack(draft, job);",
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
      'if (known !== undefined) return { number',
      'if (known !== undefined && known.state !== "ready") return { number',
    ),
  ),
  jobMutant(
    'the limit on due jobs per entry is exceeded',
    inFile(life, 'while (count < limit) {', 'while (count < 2 * limit) {'),
  ),
  jobMutant(
    'a released job moves to the back of the queue',
    inFile(life, 'claim?.place ?? draft.nextToken()', 'draft.nextToken()'),
  ),
  jobMutant(
    'a jobs snapshot includes changes made after it started',
    inFile(
      'common/collections/radix-map.ts',
      '    this.#owner = {};\n    return entriesOf',
      '    return entriesOf',
    ),
  ),
  jobMutant(
    'job changes of an aborted transaction are not fully rolled back',
    inFile(
      state,
      'for (const change of made.reverse()) table.replace(change.after, change.before);',
      'for (const change of made.slice(1)) table.replace(change.after, change.before);',
    ),
  ),
  jobMutant(
    'job changes of an aborted transaction are rolled back in the wrong order',
    inFile(state, 'made.reverse()', 'made'),
  ),
  jobMutant(
    'retention deletes the newest finished job instead of the oldest',
    inFile(
      life,
      'table.get(table.queue(job.queue)?.lineOf(state).first?.[1] ?? 0)',
      'table.get(job.number)',
    ),
  ),
  jobMutant(
    'a claim served by two leaders receives jobs twice',
    inFile(working, 'if (table.claimed(taker.id).length > 0) continue;', ''),
  ),
  jobMutant(
    'a job heartbeat renews the lease but not its expiry timer',
    inFile(life, 'dueAtMs: claimEndsAt(renewed), run', 'run'),
  ),
  jobMutant(
    'job leases use wall-clock time',
    inFile(life, 'leaseEndsAtMs: nowMs + leaseMs,', 'leaseEndsAtMs: draft.at.wallMs + leaseMs,'),
  ),
  jobMutant(
    'a reclaimed job still belongs to its previous claim',
    inFile(
      table,
      '    numbers?.delete(job.number);\n',
      '    if (claim.leaseMs < 0) numbers?.delete(job.number);\n',
    ),
  ),
  jobMutant(
    'a retried completion is rejected',
    inFile(working, "end === 'done' && said.result === run.result", "end !== 'done'"),
  ),
  mutant(
    'a cancelled claim is reported as empty before its outcome is known',
    inFile(
      dispatcher,
      'this.#promised.has(id) || (want !== undefined && !this.#isServing)',
      'this.#promised.has(id)',
    ),
  ),
  mutant(
    'waiting claims are dropped when a proposal fails',
    inFile(dispatcher, '    this.#waitOn(wants);\n    this.#callOff ??=', '    this.#callOff ??='),
  ),
  mutant(
    'undelivered jobs stay claimed until their lease expires',
    inFile(dispatcher, 'if (desk.isClosed) this.#giveBack(id);', 'if (desk.isClosed) return true;'),
  ),
  mutant(
    'a retried claim returns jobs that are being released',
    inFile(dispatcher, '    if (this.#returning.has(id)) return false;\n', ''),
  ),
  mutant(
    'a claim sent to a former leader waits until it is re-elected',
    inFile(
      dispatcher,
      '    if (desk.isClosed) return;\n    const { id } = taker;',
      '    const { id } = taker;',
    ),
  ),
  mutant(
    'delivered jobs are released when the connection breaks',
    inFile(
      dispatcher,
      'else desk.listener.handed(id);',
      `else desk.listener.handed(id);
    this.#context.timers.after(2000, () => desk.isClosed && this.#giveBack(id));`,
    ),
  ),
  mutant(
    'jobs of an in-flight claim are also assigned to the next claim',
    inFile(dispatcher, 'if (this.#promised.size > 0 || this.#callOff', 'if (this.#callOff'),
  ),
  mutant(
    'a retried claim loses its position in the wait queue',
    inFile(dispatcher, 'order: known?.order ?? this.#order', 'order: this.#order'),
  ),
  mutant(
    'a new leader dispatches jobs before applying earlier claims',
    inFile(
      dispatcher,
      'return this.#term === view.term || view.positionAt(appliedIndex as LogIndex).term === view.term;',
      'return appliedIndex > 0;',
    ),
  ),
  jobMutant(
    'a paused queue dispatches jobs',
    inFile(
      configuring,
      '  if (settings.isPaused) return { count: 0, opensAtMs: undefined };\n',
      '',
    ),
  ),
  jobMutant(
    'the rate limit window restarts with each job',
    inFile(configuring, '{ sinceMs, count: count + 1 }', '{ sinceMs: nowMs, count: 1 }'),
  ),
  jobMutant(
    'job groups are not served round-robin',
    inFile('machines/jobs/fair-queue.ts', 'served ?? own.line.first?.[0]', 'own.line.first?.[0]'),
  ),
  jobMutant(
    'a job starts as soon as one of its parents completes',
    inFile(life, 'if (open.length === 0) move(', 'if (open.length >= 0) move('),
  ),
  jobMutant(
    'a job is deleted while other jobs depend on it',
    inFile(
      life,
      'if (table.childrenOf(job.number) === undefined) remove(draft, job);',
      'if (job.number > 0) remove(draft, job);',
    ),
  ),
  jobMutant(
    'a transaction completes a job held by another worker',
    inFile(
      working,
      "if (job === undefined || !isHeldUnder(job, token)) throw new Aborted('jobNotHeld');",
      "if (job?.run.claim === undefined) throw new Aborted('jobNotHeld');",
    ),
  ),
  jobMutant(
    'a scheduled run fires again under a new leader',
    inFile(
      'machines/schedules/machine.ts',
      'if (known === undefined || throughMs <= known.throughMs) return { jobs: 0 };\n' +
        '    const due = slotsMs.filter(slotMs => slotMs > known.throughMs && slotMs <= throughMs);',
      'if (known === undefined) return { jobs: 0 };\n    const due = slotsMs;',
    ),
  ),
  mutant(
    'missed scheduled runs fire despite the skip policy',
    inFile('host/jobs/scheduler.ts', "missed === 'skip' && nowMs", "missed !== 'skip' && nowMs"),
  ),
  mutant(
    'a schedule whose queue is full is proposed in a loop',
    inFile('host/jobs/scheduler.ts', '    this.#tried.add(scheduled);\n', ''),
  ),
  sdkMutant(
    'jobs SDK: close releases a started at-most-once job',
    inFile('sdk/jobs/worker.ts', 'maxAttempts === 1', 'maxAttempts === 0'),
  ),
  sdkMutant(
    'jobs SDK: a rejected retry hides an unknown outcome',
    inFile('sdk/jobs/http-backend.ts', 'unknownOutcome ?? error', 'error'),
  ),
  sdkMutant(
    'jobs SDK: leases are not renewed without the thread',
    inFile('sdk/jobs/lease-renewer-handle.ts', 'else this.#fallback.hear(word);', ''),
  ),
];
