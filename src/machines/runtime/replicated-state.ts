import { MalformedBytes } from '../../common/codec/byte-reader.ts';
import { decode, encode } from '../../common/codec/codec.ts';
import { firstCommandLevel, mebibyte } from '../../common/types.ts';
import { Draft, type Moment, type States } from '../contract/draft.ts';
import { type Command, type CommandItem, decodeCommand, type Idempotency } from './command.ts';
import {
  createIdempotencyKeys,
  earlierUse,
  type IdempotencyKeys,
  type IdempotencyLimits,
  isFull,
  makeRoom,
  rememberUse,
  windowMs,
} from './idempotency-keys.ts';
import { isOldCommand } from './legacy/old-command.ts';
import { applyOld, createOldState, type OldState } from './legacy/old-state.ts';
import { upgraded } from './legacy/upgrade.ts';
import { advanced, type LogClock, stoppedClock } from './log-clock.ts';
import { quotaShareBytes } from './memory-usage.ts';
import { createQuotaCheck } from './quota-check.ts';
import { machines } from './registry.ts';
import { type Result, transactionResultShape } from './result.ts';
import {
  createSessions,
  earlierAnswer,
  evictResults,
  forgetAnswers,
  type KeptAnswer,
  openSession,
  rememberAnswer,
  type Session,
  type SessionLimits,
  type Sessions,
  useSession,
} from './sessions.ts';
import { knownLevel, type Transaction, transact } from './transaction.ts';

/** Thrown for a log entry that this version cannot apply. The server must not continue past it. */
export class UnreadableEntry extends Error {
  override readonly name = 'UnreadableEntry';
}

export type StateLimits = {
  readonly sessions: SessionLimits;
  readonly idempotency: IdempotencyLimits;
  /** Maximum timers fired per log entry. The rest fire with later entries. */
  readonly duePerEntryMax: number;
  /** The highest feature level that this version supports. */
  readonly knownLevel: number;
};

/** These limits must be equal on all servers, or their states would diverge. */
export const stateLimits: StateLimits = {
  sessions: { sessionsMax: 10_000, answersMax: 10_000, valuesMaxBytes: 64 * mebibyte },
  idempotency: {
    promisedMs: 10 * 60 * 1000,
    lifetimeMs: 24 * 60 * 60 * 1000,
    maxBytes: 64 * mebibyte,
  },
  duePerEntryMax: 1000,
  knownLevel,
};

/** The fields of a log entry that the state machines use. */
export type AppliedEntry = {
  readonly index: number;
  readonly term: number;
  readonly wallMs: number;
  readonly kind: 'noop' | 'command';
  readonly payload: Uint8Array;
};

/** The complete replicated state, a deterministic function of the applied log entries. */
export type ReplicatedState = {
  appliedIndex: number;
  /** The feature level enabled in the cluster. 0 while the state is in the legacy format. */
  level: number;
  /** The version 0.1 state, until all members have upgraded. The other state is empty meanwhile. */
  old: OldState | undefined;
  clock: LogClock;
  /** The last value of the counter shared by lease IDs, fencing tokens and job numbers. */
  token: number;
  /** The memory quota; undefined until a leader sets it. */
  quotaBytes: number | undefined;
  states: States;
  readonly limits: StateLimits;
  readonly sessions: Sessions;
  readonly idempotency: IdempotencyKeys;
};

export const createReplicatedState = (limits: StateLimits = stateLimits): ReplicatedState => ({
  appliedIndex: 0,
  level: firstCommandLevel,
  old: undefined,
  clock: stoppedClock,
  token: 0,
  quotaBytes: undefined,
  states: Object.fromEntries(machines.map(({ slot }) => [slot.name, slot.create()])),
  limits,
  sessions: createSessions(limits.sessions),
  idempotency: createIdempotencyKeys(limits.idempotency),
});

/** Overwrites the state in place, so that existing references see the new contents. */
export const replaceState = (state: ReplicatedState, by: ReplicatedState): void => {
  Object.assign(state, by);
};

/** Whether no command has been applied yet. */
export const isUntouched = ({ clock, token, old }: ReplicatedState): boolean =>
  clock === stoppedClock && token === 0 && old === undefined;

/** The result of one transaction, with the session and sequence number of the waiting client. */
export type AppliedItem = {
  readonly session: number;
  readonly sequence: number;
  readonly result: Result;
  /** False if the transaction was a duplicate, was rejected or aborted. */
  readonly hadEffect: boolean;
};

/**
 * Applies the next log entry. Entries must be passed in order, exactly once. Throws
 * `UnreadableEntry` for an unsupported entry, because skipping it would make replicas diverge.
 */
export function applyEntry(state: ReplicatedState, entry: AppliedEntry): readonly AppliedItem[] {
  if (entry.kind === 'noop') {
    state.appliedIndex = entry.index;
    return [];
  }
  if (isOldCommand(entry.payload)) return applyToOld(state, entry);
  const command = commandOf(entry, state.limits);
  state.appliedIndex = entry.index;
  if (state.old !== undefined) return beforeUpgrade(state, state.old, entry, command);
  passTime(state, entry);
  switch (command.type) {
    case 'openSession':
      openSession(state.sessions, entry.index);
      return [];
    case 'tick':
      tick(state, entry, command);
      return [];
    case 'raiseLevel':
      state.level = Math.max(state.level, command.level);
      return [];
    case 'setQuota':
      state.quotaBytes = command.quotaBytes;
      return [];
    case 'transact':
      return transactAll(state, entry, command);
  }
}

function commandOf({ index, payload }: AppliedEntry, limits: StateLimits): Command {
  try {
    const command = decodeCommand(payload);
    if (command.type !== 'raiseLevel' || command.level <= limits.knownLevel) return command;
    throw new MalformedBytes(`it enables feature level ${command.level}`);
  } catch (error) {
    if (!(error instanceof MalformedBytes)) throw error;
    throw new UnreadableEntry(
      `cannot apply log entry ${index}: this version supports features up to level ` +
        `${limits.knownLevel} (${error.message}); start a newer version here`,
    );
  }
}

/** Applies an entry written by version 0.1. The first such entry creates the legacy state. */
function applyToOld(state: ReplicatedState, entry: AppliedEntry): readonly AppliedItem[] {
  if (state.old === undefined && !isUntouched(state)) {
    throw new UnreadableEntry(
      `log entry ${entry.index} was written by a version before 0.2 but follows entries of ` +
        'a newer version: a member is still running the old version',
    );
  }
  state.old ??= createOldState();
  state.level = 0;
  state.appliedIndex = entry.index;
  const applied = applyOld(state.old, entry);
  return applied === undefined ? [] : [{ ...applied, result: { type: 'sessionExpired' } }];
}

/**
 * Handles a current-format command while the state is still legacy. Version 0.1 members skip such
 * commands, so they must have no effect here either, except `raiseLevel`, which upgrades the state.
 */
function beforeUpgrade(
  state: ReplicatedState,
  old: OldState,
  entry: AppliedEntry,
  command: Command,
): readonly AppliedItem[] {
  if (command.type === 'raiseLevel') {
    old.clock = advanced(old.clock, entry);
    become(state, old, command.level);
  }
  if (command.type !== 'transact') return [];
  const { session, items } = command;
  const result = { type: 'sessionExpired' } as const;
  return items.map(({ sequence }) => ({ session, sequence, result, hadEffect: false }));
}

/** Converts a legacy state to the current format at the last applied index. */
export function upgrade(state: ReplicatedState): void {
  if (state.old !== undefined) become(state, state.old, firstCommandLevel);
}

function become(state: ReplicatedState, old: OldState, level: number): void {
  const { clock, token, states, idempotency } = upgraded(old, state.appliedIndex);
  const fresh = createReplicatedState(state.limits);
  replaceState(state, {
    ...fresh,
    ...{ appliedIndex: state.appliedIndex, level, clock, token },
    // Machines that version 0.1 did not have start empty.
    states: { ...fresh.states, ...states },
    idempotency: { ...createIdempotencyKeys(state.limits.idempotency), ...idempotency },
  });
}

const momentOf = ({ clock }: ReplicatedState, entry: AppliedEntry, item: number): Moment => ({
  term: entry.term,
  index: entry.index,
  item,
  nowMs: clock.nowMs,
  wallMs: clock.wallMs,
});

const draftOf = (state: ReplicatedState, at: Moment, transaction?: Transaction): Draft =>
  new Draft(at, state, endLease, transaction && createQuotaCheck(state, transaction));

function endLease(draft: Draft, lease: number): void {
  for (const { leaseEnded } of machines) leaseEnded(draft, lease);
}

function keep(state: ReplicatedState, draft: Draft): void {
  const { states, token } = draft.commit();
  state.states = states;
  state.token = token;
}

/** Advances log time and fires due timers, before the entry's command runs. */
function passTime(state: ReplicatedState, entry: AppliedEntry): void {
  state.clock = advanced(state.clock, entry);
  let left = state.limits.duePerEntryMax;
  for (const { slot, due } of machines) {
    const nextMs = due.nextMs(state.states[slot.name] ?? {}, state.clock);
    if (nextMs === undefined || nextMs > state.clock.nowMs || left <= 0) continue;
    const draft = draftOf(state, momentOf(state, entry, 0));
    left -= due.end(draft, left);
    keep(state, draft);
  }
}

/** Returns the log time of the earliest timer in any machine. */
export function nextDueMs({ states, clock }: ReplicatedState): number | undefined {
  let earliestMs: number | undefined;
  for (const { slot, due } of machines) {
    const dueMs = due.nextMs(states[slot.name] ?? {}, clock);
    if (dueMs !== undefined && dueMs < (earliestMs ?? Infinity)) earliestMs = dueMs;
  }
  return earliestMs;
}

function tick(
  state: ReplicatedState,
  entry: AppliedEntry,
  { idempotencyMaxBytes, operations }: Extract<Command, { type: 'tick' }>,
): void {
  state.idempotency.maxBytes = idempotencyMaxBytes ?? state.idempotency.maxBytes;
  if (operations.length === 0) return;
  const transaction = { compare: [], success: operations, failure: [] };
  const draft = draftOf(state, momentOf(state, entry, 0), transaction);
  const { type } = transact(draft, transaction);
  if (type === 'done') keep(state, draft);
}

function transactAll(
  state: ReplicatedState,
  entry: AppliedEntry,
  { session: id, ackedBelow, items }: Extract<Command, { type: 'transact' }>,
): readonly AppliedItem[] {
  const session = useSession(state.sessions, id);
  const applied = items.map((item, place) => {
    const { result, hadEffect } = transactOnce(state, entry, { session, item, place });
    return { session: id, sequence: item.sequence, result, hadEffect };
  });
  forgetAnswers(state.sessions, session, ackedBelow);
  evictResults(state.sessions, quotaShareBytes(state, 'results'));
  return applied;
}

/**
 * Applies a transaction unless its session sequence number or idempotency key marks a duplicate.
 */
function transactOnce(
  state: ReplicatedState,
  entry: AppliedEntry,
  {
    session,
    item,
    place,
  }: { readonly session: Session | undefined; item: CommandItem; place: number },
): Pick<AppliedItem, 'result' | 'hadEffect'> {
  const earlier = earlierAnswer(session, item.sequence);
  if (earlier !== undefined) return { result: earlier, hadEffect: false };
  const use = repeatedUse(state, item.idempotency);
  const draft = draftOf(state, momentOf(state, entry, place), item.transaction);
  const result = use?.result ?? transactUnderKey(state, draft, item);
  // A result decoded from an idempotency record is a full copy, so count its whole size.
  const valueBytes = use === undefined ? draft.answerBytes : use.answerBytes;
  const kept: KeptAnswer = { result, valueBytes };
  rememberAnswer(state.sessions, session, item.sequence, kept);
  return { result, hadEffect: use === undefined && result.type !== 'aborted' };
}

/** Returns a result if the idempotency key was already used or the table is full. */
function repeatedUse(
  { idempotency: keys, clock: { nowMs } }: ReplicatedState,
  idempotency: Idempotency | undefined,
): { readonly result: Result; readonly answerBytes: number } | undefined {
  if (idempotency === undefined) return undefined;
  const use = earlierUse(keys, idempotency.key, idempotency.fingerprint, nowMs);
  if (use === undefined) {
    makeRoom(keys, nowMs);
    return isFull(keys, nowMs)
      ? { result: { type: 'idempotencyFull' }, answerBytes: 0 }
      : undefined;
  }
  if (!use.isSame) return { result: { type: 'keyReused' }, answerBytes: 0 };
  const { term, index, answer } = use;
  const replay = { term, index, isReplay: true, windowMs: windowMs(keys, nowMs) };
  const result = decode(transactionResultShape, answer);
  return { result: { type: 'remembered', result, ...replay }, answerBytes: answer.length };
}

/**
 * Runs a transaction and records its idempotency key. Aborts are not recorded, so a retry can
 * succeed.
 */
function transactUnderKey(
  state: ReplicatedState,
  draft: Draft,
  {
    transaction,
    idempotency,
  }: { readonly transaction: Transaction; idempotency: Idempotency | undefined },
): Result {
  const result = transact(draft, transaction);
  if (result.type === 'aborted') return result;
  keep(state, draft);
  if (idempotency === undefined) return result;
  const { term, index, nowMs } = draft.at;
  const answer = encode(transactionResultShape, result);
  rememberUse(state.idempotency, idempotency, { term, index, atMs: nowMs, answer });
  const window = windowMs(state.idempotency, nowMs);
  return { type: 'remembered', result, term, index, isReplay: false, windowMs: window };
}
