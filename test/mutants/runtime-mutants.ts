import { inFile, type Mutant, machineMutant, mutant } from './mutant.ts';

const transactions = 'machines/runtime/apply/apply-transactions.ts';
const sessions = 'machines/runtime/retries/sessions.ts';
const records = 'machines/runtime/encoding/snapshot-records.ts';
const restored = 'machines/runtime/restored-state.ts';

/** Mutants of request deduplication, snapshots and restore in the state machine runtime. */
export const runtimeMutants: readonly Mutant[] = [
  machineMutant(
    'a session drops results before the client acknowledges them',
    inFile(
      sessions,
      'Math.max(session.sequenceFloor, ackedBelow);',
      'Math.max(session.sequenceFloor, ackedBelow + 1);',
    ),
  ),
  machineMutant(
    'the acknowledged sequence number of a session can decrease',
    inFile(
      sessions,
      'session.sequenceFloor = Math.max(session.sequenceFloor, ackedBelow);',
      'session.sequenceFloor = ackedBelow;',
    ),
  ),
  machineMutant(
    'a request is applied again after its result was dropped',
    inFile(
      sessions,
      'session === undefined || sequence < session.sequenceFloor',
      'session === undefined',
    ),
  ),
  machineMutant(
    'a request without a session is applied',
    inFile(
      sessions,
      "return { type: 'sessionExpired' };",
      "if (session) return { type: 'sessionExpired' };",
    ),
    inFile(
      sessions,
      'return session.cachedResults.get(sequence)?.result;',
      'return session?.cachedResults.get(sequence)?.result;',
    ),
  ),
  machineMutant(
    'a snapshot omits the acknowledged sequence number of sessions',
    inFile(sessions, 'openSession(sessions, id, sequenceFloor);', 'openSession(sessions, id);'),
  ),
  machineMutant(
    'an aborted transaction is cached under its idempotency key',
    inFile(
      'machines/runtime/retries/deduplication.ts',
      " || (plan.type === 'key' && result.type === 'aborted')",
      '',
    ),
  ),
  machineMutant(
    'an idempotent replay is reported as having had an effect',
    inFile(
      transactions,
      "hadEffect: isNew && result.type !== 'aborted'",
      "hadEffect: result.type !== 'aborted'",
    ),
  ),
  machineMutant(
    'requests do not see the writes of earlier requests in the same entry',
    inFile(
      transactions,
      '  const session = touchOwnedSession(state.sessions, id, owner);\n',
      '  const session = touchOwnedSession(state.sessions, id, owner);\n  const { states } = state;\n',
    ),
    inFile(
      transactions,
      '    appliedItems.push(',
      '    if (itemIndex + 1 < items.length) state.states = states;\n    appliedItems.push(',
    ),
  ),
  machineMutant(
    'a restored cluster reissues tokens of the original cluster',
    inFile(restored, 'token: Math.max(state.token, baseIndex),', 'token: state.token,'),
  ),
  machineMutant(
    'a restored cluster reuses revisions issued after the backup',
    inFile(
      'machines/kv/machine.ts',
      'Math.max(newestRevision(state), floor)',
      'Math.max(newestRevision(state), 0 * floor)',
    ),
  ),
  machineMutant(
    'sessions survive a restore from backup',
    inFile(restored, '    sessions: createSessions(state.limits.sessions),\n', ''),
  ),
  machineMutant(
    'a snapshot omits the last eviction time of idempotency keys',
    inFile(records, 'maxBytes,\n        lastEvictedAtMs,\n', 'maxBytes,\n'),
  ),
  mutant(
    'a snapshot omits the size limit of the idempotency table',
    inFile(records, 'maxBytes,\n        lastEvictedAtMs,\n', 'lastEvictedAtMs,\n'),
  ),
  mutant(
    'a snapshot omits the feature level',
    inFile(
      records,
      '...emptyState,\n      appliedIndex,\n      level,',
      '...emptyState,\n      appliedIndex,',
    ),
  ),
];
