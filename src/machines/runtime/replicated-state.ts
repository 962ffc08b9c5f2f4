import { MalformedBytes } from '../../common/codec/byte-reader.ts';
import { featureLevels, supportedFeatureLevel } from '../../common/feature-levels.ts';
import { isSteps, runToEnd, type Steps } from '../../common/steps.ts';
import { mebibyte } from '../../common/types.ts';
import { followClockStep } from '../schedules/clock-step.ts';
import { leaderHooks } from './access/access-hooks.ts';
import { applyTransactions } from './apply/apply-transactions.ts';
import { measureClockStep } from './apply/clock-step.ts';
import { commitDraft, createDraft, toApplyPoint } from './apply/entry-draft.ts';
import { eraseCopies } from './apply/erase.ts';
import { advanceClock, initialClock } from './apply/log-clock.ts';
import { raiseLevel } from './apply/raise-level.ts';
import { jumpIfRestored } from './apply/restore-jump.ts';
import { type Command, decodeCommandInSteps } from './command.ts';
import { isLegacyCommand } from './legacy/old-command.ts';
import { applyLegacyEntry, createLegacyState, type LegacyState } from './legacy/old-state.ts';
import { upgradeLegacyState } from './legacy/upgrade.ts';
import { machines, type Operation } from './registry.ts';
import { findMissingCodeFor } from './required-code.ts';
import { createCallRecords, expireCallRecords } from './retries/call-records.ts';
import { createIdempotencyKeys } from './retries/idempotency-keys.ts';
import { toSessionId } from './retries/session-ids.ts';
import { makeRoomForSession } from './retries/session-shares.ts';
import { createSessions, openSession } from './retries/sessions.ts';
import type { AppliedEntry, AppliedItem, ReplicatedState, StateLimits } from './state-types.ts';
import { transact } from './transaction.ts';

export type { AppliedEntry, AppliedItem, ReplicatedState, StateLimits };

/** Thrown for a log entry that this version cannot apply. The server must not continue past it. */
export class UnreadableEntry extends Error {
  override readonly name = 'UnreadableEntry';
}

/** Thrown for a log entry that needs a custom state machine which is not loaded. */
export class MissingMachineCode extends UnreadableEntry {}

/** These limits must be equal on all servers, or their states would diverge. */
export const stateLimits: StateLimits = {
  sessions: { sessionsMax: 10_000, answersMax: 10_000, valuesMaxBytes: 64 * mebibyte },
  idempotency: {
    retentionMinMs: 10 * 60 * 1000,
    lifetimeMs: 24 * 60 * 60 * 1000,
    maxBytes: 64 * mebibyte,
  },
  calls: { maxBytes: 16 * mebibyte, idleMaxMs: 10 * 60 * 1000 },
  duePerEntryMax: 1000,
  supportedLevel: supportedFeatureLevel,
};

export const createReplicatedState = (limits: StateLimits = stateLimits): ReplicatedState => ({
  appliedIndex: 0,
  isMidEntry: false,
  level: featureLevels.initial,
  legacy: undefined,
  clock: initialClock,
  token: 0,
  sessionBase: 0,
  quotaBytes: undefined,
  states: Object.fromEntries(machines.map(({ slot }) => [slot.name, slot.create()])),
  limits,
  sessions: createSessions(limits.sessions),
  idempotency: createIdempotencyKeys(limits.idempotency),
  calls: createCallRecords(limits.calls),
});

/** Overwrites the state in place, so that existing references see the new contents. */
export const replaceState = (state: ReplicatedState, replacement: ReplicatedState): void => {
  Object.assign(state, replacement);
};

/** Whether no command has been applied yet. */
export const isInitialState = ({ clock, token, legacy }: ReplicatedState): boolean =>
  clock === initialClock && token === 0 && legacy === undefined;

/**
 * Applies the next log entry. Entries must be passed in order, exactly once. Throws
 * `UnreadableEntry` for an unsupported entry, because skipping it would make replicas diverge.
 */
export const applyEntry = (state: ReplicatedState, entry: AppliedEntry): readonly AppliedItem[] =>
  runToEnd(applyInSteps(state, entry, runToEnd(readCommand(entry, state.limits))));

/** Like `applyEntry`. Between two steps, the state is inconsistent; `PendingEntry` hides that. */
export function* applyInSteps(
  state: ReplicatedState,
  entry: AppliedEntry,
  command: Command | undefined,
): Steps<readonly AppliedItem[]> {
  if (entry.kind === 'noop') {
    state.appliedIndex = entry.index;
    return [];
  }
  if (command === undefined) return applyToLegacyState(state, entry);
  const missing = findMissingCodeFor(state, command);
  if (missing !== undefined) {
    throw new MissingMachineCode(`cannot apply log entry ${entry.index}: ${missing}`);
  }
  state.appliedIndex = entry.index;
  if (state.legacy !== undefined) return applyBeforeUpgrade(state, state.legacy, entry, command);
  jumpIfRestored(state, entry, command);
  yield* advanceTime(state, entry, measureClockStep(state, entry, command));
  switch (command.type) {
    case 'openSession':
      if (state.level >= featureLevels.sharedRetryRecords) makeRoomForSession(state.sessions);
      openSession(state.sessions, toSessionId(state, entry.index)).owner = command.owner;
      return [];
    case 'tick':
      yield* applyTick(state, entry, command);
      return [];
    case 'raiseLevel':
      raiseLevel(state, command);
      return [];
    case 'setQuota':
      state.quotaBytes = command.quotaBytes;
      return [];
    case 'setClock':
      return [];
    case 'erase':
      eraseCopies(state);
      return [];
    case 'transact': {
      const items = yield* applyTransactions(state, entry, command);
      const { claims: takers } = command;
      if (takers !== undefined)
        yield* applyLeaderOperations(state, entry, [{ op: 'jobs.claim', takers }]);
      return items;
    }
  }
}

/** Returns undefined for a no-op or an entry of version 0.1. Throws `UnreadableEntry`. */
export function* readCommand(
  { index, kind, payload }: AppliedEntry,
  limits: StateLimits,
): Steps<Command | undefined> {
  if (kind === 'noop' || isLegacyCommand(payload)) return undefined;
  try {
    const command = yield* decodeCommandInSteps(payload);
    if (command.type !== 'raiseLevel' || command.level <= limits.supportedLevel) return command;
    throw new MalformedBytes(`it enables feature level ${command.level}`);
  } catch (error) {
    if (!(error instanceof MalformedBytes)) throw error;
    throw new UnreadableEntry(
      `cannot apply log entry ${index}: this version supports features up to level ` +
        `${limits.supportedLevel} (${error.message}); start a newer version here`,
    );
  }
}

/** Applies an entry written by version 0.1. The first such entry creates the legacy state. */
function applyToLegacyState(state: ReplicatedState, entry: AppliedEntry): readonly AppliedItem[] {
  if (state.legacy === undefined && !isInitialState(state)) {
    throw new UnreadableEntry(
      `log entry ${entry.index} was written by a version before 0.2 but follows entries of ` +
        'a newer version: a member is still running the old version',
    );
  }
  state.legacy ??= createLegacyState();
  state.level = 0;
  state.appliedIndex = entry.index;
  const legacyOutcome = applyLegacyEntry(state.legacy, entry);
  return legacyOutcome === undefined
    ? []
    : [{ ...legacyOutcome, result: { type: 'sessionExpired' } }];
}

/**
 * Handles a current-format command while the state is still legacy. Version 0.1 members skip such
 * commands, so they must have no effect here either, except `raiseLevel`, which upgrades the state.
 */
function applyBeforeUpgrade(
  state: ReplicatedState,
  legacy: LegacyState,
  entry: AppliedEntry,
  command: Command,
): readonly AppliedItem[] {
  if (command.type === 'raiseLevel') {
    legacy.clock = advanceClock(legacy.clock, entry);
    installUpgradedState(state, legacy, command.level);
  }
  if (command.type !== 'transact') return [];
  const { session, items } = command;
  const result = { type: 'sessionExpired' } as const;
  return items.map(({ sequence }) => ({ session, sequence, result, hadEffect: false }));
}

/** Converts a legacy state to the current format at the last applied index. */
export function upgradeIfLegacy(state: ReplicatedState): void {
  if (state.legacy !== undefined) installUpgradedState(state, state.legacy, featureLevels.initial);
}

function installUpgradedState(state: ReplicatedState, legacy: LegacyState, level: number): void {
  const { clock, token, states, idempotency } = upgradeLegacyState(legacy, state.appliedIndex);
  const emptyState = createReplicatedState(state.limits);
  replaceState(state, {
    ...emptyState,
    appliedIndex: state.appliedIndex,
    level,
    clock,
    token,
    // Machines that version 0.1 did not have start empty.
    states: { ...emptyState.states, ...states },
    idempotency: { ...createIdempotencyKeys(state.limits.idempotency), ...idempotency },
  });
}

/** Advances log time and fires due timers, before the entry's command runs. */
function* advanceTime(state: ReplicatedState, entry: AppliedEntry, stepMs: number): Steps<void> {
  const sinceMs = state.clock.nowMs;
  state.clock = advanceClock(state.clock, entry, stepMs);
  expireCallRecords(state.calls, sinceMs, state.clock.nowMs);
  if (stepMs !== 0) {
    const draft = createDraft(state, toApplyPoint(state, entry, 0));
    followClockStep(draft, stepMs);
    commitDraft(state, draft);
  }
  let timerBudget = state.limits.duePerEntryMax;
  for (const { slot, timerRule } of machines) {
    const nextMs = timerRule.nextMs(state.states[slot.name] ?? {}, state.clock);
    if (nextMs === undefined || nextMs > state.clock.nowMs || timerBudget <= 0) continue;
    const draft = createDraft(state, toApplyPoint(state, entry, 0));
    const fired = timerRule.fire(draft, timerBudget);
    timerBudget -= isSteps(fired) ? yield* fired : fired;
    commitDraft(state, draft);
  }
}

/** Returns the log time of the earliest timer in any machine. */
export function nextDueMs({ states, clock }: ReplicatedState): number | undefined {
  let earliestMs: number | undefined;
  for (const { slot, timerRule } of machines) {
    const dueAtMs = timerRule.nextMs(states[slot.name] ?? {}, clock);
    if (dueAtMs !== undefined && dueAtMs < (earliestMs ?? Infinity)) earliestMs = dueAtMs;
  }
  return earliestMs;
}

function* applyTick(
  state: ReplicatedState,
  entry: AppliedEntry,
  { idempotencyMaxBytes, operations }: Extract<Command, { type: 'tick' }>,
): Steps<void> {
  state.idempotency.maxBytes = idempotencyMaxBytes ?? state.idempotency.maxBytes;
  if (operations.length > 0) yield* applyLeaderOperations(state, entry, operations);
}

/** Applies operations as one transaction that no client has sent. An abort has no effect. */
export function* applyLeaderOperations(
  state: ReplicatedState,
  entry: AppliedEntry,
  operations: readonly Operation[],
): Steps<void> {
  const transaction = { compare: [], success: operations, failure: [] };
  const draft = createDraft(state, toApplyPoint(state, entry, 0), transaction);
  const { type } = yield* transact(draft, transaction, leaderHooks);
  if (type === 'done') commitDraft(state, draft);
}
