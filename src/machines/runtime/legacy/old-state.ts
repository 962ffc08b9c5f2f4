import { murmur3 } from '../../../common/codec/murmur3.ts';
import { advanceClock, initialClock, type LogClock } from '../apply/log-clock.ts';
import { applyTransaction } from './old-apply-transaction.ts';
import {
  decodeLegacyCommand,
  type LegacyPut,
  type LegacySessionCommand,
  type LegacyTransact,
} from './old-command.ts';
import {
  addLegacyRecord,
  createLegacyIdempotencyTable,
  isDuplicateOrFull,
  type LegacyIdempotencyTable,
} from './old-idempotency.ts';
import { appendToLegacyJournal, createLegacyJournal, type LegacyJournal } from './old-journal.ts';
import { emptyContents, type LegacyContents, removeExpired } from './old-key-values.ts';
import type { LegacyResult } from './old-result.ts';
import {
  cacheResult,
  createSessions,
  findCachedResult,
  type LegacySessions,
  openSession,
} from './old-sessions.ts';

/*
 * The state machine of version 0.1. It applies legacy log entries with their original semantics, so
 * that all servers reach the same state before they upgrade at the same log index. It does not
 * maintain key history, which the upgrade discards.
 */

/** The limits of version 0.1. They determine the effect of legacy entries and must not change. */
export type LegacyLimits = {
  readonly sessionsMax: number;
  readonly answersPerSessionMax: number;
  readonly answerValuesMaxBytes: number;
  readonly rememberedBatchesMax: number;
  readonly idempotency: LegacyIdempotencyTable['limits'];
  readonly expiredPerEntryMax: number;
};

export const legacyLimits: LegacyLimits = {
  sessionsMax: 10_000,
  answersPerSessionMax: 10_000,
  answerValuesMaxBytes: 64 * 1024 * 1024,
  rememberedBatchesMax: 100_000,
  idempotency: {
    retentionMinMs: 10 * 60 * 1000,
    lifetimeMs: 24 * 60 * 60 * 1000,
    maxBytes: 64 * 1024 * 1024,
  },
  expiredPerEntryMax: 1000,
};

export type LegacyState = {
  clock: LogClock;
  readonly expiredPerEntryMax: number;
  readonly sessions: LegacySessions;
  readonly uses: LegacyIdempotencyTable;
  readonly journal: LegacyJournal;
  contents: LegacyContents;
};

export const createLegacyState = (limits: LegacyLimits = legacyLimits): LegacyState => ({
  clock: initialClock,
  expiredPerEntryMax: limits.expiredPerEntryMax,
  sessions: createSessions({
    sessionsMax: limits.sessionsMax,
    answersMax: limits.answersPerSessionMax,
    valuesMaxBytes: limits.answerValuesMaxBytes,
  }),
  uses: createLegacyIdempotencyTable(limits.idempotency),
  journal: createLegacyJournal(limits.rememberedBatchesMax),
  contents: emptyContents,
});

type LegacyEntry = {
  readonly index: number;
  readonly term: number;
  readonly wallMs: number;
  readonly payload: Uint8Array;
};

/** The client request in a legacy entry, and whether it took effect. */
export type LegacyOutcome = {
  readonly session: number;
  readonly sequence: number;
  readonly hadEffect: boolean;
};

/** Applies a legacy entry. A malformed entry has no effect and does not advance log time. */
export function applyLegacyEntry(
  state: LegacyState,
  entry: LegacyEntry,
): LegacyOutcome | undefined {
  const command = decodeLegacyCommand(entry.payload);
  if (command === undefined) return undefined;
  state.clock = advanceClock(state.clock, entry);
  state.contents = removeExpired(state.contents, state.clock.nowMs, state.expiredPerEntryMax);
  if (command.kind === 'tick') {
    state.uses.maxBytes = command.idempotencyMaxBytes ?? state.uses.maxBytes;
    return undefined;
  }
  if (command.kind === 'openSession') {
    openSession(state.sessions, entry.index);
    return undefined;
  }
  const { session, sequence } = command;
  if (findCachedResult(state.sessions, session, sequence) !== undefined) {
    return { session, sequence, hadEffect: false };
  }
  const result = applyNewCommand(state, entry, command);
  cacheResult(state.sessions, session, command, result);
  return { session, sequence, hadEffect: !noEffectKinds.has(result.kind) };
}

const noEffectKinds: ReadonlySet<LegacyResult['kind']> = new Set(['aborted', 'idempotencyFull']);

const applyNewCommand = (
  state: LegacyState,
  entry: LegacyEntry,
  command: LegacySessionCommand,
): LegacyResult =>
  command.kind === 'put' ? applyPut(state, entry, command) : applyTransact(state, entry, command);

function applyTransact(
  state: LegacyState,
  { term, index }: LegacyEntry,
  command: LegacyTransact,
): LegacyResult {
  const { contents, journal, clock } = state;
  const transactionEntry = { term, index, nowMs: clock.nowMs };
  const outcome = applyTransaction(contents, journal, command, transactionEntry);
  if (outcome.type === 'aborted') {
    const { place: operationIndex, reason } = outcome;
    return { kind: 'aborted', revision: index, place: operationIndex, reason };
  }
  state.contents = outcome.contents;
  const { succeeded, answers: results } = outcome;
  return { kind: 'transacted', revision: index, succeeded, answers: results };
}

/**
 * Appends a batch to the journal. A duplicate idempotency key is also reported as
 * `idempotencyFull`, which is harmless because no client sees the result.
 */
function applyPut(state: LegacyState, entry: LegacyEntry, command: LegacyPut): LegacyResult {
  const { uses: idempotencyTable, clock, journal } = state;
  const { idempotencyKey: key } = command;
  if (key !== undefined && isDuplicateOrFull(idempotencyTable, key, clock.nowMs))
    return { kind: 'idempotencyFull' };
  const batchLocation = appendToLegacyJournal(journal, command, entry, false);
  if (key !== undefined)
    addLegacyRecord(idempotencyTable, {
      hash: murmur3(key),
      placement: batchLocation,
      atMs: clock.nowMs,
    });
  return { kind: 'appended', placement: batchLocation, isReplay: false };
}
