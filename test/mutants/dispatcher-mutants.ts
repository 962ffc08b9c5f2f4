import { inFile, type Mutant, mutant } from './mutant.ts';

const dispatcher = 'host/jobs/dispatcher.ts';

/** Mutants of the leader's assignment of jobs to claims. */
export const dispatcherMutants: readonly Mutant[] = [
  mutant(
    'a cancelled claim is reported as empty before its outcome is known',
    inFile(
      dispatcher,
      'this.#inFlightClaims.has(id) || (waiter !== undefined && !this.#isReadyLeader)',
      'this.#inFlightClaims.has(id)',
    ),
  ),
  mutant(
    'waiting claims are dropped when a proposal fails',
    inFile(
      dispatcher,
      '    this.#requeue(claims);\n    this.#retryLater();',
      '    this.#retryLater();',
    ),
  ),
  mutant(
    'undelivered jobs stay claimed until their lease expires',
    inFile(
      dispatcher,
      'if (connection.isClosed) this.#releaseJobs(id);',
      'if (connection.isClosed) return true;',
    ),
  ),
  mutant(
    'a retried claim is reported as empty while its jobs are being released',
    inFile(dispatcher, '    if (this.#releasingIds.has(request.id)) return true;\n', ''),
  ),
  mutant(
    'a claim is reported as empty before a due timer has fired',
    inFile(dispatcher, 'return this.#capacity.mayGrowBy(waiter.stoppedAtMs);', 'return false;'),
  ),
  mutant(
    'a retried claim is reported as empty after a refused proposal',
    inFile(
      dispatcher,
      '    this.#requeue(claims);\n',
      '    this.#requeue(claims);\n    for (const id of this.#finishingIds) this.#finishEmpty(id);\n',
    ),
  ),
  mutant(
    'a retried claim returns jobs that are being released',
    inFile(dispatcher, '    if (this.#releasingIds.has(id)) return false;\n', ''),
  ),
  mutant(
    'a claim sent to a former leader waits until it is re-elected',
    inFile(
      dispatcher,
      '    if (connection.isClosed) return;\n    const { id } = request;',
      '    const { id } = request;',
    ),
  ),
  mutant(
    'delivered jobs are released when the connection breaks',
    inFile(
      dispatcher,
      'else connection.listener.claimed(id);',
      'else connection.listener.claimed(id);\n    this.#context.timers.after(2000, () => connection.isClosed && this.#releaseJobs(id));',
    ),
  ),
  mutant(
    'jobs of an in-flight claim are also assigned to the next claim',
    inFile(
      dispatcher,
      'if (request.queues.includes(queue)) count -= request.max;',
      'if (request.queues.includes(queue)) count -= 0;',
    ),
  ),
  mutant(
    'a retried claim loses its position in the wait queue',
    inFile(
      dispatcher,
      'order: existingWaiter?.order ?? this.#arrivalCount',
      'order: this.#arrivalCount',
    ),
  ),
  mutant(
    'a new leader dispatches jobs before applying earlier claims',
    inFile(
      dispatcher,
      'this.#dispatchTerm === view.term || isCurrentLeader(this.#context)',
      'applyLoop.state.appliedIndex > 0',
    ),
  ),
  mutant(
    'claims join a client entry while the disk reserve is low',
    inFile(dispatcher, ' || this.#capacity.isPausedForDiskSpace()', ''),
  ),
  mutant(
    'a claim waits forever for the write that it announced',
    inFile(
      dispatcher,
      'this.#cancelSettleWait = undefined;\n      this.#dispatch();',
      'this.#cancelSettleWait = undefined;',
    ),
  ),
];
