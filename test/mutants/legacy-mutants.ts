import { inFile, legacyMutant, type Mutant } from './mutant.ts';

const state = 'machines/runtime/legacy/old-state.ts';
const upgrade = 'machines/runtime/legacy/upgrade.ts';
const values = 'machines/runtime/legacy/old-key-values.ts';
const sessions = 'machines/runtime/legacy/old-sessions.ts';
const records = 'machines/runtime/legacy/old-records.ts';
const apply = 'machines/runtime/legacy/old-apply-transaction.ts';
const appends = 'machines/runtime/legacy/old-appends.ts';
const runtime = 'machines/runtime/replicated-state.ts';

/** Mutants that misread or lose data in the legacy 0.1.0 format. */
export const legacyMutants: readonly Mutant[] = [
  legacyMutant(
    'legacy entries do not advance the log clock',
    inFile(
      state,
      'state.clock = advanceClock(state.clock, entry);',
      'advanceClock(state.clock, entry);',
    ),
  ),
  legacyMutant(
    'a duplicate legacy command is applied twice',
    inFile(
      state,
      'if (findCachedResult(state.sessions, session, sequence) !== undefined) {',
      "if (findCachedResult(state.sessions, session, sequence)?.kind === 'sessionExpired') {",
    ),
  ),
  legacyMutant(
    'an expired legacy session can still write',
    inFile(
      sessions,
      "return { kind: 'sessionExpired' };\n  sessions.byId.delete",
      'return undefined;\n  sessions.byId.delete',
    ),
  ),
  legacyMutant(
    'loading a legacy snapshot drops session results',
    inFile(records, 'addResult(this.#state.sessions, this.#session, sequence, result);', ''),
  ),
  legacyMutant(
    'loading a legacy snapshot drops locks',
    inFile(records, 'for (const item of record.items) this.#locks.push(item);', ''),
  ),
  legacyMutant(
    'loading a legacy snapshot drops the log clock',
    inFile(records, '    this.#state.clock = clock;\n', ''),
  ),
  legacyMutant(
    'a renewed legacy key expires at its original deadline',
    inFile(
      values,
      "deadlines = deadlines.without(deadlineKey(previousRecord.expiresAtMs, 'key', key));",
      '',
    ),
  ),
  legacyMutant(
    'reacquiring a legacy lock changes its token',
    inFile(
      apply,
      'const token = heldLock?.token ?? draft.entry.index;',
      'const token = draft.entry.index;',
    ),
  ),
  legacyMutant(
    'an aborted legacy transaction still appends to the journal',
    inFile(
      apply,
      '      if (!(error instanceof Abort)) throw error;\n',
      '      if (!(error instanceof Abort)) throw error;\n      if (draft.append) appendToLegacyJournal(journal, draft.append, entry, !succeeded);\n',
    ),
  ),
  legacyMutant(
    'legacy tokens are reissued after the upgrade',
    inFile(upgrade, '  let token = index;\n', '  let token = 0;\n'),
  ),
  legacyMutant(
    'revisions restart from zero after the upgrade',
    inFile(
      upgrade,
      'emptyHistory({ oldest: index, place: 1 })',
      'emptyHistory({ oldest: 0, place: 1 })',
    ),
  ),
  legacyMutant(
    'legacy keys lose their TTL in the upgrade',
    inFile(upgrade, 'return [key, { ...record, lease: token }];', 'return [key, record];'),
  ),
  legacyMutant(
    'expired legacy keys reappear after the upgrade',
    inFile(
      upgrade,
      'expiresAtMs === undefined ? undefined : remainingTtlMs(expiresAtMs, nowMs);\n    if (ttlMs === 0) continue;\n    const record = {\n      value,',
      'expiresAtMs === undefined ? undefined : remainingTtlMs(expiresAtMs, nowMs) || undefined;\n    const record = {\n      value,',
    ),
  ),
  legacyMutant(
    'legacy keys that start with a zero byte become reserved keys',
    inFile(
      upgrade,
      'while (isReservedKey(candidateKey) ||',
      'while ((isReservedKey(candidateKey) && candidateKey.length > 1e6) ||',
    ),
  ),
  legacyMutant(
    'legacy idempotency keys are lost in the upgrade',
    inFile(
      upgrade,
      'idempotencyTable.addHashed(hash, wildcardFingerprint,',
      'if (term < 0) idempotencyTable.addHashed(hash, wildcardFingerprint,',
    ),
  ),
  legacyMutant(
    'a legacy batch cannot be found by ID after the upgrade',
    inFile(upgrade, 'journal.byBatchId.entries())', 'journal.byBatchId.entries().slice(1))'),
  ),
  legacyMutant(
    'the upgrade entry does not advance the log clock',
    inFile(runtime, '    legacy.clock = advanceClock(legacy.clock, entry);\n', ''),
  ),
  legacyMutant(
    'current-format commands are applied to legacy state',
    inFile(
      runtime,
      '  if (state.legacy !== undefined) return applyBeforeUpgrade(state, state.legacy, entry, command);\n',
      "  if (state.legacy !== undefined && command.type === 'raiseLevel')\n    return applyBeforeUpgrade(state, state.legacy, entry, command);\n",
    ),
  ),
  legacyMutant(
    'legacy commands are accepted after current-format commands',
    inFile(runtime, 'if (state.legacy === undefined && !isInitialState(state)) {', 'if (!state) {'),
  ),
  legacyMutant(
    'a legacy entry that had no effect is indexed as a journal append',
    inFile(
      appends,
      "if (kind !== 'command' || this.#noEffectIndexes.has(index)) return;",
      "if (kind !== 'command') return;",
    ),
  ),
  legacyMutant(
    'legacy journal appends are read from the wrong transaction branch',
    inFile(
      appends,
      'const isFailureBranch = this.#failureBranchIndexes.has(index);',
      'const isFailureBranch = this.#failureBranchIndexes.has(-index);',
    ),
  ),
  legacyMutant(
    'old levels: the checksum of the journal takes words',
    inFile(
      'machines/journal/appends.ts',
      'draft.level < featureLevels.wordChecksum ? extendChecksum :',
      'false ? extendChecksum :',
    ),
  ),
  legacyMutant(
    'old levels: leases have deadlines',
    inFile('machines/leases/lease-table.ts', 'firstCheckpointMs === undefined ? deadlines : ', ''),
  ),
  legacyMutant(
    'old levels: retention rules have versions',
    inFile(
      'machines/journal/retention.ts',
      'Number(draft.level >= featureLevels.retentionGroups)',
      '1',
    ),
  ),
  legacyMutant(
    'old levels: a repeated group takes a place in the order',
    inFile(
      'machines/runtime/apply/apply-transactions.ts',
      'draft.level < featureLevels.repeatedGroups || ',
      '',
    ),
  ),
  legacyMutant(
    'old levels: races of steps follow the log',
    inFile('machines/jobs/steps/step-order.ts', 'level >= featureLevels.stepControl', 'true'),
  ),
  legacyMutant(
    'old levels: claims stop at the memory quota',
    inFile(
      'machines/jobs/quota-rules.ts',
      '  draft.level < featureLevels.outcomeRoom\n    ? unlimitedClaims',
      '  false\n    ? unlimitedClaims',
    ),
  ),
  legacyMutant(
    'old levels: a removed deployment keeps its volumes',
    inFile(
      'machines/services/scheduling/scheduling-rules.ts',
      'level >= featureLevels.keptVolumes',
      'true',
    ),
  ),
];
