import { inFile, type Mutant, mutant } from './mutant.ts';

const leaseManager = 'host/leases/lease-manager.ts';
const checkpointer = 'host/leases/lease-checkpointer.ts';
const table = 'machines/leases/lease-table.ts';
const heap = 'common/collections/min-heap.ts';
const featureLevel = 'host/core/feature-level.ts';
const admission = 'host/core/admission.ts';

/** Mutants of the leader's lease expiry, feature level upgrades and admission control. */
export const leaderMutants: readonly Mutant[] = [
  mutant(
    'leases expire immediately after an event-loop stall',
    inFile(leaseManager, 'this.#extensions.record(stall, this.#firstDeadlineMs);', ''),
  ),
  mutant(
    'a new leader does not know a lease until its takeover reaches it',
    inFile(
      leaseManager,
      '? undefined : this.#find(lease)',
      '? undefined : this.#trackedLeases.get(lease)',
    ),
  ),
  mutant(
    'a stall during the takeover does not extend the leases that are tracked later',
    inFile(
      leaseManager,
      '      countedUntilMs,\n',
      '      countedUntilMs: Math.max(countedUntilMs, this.#context.host.now()),\n',
    ),
  ),
  mutant(
    'leases expire immediately after a system suspend',
    inFile(leaseManager, 'if (!host.checkClock())', 'if (host.now() < 0)'),
  ),
  mutant(
    'a lease renewed through the log keeps its old deadline',
    inFile(
      leaseManager,
      'const deadlineMs = now + leaseRecord.ttlMs;',
      'const deadlineMs = this.#trackedLeases.get(lease)?.deadlineMs ?? now + leaseRecord.ttlMs;',
    ),
  ),
  mutant(
    'a keep-alive succeeds after the expiry of the lease was proposed',
    inFile(
      leaseManager,
      'this.#expiringLeases.has(lease) ? undefined : this.#find(lease)',
      'this.#find(lease)',
    ),
  ),
  mutant(
    'a lease is not requeued when its expiry proposal fails',
    inFile(
      leaseManager,
      'if (trackedLease !== undefined && trackedLease.queuedAtMs === undefined)\n        this.#queueDeadline(lease, trackedLease);',
      '',
    ),
  ),
  mutant(
    'a mass expiry fills the log ahead of other writes',
    inFile(leaseManager, '.size >= leasesPerExpiryMin', '.size < 0'),
  ),
  mutant(
    'a failed lease expiry is never retried',
    inFile(leaseManager, 'this.#sleepUntil(this.#context.host.now() + retryDelayMs);', ''),
  ),
  mutant(
    'deadlines of ended leases are never removed from the heap',
    inFile(
      leaseManager,
      'if (this.#deadlines.size > 2 * this.#trackedLeases.size + staleDeadlinesMax)\n      this.#rebuildHeap();',
      '',
    ),
  ),
  mutant(
    'rebuilding the deadline heap drops live leases',
    inFile(
      leaseManager,
      'if (queuedAtMs !== undefined) this.#deadlines.add',
      'if (lease < 0) this.#deadlines.add',
    ),
    inFile(
      leaseManager,
      'const [lease, { queuedAtMs }] of',
      'const [lease, { queuedAtMs = 0 }] of',
    ),
  ),
  mutant(
    'a new leader starts lease timers before applying an entry of its term',
    inFile(
      leaseManager,
      'if (host.view().positionAt(appliedIndex as LogIndex).term !== term) return;',
      'if (host.view().positionAt(appliedIndex as LogIndex).term > term) return;',
    ),
  ),
  mutant(
    'a deposed leader keeps expiring leases',
    inFile(
      leaseManager,
      "if (role !== 'leader' || (this.#leaderTerm !== undefined && this.#leaderTerm !== term)) {",
      'if (this.#leaderTerm !== undefined && this.#leaderTerm !== term) {',
    ),
  ),
  mutant(
    'the heap ignores the right child when sifting down',
    inFile(heap, 'right >= this.size', 'true'),
  ),
  mutant('the heap does not sift up', inFile(heap, 'while (index > 0)', 'while (index < 0)')),
  mutant(
    'the feature level is proposed again after every entry',
    inFile(featureLevel, '    this.#isProposalInFlight = true;\n', ''),
  ),
  mutant(
    'a failed feature level proposal is never retried',
    inFile(featureLevel, '          clearInFlight();\n          this.#schedulePoll();\n', ''),
  ),
  mutant(
    'the feature levels of members are checked only once',
    inFile(featureLevel, '      this.#schedulePoll();\n      return;', '      return;'),
  ),
  mutant(
    'a leader replaying its log treats the cluster as new',
    inFile(featureLevel, 'isCaughtUp(this.#context) && isInitialState', 'isInitialState'),
  ),
  mutant(
    'a follower tries to raise the feature level',
    inFile(
      featureLevel,
      "this.#isProposalInFlight || role !== 'leader'",
      "this.#isProposalInFlight || role === 'candidate'",
    ),
  ),
  mutant(
    'the leader raises the feature level to its own maximum',
    inFile(
      featureLevel,
      'if (level <= applyLoop.state.level) {',
      'if (level > applyLoop.state.level) level = identity.commandLevel;\n    else {',
    ),
    inFile(
      featureLevel,
      'const level = this.#highestCommonLevel();',
      'let level = this.#highestCommonLevel();',
    ),
  ),
  mutant(
    'a command above the feature level is admitted',
    inFile(
      admission,
      'requiredFeatureLevel(transaction) > level',
      'requiredFeatureLevel(transaction) > level + 1',
    ),
  ),
  mutant(
    'a command above the feature level fails its entire batch',
    inFile(admission, "join(', ')}`, indexes };", "join(', ')}`, indexes: [...items.keys()] };"),
  ),
  mutant(
    'a full idempotency table rejects retries of known keys',
    inFile(
      admission,
      'findIdempotencyRecord(idempotencyStore, key, fingerprint, nowMs) === undefined',
      'findIdempotencyRecord(idempotencyStore, key, fingerprint, nowMs) !== idempotencyStore',
    ),
  ),
  mutant(
    'admission ignores the age of keys in a full idempotency table',
    inFile(
      admission,
      'isRefusedAsFull(state, item, keyOwner, nowMs)',
      'isRefusedAsFull(state, item, keyOwner, 0)',
    ),
  ),
  mutant(
    'unarchived legacy journal entries are not located',
    inFile('host/journal/legacy-journal.ts', '  positionScanner.finish();\n', ''),
  ),
  mutant(
    'lease checkpoint: a keep-alive is confirmed before it is replicated',
    inFile(checkpointer, 'if (marginMs <= 0) awaitedBatches.add(batch);', ''),
  ),
  mutant(
    'lease checkpoint: a keep-alive is confirmed although its entry was lost',
    inFile(
      'host/queries.ts',
      '!(await replicationResult)',
      '(await replicationResult) === undefined',
    ),
  ),
  mutant(
    'lease checkpoint: keep-alives are never replicated',
    inFile(
      checkpointer,
      'if (marginMs >= keepAliveMarginMs / 2) continue;',
      'if (ttlMs > 0) continue;',
    ),
  ),
  mutant(
    'lease checkpoint: log time is trusted before the first command of the term',
    inFile(checkpointer, 'this.#isClockRunning ? logTimeNow', 'true ? logTimeNow'),
  ),
  mutant(
    'lease checkpoint: a renewal undoes a later keep-alive',
    inFile(table, 'existingLease.ttlMs ? 0 : previousDeadlineMs', 'existingLease.ttlMs ? 0 : 0'),
  ),
  mutant(
    'lease checkpoint: deadlines of ended leases remain',
    inFile(table, 'deadlines.withoutAll(sortedKeys)', 'deadlines'),
  ),
  mutant(
    'lease checkpoint: a new leader restarts every TTL',
    inFile(leaseManager, 'startedAtMs - elapsedMs', 'startedAtMs'),
  ),
  mutant(
    'lease checkpoint: holders get no time to renew after a stall',
    inFile(
      'host/leases/stall-extensions.ts',
      'lease.deadlineMs + stall.endMs - stall.startMs',
      '0',
    ),
  ),
];
