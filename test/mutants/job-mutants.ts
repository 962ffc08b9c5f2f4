import { aimedAt, inFile, type Mutant, mutant } from './mutant.ts';

/** Of the machine: no seeds, but its model. */
const jobMutant = aimedAt('jobs');
const sdkMutant = aimedAt('gateway');

const life = 'machines/jobs/lifecycle.ts';
const working = 'machines/jobs/worker-operations.ts';
const configuring = 'machines/jobs/configure.ts';
const table = 'machines/jobs/job-table.ts';
const state = 'machines/jobs/state.ts';
const dispatcher = 'host/jobs/dispatcher.ts';

/** Bugs of the queue: of what a job goes through, and of how workers get it. */
export const jobMutants: readonly Mutant[] = [
  jobMutant(
    'a worker that has lost its job settles it all the same',
    inFile(working, 'token !== said.token || token === 0', 'token < said.token || token === 0'),
  ),
  jobMutant(
    'an attempt whose lease has ended does not count',
    inFile(
      life,
      "else fail(draft, job, { end: timesOutAtMs <= nowMs ? 'timedOut' : 'leaseExpired' });",
      "else if (timesOutAtMs <= nowMs) fail(draft, job, { end: 'timedOut' });\n  else giveBack(draft, job);",
    ),
  ),
  jobMutant(
    'a job that is cancelled while it is ready stays in the count of its queue',
    inFile(
      'machines/jobs/queue-index.ts',
      '    this.#readyCount -= 1;\n',
      '    this.#readyCount -= this.#readyCount > 1 ? 1 : 0;\n',
    ),
  ),
  jobMutant(
    'a job of a name that is taken takes the place of the one that has it',
    inFile(
      'machines/jobs/add.ts',
      'if (known !== undefined) return { number',
      'if (known !== undefined && known.state !== "ready") return { number',
    ),
  ),
  jobMutant(
    'however much is due happens in one entry',
    inFile(life, 'while (count < limit) {', 'while (count < 2 * limit) {'),
  ),
  jobMutant(
    'a job that is given back goes to the end of the line',
    inFile(life, 'claim?.place ?? draft.nextToken()', 'draft.nextToken()'),
  ),
  jobMutant(
    'a snapshot of jobs shows what has changed since it was begun',
    inFile(
      'common/collections/radix-map.ts',
      '    this.#owner = {};\n    return entriesOf',
      '    return entriesOf',
    ),
  ),
  jobMutant(
    'what an aborted transaction has done to jobs is not undone',
    inFile(
      state,
      'for (const change of made.reverse()) table.replace(change.after, change.before);',
      'for (const change of made.slice(1)) table.replace(change.after, change.before);',
    ),
  ),
  jobMutant(
    'what an aborted transaction has done to jobs is undone from the front',
    inFile(state, 'made.reverse()', 'made'),
  ),
  jobMutant(
    'of the jobs that are done the newest goes when there are too many',
    inFile(
      life,
      'table.get(table.queue(job.queue)?.lineOf(state).first?.[1] ?? 0)',
      'table.get(job.number)',
    ),
  ),
  jobMutant(
    'a request that two leaders have served gets jobs twice',
    inFile(working, 'if (table.claimed(taker.id).length > 0) continue;', ''),
  ),
  jobMutant(
    'a heartbeat renews the lease, and not the moment at which it ends',
    inFile(life, 'dueAtMs: claimEndsAt(renewed), run', 'run'),
  ),
  jobMutant(
    'the lease of a job is judged by the clocks of people',
    inFile(life, 'leaseEndsAtMs: nowMs + leaseMs,', 'leaseEndsAtMs: draft.at.wallMs + leaseMs,'),
  ),
  jobMutant(
    'a job that is claimed again still belongs to the old request',
    inFile(
      table,
      '    numbers?.delete(job.number);\n',
      '    if (claim.leaseMs < 0) numbers?.delete(job.number);\n',
    ),
  ),
  jobMutant(
    'a result that comes twice is refused the second time',
    inFile(working, "end === 'done' && said.result === run.result", "end !== 'done'"),
  ),
  mutant(
    'whoever waits no longer is told that it has nothing, before that is known',
    inFile(
      dispatcher,
      'this.#promised.has(id) || (want !== undefined && !this.#isServing)',
      'this.#promised.has(id)',
    ),
  ),
  mutant(
    'workers are forgotten for whom a leader could propose nothing',
    inFile(dispatcher, '    this.#waitOn(wants);\n    this.#callOff ??=', '    this.#callOff ??='),
  ),
  mutant(
    'jobs that have not reached their worker stay with it until its lease ends',
    inFile(dispatcher, 'if (desk.isClosed) this.#giveBack(id);', 'if (desk.isClosed) return true;'),
  ),
  mutant(
    'whoever comes back is told of jobs that are on their way to the next one',
    inFile(dispatcher, '    if (this.#returning.has(id)) return false;\n', ''),
  ),
  mutant(
    'who asks a server that leads no more waits there until it leads again',
    inFile(
      dispatcher,
      '    if (desk.isClosed) return;\n    const { id } = taker;',
      '    const { id } = taker;',
    ),
  ),
  mutant(
    'jobs are taken from workers that have them when a connection breaks',
    inFile(
      dispatcher,
      'else desk.listener.handed(id);',
      `else desk.listener.handed(id);
    this.#context.timers.after(2000, () => desk.isClosed && this.#giveBack(id));`,
    ),
  ),
  mutant(
    'jobs that are on their way to somebody are promised to the next one as well',
    inFile(dispatcher, 'if (this.#promised.size > 0 || this.#callOff', 'if (this.#callOff'),
  ),
  mutant(
    'whoever asks again goes to the end of the line',
    inFile(dispatcher, 'order: known?.order ?? this.#order', 'order: this.#order'),
  ),
  mutant(
    'a leader hands out jobs before it knows what others have handed out',
    inFile(
      dispatcher,
      'return this.#term === view.term || view.positionAt(appliedIndex as LogIndex).term === view.term;',
      'return appliedIndex > 0;',
    ),
  ),
  jobMutant(
    'a paused queue hands out jobs',
    inFile(
      configuring,
      '  if (settings.isPaused) return { count: 0, opensAtMs: undefined };\n',
      '',
    ),
  ),
  jobMutant(
    'a rate begins anew with each job',
    inFile(configuring, '{ sinceMs, count: count + 1 }', '{ sinceMs: nowMs, count: 1 }'),
  ),
  jobMutant(
    'a group that is served keeps its turn',
    inFile('machines/jobs/fair-queue.ts', 'served ?? own.line.first?.[0]', 'own.line.first?.[0]'),
  ),
  jobMutant(
    'a job begins when the first of those before it is done',
    inFile(life, 'if (open.length === 0) move(', 'if (open.length >= 0) move('),
  ),
  jobMutant(
    'a job that others wait for is forgotten',
    inFile(
      life,
      'if (table.childrenOf(job.number) === undefined) remove(draft, job);',
      'if (job.number > 0) remove(draft, job);',
    ),
  ),
  jobMutant(
    'a transaction completes a job that another worker has',
    inFile(
      working,
      "if (job === undefined || !isHeldUnder(job, token)) throw new Aborted('jobNotHeld');",
      "if (job?.run.claim === undefined) throw new Aborted('jobNotHeld');",
    ),
  ),
  jobMutant(
    'a slot of a schedule fires for each leader that sees it',
    inFile(
      'machines/schedules/machine.ts',
      'if (known === undefined || throughMs <= known.throughMs) return { jobs: 0 };\n' +
        '    const due = slotsMs.filter(slotMs => slotMs > known.throughMs && slotMs <= throughMs);',
      'if (known === undefined) return { jobs: 0 };\n    const due = slotsMs;',
    ),
  ),
  mutant(
    'slots that nobody wants any more are made up for',
    inFile('host/jobs/scheduler.ts', "missed === 'skip' && nowMs", "missed !== 'skip' && nowMs"),
  ),
  mutant(
    'a schedule whose queue is full is proposed again and again',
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
