import { inFile, legacyMutant, type Mutant } from './mutant.ts';

const state = 'machines/runtime/legacy/old-state.ts';
const upgrade = 'machines/runtime/legacy/upgrade.ts';
const values = 'machines/runtime/legacy/old-key-values.ts';
const sessions = 'machines/runtime/legacy/old-sessions.ts';
const records = 'machines/runtime/legacy/old-records.ts';
const apply = 'machines/runtime/legacy/old-apply-transaction.ts';
const appends = 'machines/runtime/legacy/old-appends.ts';
const frame = 'machines/runtime/replicated-state.ts';

/** Old data that is read otherwise by one server than by another, or is lost on the way. */
export const legacyMutants: readonly Mutant[] = [
  legacyMutant(
    'no time passes in an old log',
    inFile(state, 'state.clock = advanced(state.clock, entry);', 'advanced(state.clock, entry);'),
  ),
  legacyMutant(
    'an old command that came twice takes effect twice',
    inFile(
      state,
      'if (earlierAnswer(state.sessions, session, sequence) !== undefined) {',
      "if (earlierAnswer(state.sessions, session, sequence)?.kind === 'sessionExpired') {",
    ),
  ),
  legacyMutant(
    'an old client that was forgotten writes on',
    inFile(
      sessions,
      "return { kind: 'sessionExpired' };\n  sessions.byId.delete",
      'return undefined;\n  sessions.byId.delete',
    ),
  ),
  legacyMutant(
    'an old snapshot loses the answers of its sessions',
    inFile(records, 'addAnswer(this.#state.sessions, this.#session, sequence, result);', ''),
  ),
  legacyMutant(
    'an old snapshot loses its locks',
    inFile(records, 'for (const item of record.items) this.#locks.push(item);', ''),
  ),
  legacyMutant(
    'an old snapshot loses what was in its clock',
    inFile(records, '    this.#state.clock = clock;\n', ''),
  ),
  legacyMutant(
    'a renewed old key ends when it was to end at first',
    inFile(
      values,
      "deadlines = deadlines.without(deadlineKey(before.expiresAtMs, 'key', key));",
      '',
    ),
  ),
  legacyMutant(
    'whoever has an old lock and asks again has another token',
    inFile(
      apply,
      'const token = held?.token ?? draft.entry.index;',
      'const token = draft.entry.index;',
    ),
  ),
  legacyMutant(
    'what an old aborted transaction posted is counted',
    inFile(
      apply,
      '      if (!(error instanceof Abort)) throw error;\n',
      '      if (!(error instanceof Abort)) throw error;\n' +
        '      if (draft.append) appendOld(journal, draft.append, entry, !succeeded);\n',
    ),
  ),
  legacyMutant(
    'old numbers are given out again after the upgrade',
    inFile(upgrade, '  let token = index;\n', '  let token = 0;\n'),
  ),
  legacyMutant(
    'revisions begin anew with the upgrade',
    inFile(
      upgrade,
      'emptyHistory({ oldest: index, place: 1 })',
      'emptyHistory({ oldest: 0, place: 1 })',
    ),
  ),
  legacyMutant(
    'what had time left stays for ever after the upgrade',
    inFile(upgrade, 'return [key, { ...record, lease: token }];', 'return [key, record];'),
  ),
  legacyMutant(
    'what had ended comes back with the upgrade',
    inFile(
      upgrade,
      'expiresAtMs === undefined ? undefined : remaining(expiresAtMs, nowMs);\n    if (ttlMs === 0) continue;\n    const record = {\n      ...{ value, type',
      'expiresAtMs === undefined ? undefined : remaining(expiresAtMs, nowMs) || undefined;\n    const record = {\n      ...{ value, type',
    ),
  ),
  legacyMutant(
    'old keys that begin with byte 0 count as the own ones of the cluster',
    inFile(
      upgrade,
      'while (isReserved(free) ||',
      'while ((isReserved(free) && free.length > 1e6) ||',
    ),
  ),
  legacyMutant(
    'old idempotency keys are forgotten with the upgrade',
    inFile(upgrade, 'uses.addHashed(hash, anyUse,', 'if (term < 0) uses.addHashed(hash, anyUse,'),
  ),
  legacyMutant(
    'old batches are not found after the upgrade',
    inFile(upgrade, 'journal.byBatchId.entries())', 'journal.byBatchId.entries().slice(1))'),
  ),
  legacyMutant(
    'no time passes with the upgrade itself',
    inFile(frame, '    old.clock = advanced(old.clock, entry);\n', ''),
  ),
  legacyMutant(
    'what is new takes effect in an old state',
    inFile(
      frame,
      '  if (state.old !== undefined) return beforeUpgrade(state, state.old, entry, command);\n',
      "  if (state.old !== undefined && command.type === 'raiseLevel')\n" +
        '    return beforeUpgrade(state, state.old, entry, command);\n',
    ),
  ),
  legacyMutant(
    'what is old is read behind what is of today',
    inFile(frame, 'if (state.old === undefined && !isUntouched(state)) {', 'if (!state) {'),
  ),
  legacyMutant(
    'an old entry without effect counts among the places of objects',
    inFile(
      appends,
      "if (kind !== 'command' || this.#withoutEffect.has(index)) return;",
      "if (kind !== 'command') return;",
    ),
  ),
  legacyMutant(
    'old objects are looked for in the branch that was not taken',
    inFile(
      appends,
      'const isOfFailure = this.#failureTaken.has(index);',
      'const isOfFailure = this.#failureTaken.has(-index);',
    ),
  ),
];
