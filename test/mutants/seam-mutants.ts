import { inFile, keyMutant, leaseMutant, type Mutant, machineMutant, mutant } from './mutant.ts';

const frame = 'machines/runtime/replicated-state.ts';
const records = 'machines/runtime/snapshot-records.ts';
const keeper = 'host/leases/lease-manager.ts';
const locks = 'machines/kv/locks.ts';

/**
 * Mutants of how log entries are applied to the state machines, and of the leader's lease timers.
 */
export const seamMutants: readonly Mutant[] = [
  mutant(
    'a lease is reported as expired before its expiry is applied',
    inFile('host/queries.ts', '(await this.#hasApplied(endsAt))', 'endsAt > 0'),
    inFile('host/queries.ts', 'if (!isPassed || !this.', 'if (!isPassed && !this.'),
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
    inFile(
      records,
      '...{ appliedIndex, level, clock, token, sessions },',
      '...{ appliedIndex, level, clock, sessions },',
    ),
  ),
  mutant(
    'the changes of an aborted transaction are kept',
    inFile(
      frame,
      "if (result.type === 'aborted') return result;\n  keep(state, draft);",
      "keep(state, draft);\n  if (result.type === 'aborted') return result;",
    ),
  ),
  mutant(
    'the feature level is raised although one member does not support it',
    inFile(
      'host/core/feature-level.ts',
      'view.membersBelow(level, cluster).length > 0',
      'view.membersBelow(level, cluster).length > 1',
    ),
  ),
  machineMutant(
    'an entry that cannot be decoded is skipped',
    inFile(
      frame,
      'const command = commandOf(entry, state.limits);\n',
      'let command: Command;\n  try {\n    command = commandOf(entry, state.limits);\n  } catch {\n' +
        '    state.appliedIndex = entry.index;\n    return [];\n  }\n',
    ),
  ),
  machineMutant(
    'idempotency keys age by the wall clock',
    inFile(
      frame,
      'const { term, index, nowMs } = draft.at;\n  const answer',
      'const { term, index } = draft.at;\n  const nowMs = state.clock.wallMs;\n  const answer',
    ),
  ),
  mutant(
    'two requests in one entry share a revision',
    inFile(
      'machines/kv/change.ts',
      'return { revision: newestRevision(before) + 1, firstPlace,',
      'return { revision: newestRevision(before) + (draft.at.item === 0 ? 1 : 0), firstPlace,',
    ),
  ),
  mutant(
    'keep-alives are served without confirming leadership',
    inFile(
      'host/queries.ts',
      "if (name !== 'leases.keepAlive' || isOfLeader) return demand;",
      "if (name !== 'leases.keepAlive') return demand;\n  if (!isOfLeader || isOfLeader) return { ...demand, consistency: 'local' };",
    ),
  ),
  mutant(
    'a new leader halves lease TTLs',
    inFile(
      keeper,
      'const deadlineMs = now + value.ttlMs;',
      'const deadlineMs = now + value.ttlMs * (this.#granted === undefined ? 0.5 : 1);',
    ),
  ),
  mutant(
    'a keep-alive does not extend the deadline',
    inFile(keeper, 'kept.deadlineMs = Math.max(kept.deadlineMs, fromMs + ttlMs);\n', ''),
  ),
  keyMutant(
    'a stale expiry ends a lease that was renewed through the log',
    inFile(
      'machines/leases/machine.ts',
      'leaseOf(draft, lease)?.renewals === renewals,',
      'renewals >= 0 && leaseOf(draft, lease) !== undefined,',
    ),
  ),
  mutant(
    'keys.compact drops one revision too many',
    inFile(
      'machines/kv/operations.ts',
      'draft.set(keysSlot, compacted(state, revision));',
      'draft.set(keysSlot, compacted(state, Math.min(revision + 1, newestRevision(state))));',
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
      frame,
      'const result = use?.result ?? transactUnderKey(state, draft, item);',
      'const before = session?.answers.get(item.sequence - 1)?.result;\n' +
        "  const isLost = place > 0 && before?.type === 'aborted';\n" +
        '  const result = use?.result ?? (isLost ? before : transactUnderKey(state, draft, item));',
    ),
  ),
  mutant(
    'all results of an entry carry the sequence number of its first request',
    inFile(
      frame,
      'return { session: id, sequence: item.sequence, result, hadEffect };',
      'return { session: id, sequence: items[0]?.sequence ?? item.sequence, result, hadEffect };',
    ),
  ),
  mutant(
    'two grants in one entry get the same token',
    inFile(
      frame,
      'state.token = token;',
      'state.token = draft.at.item === 0 ? token : state.token;',
    ),
  ),
  mutant(
    'an idempotency key does not deduplicate writes across gateways',
    inFile(
      frame,
      'const use = earlierUse(keys, idempotency.key, idempotency.fingerprint, nowMs);',
      'const use = nowMs < 0 ? earlierUse(keys, idempotency.key, idempotency.fingerprint, nowMs) : undefined;',
    ),
  ),
  mutant(
    'an idempotency key can be reused for a different request',
    inFile(
      frame,
      "if (!use.isSame) return { result: { type: 'keyReused' }, answerBytes: 0 };\n",
      '',
    ),
  ),
  keyMutant(
    'a released lock passes to the last waiter',
    inFile(
      locks,
      'for (const [key, waiter] of keysIn(draft.get(keysSlot), waitersOf(lock))) {\n    if (leaseOf',
      'for (const [key, waiter] of [...keysIn(draft.get(keysSlot), waitersOf(lock))].reverse()) {\n    if (leaseOf',
    ),
  ),
  mutant(
    'keys outlive their lease',
    inFile(
      'machines/kv/machine.ts',
      'const gone = eraseOfLease(draft, lease);',
      'const gone = draft.at.item === 0 ? [] : eraseOfLease(draft, lease);',
    ),
  ),
  leaseMutant(
    'a re-elected leader keeps lease timers from its earlier term',
    inFile(
      keeper,
      "role !== 'leader' || (this.#term !== undefined && this.#term !== term)",
      "role !== 'leader'",
    ),
  ),
];
