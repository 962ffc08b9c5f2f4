import { inFile, keyMutant, leaseMutant, type Mutant, machineMutant, mutant } from './mutant.ts';

const drafts = 'machines/runtime/apply/entry-draft.ts';
const transactions = 'machines/runtime/apply/apply-transactions.ts';
const runtime = 'machines/runtime/replicated-state.ts';
const records = 'machines/runtime/encoding/snapshot-records.ts';
const leaseManager = 'host/leases/lease-manager.ts';
const locks = 'machines/kv/locks.ts';

/**
 * Mutants of how log entries are applied to the state machines, and of the leader's lease timers.
 */
export const applyMutants: readonly Mutant[] = [
  mutant(
    'a lease is reported as expired before its expiry is applied',
    inFile('host/queries.ts', '(await this.#hasApplied(expiryIndex))', 'expiryIndex > 0'),
    inFile('host/queries.ts', 'if (!isApplied || !this.', 'if (!isApplied && !this.'),
  ),
  mutant(
    'a snapshot omits a state machine',
    inFile(
      records,
      'if (since > state.level) continue;',
      'if (since > state.level || slot.name === "leases") continue;',
    ),
  ),
  mutant(
    'a snapshot omits the last issued token',
    inFile(records, '      clock,\n      token,\n      sessions,', '      clock,\n      sessions,'),
  ),
  mutant(
    'the changes of an aborted transaction are kept',
    inFile(
      transactions,
      "if (result.type === 'aborted') return recordResult(",
      "if (result.type === 'aborted') commitDraft(state, draft);\n  if (result.type === 'aborted') return recordResult(",
    ),
  ),
  mutant(
    'the feature level is raised although one member does not support it',
    inFile(
      'host/core/feature-level.ts',
      'view.membersBelow(level, clusterState).length > 0',
      'view.membersBelow(level, clusterState).length > 1',
    ),
  ),
  machineMutant(
    'an entry that cannot be decoded is skipped',
    inFile(
      runtime,
      '    if (!(error instanceof MalformedBytes)) throw error;\n',
      "    if (!(error instanceof MalformedBytes)) throw error;\n    if (index > 0) return { type: 'raiseLevel', level: 0 };\n",
    ),
  ),
  machineMutant(
    'idempotency keys age by the wall clock',
    inFile(
      'machines/runtime/retries/deduplication.ts',
      'const { term, index, nowMs } = at;',
      'const { term, index, wallMs: nowMs } = at;',
    ),
  ),
  mutant(
    'two requests in one entry share a revision',
    inFile(
      'machines/kv/change.ts',
      'newestRevision(previousState) + 1;',
      'newestRevision(previousState) + (draft.at.item === 0 ? 1 : 0);',
    ),
  ),
  mutant(
    'keep-alives are served without confirming leadership',
    inFile(
      'host/queries.ts',
      "if (name !== 'leases.keepAlive' || provesLeadership) return options;",
      "if (name !== 'leases.keepAlive') return options;\n  if (!provesLeadership || provesLeadership) return { ...options, consistency: 'local' };",
    ),
  ),
  mutant(
    'a new leader halves lease TTLs',
    inFile(
      leaseManager,
      'const deadlineMs = now + leaseRecord.ttlMs;',
      'const deadlineMs = now + leaseRecord.ttlMs * (this.#takeover === undefined ? 1 : 0.5);',
    ),
  ),
  mutant(
    'a keep-alive does not extend the deadline',
    inFile(
      leaseManager,
      'trackedLease.deadlineMs = Math.max(trackedLease.deadlineMs, fromMs + ttlMs);\n',
      '',
    ),
  ),
  keyMutant(
    'a stale expiry ends a lease that was renewed through the log',
    inFile(
      'machines/leases/machine.ts',
      'getLease(draft, lease)?.renewals === renewals,',
      'renewals >= 0 && getLease(draft, lease) !== undefined,',
    ),
  ),
  mutant(
    'keys.compact drops one revision too many',
    inFile(
      'machines/kv/operations.ts',
      'draft.set(keysSlot, compactToRevision(state, revision));',
      'draft.set(keysSlot, compactToRevision(state, Math.min(revision + 1, newestRevision(state))));',
    ),
  ),
  mutant(
    'a range count is one too low',
    inFile(
      'machines/kv/select.ts',
      'const count = keys.count(range.start, range.end);',
      'const count = Math.max(0, keys.count(range.start, range.end) - 1);',
    ),
  ),
  mutant(
    'an aborted request also aborts later requests in its entry',
    inFile(
      transactions,
      '? yield* transactAndRecord(state, draft, { transaction, plan }, access)',
      "? ([session?.cachedResults.get(item.sequence - 1)?.result].find(before => itemIndex > 0 && before?.type === 'aborted') ?? (yield* transactAndRecord(state, draft, { transaction, plan }, access)))",
    ),
  ),
  mutant(
    'all results of an entry carry the sequence number of its first request',
    inFile(
      transactions,
      'session: id, sequence: item.sequence,',
      'session: id, sequence: items[0]?.sequence ?? item.sequence,',
    ),
  ),
  mutant(
    'two grants in one entry get the same token',
    inFile(
      drafts,
      'state.token = token;',
      'state.token = draft.at.item === 0 ? token : state.token;',
    ),
  ),
  mutant(
    'an idempotency key does not deduplicate writes across gateways',
    inFile(
      'machines/runtime/retries/deduplication.ts',
      'const record = findIdempotencyRecord(keys, key, fingerprint, nowMs);',
      'const record = nowMs < 0 ? findIdempotencyRecord(keys, key, fingerprint, nowMs) : undefined;',
    ),
  ),
  mutant(
    'an idempotency key can be reused for a different request',
    inFile(
      'machines/runtime/retries/deduplication.ts',
      "if (!record.isSame) return answer({ type: 'keyReused' });\n",
      '',
    ),
  ),
  keyMutant(
    'a released lock passes to the last waiter',
    inFile(
      locks,
      'for (const [key, waiter] of scanKeys(draft.get(keysSlot), waitQueueRange(lock))) {\n    if (getLease',
      'for (const [key, waiter] of [...scanKeys(draft.get(keysSlot), waitQueueRange(lock))].reverse()) {\n    if (getLease',
    ),
  ),
  mutant(
    'keys outlive their lease',
    inFile(
      'machines/kv/machine.ts',
      '  deleteLeaseKeys(draft, leases, attachedKeys);',
      '  if (draft.at.item === 0) return;\n  deleteLeaseKeys(draft, leases, attachedKeys);',
    ),
  ),
  mutant(
    'a lease expires while its keep-alive waits for a paused apply loop',
    inFile(leaseManager, 'if (!this.#context.applyLoop.isPaused) this', 'this'),
  ),
  leaseMutant(
    'a re-elected leader keeps lease timers from its earlier term',
    inFile(
      leaseManager,
      "role !== 'leader' || (this.#leaderTerm !== undefined && this.#leaderTerm !== term)",
      "role !== 'leader'",
    ),
  ),
];
