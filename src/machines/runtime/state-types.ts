import type { MachineDefinition } from '../contract/definition.ts';
import type { CallObserver, QuotaUsage, States } from '../contract/draft.ts';
import type { LogClock } from './apply/log-clock.ts';
import type { LegacyState } from './legacy/old-state.ts';
import type { Result } from './result.ts';
import type { CallLimits, CallRecords } from './retries/call-records.ts';
import type { IdempotencyKeys, IdempotencyLimits } from './retries/idempotency-keys.ts';
import type { SessionLimits, Sessions } from './retries/sessions.ts';
import type { Transaction } from './transaction.ts';

export type StateLimits = {
  readonly sessions: SessionLimits;
  readonly idempotency: IdempotencyLimits;
  readonly calls: CallLimits;
  /** Maximum timers fired per log entry. The rest fire with later entries. */
  readonly duePerEntryMax: number;
  /** The highest feature level that this version supports. */
  readonly supportedLevel: number;
  /**
   * Replaces the quota and its usage at a log index. The simulator sets it, because its states are
   * too small to fill a real quota.
   */
  readonly scriptUsage?: ((index: number, transaction?: Transaction) => QuotaUsage) | undefined;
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
  /**
   * Local. True while the entry after `appliedIndex` is half applied. The job table, the sessions and
   * the retry records then hold some of its changes, and must not be revealed or copied.
   */
  isMidEntry: boolean;
  /** The feature level enabled in the cluster. 0 while the state is in the legacy format. */
  level: number;
  /**
   * The state in the format of version 0.1, until all members have upgraded. While it is set, the
   * current-format state machines are empty.
   */
  legacy: LegacyState | undefined;
  clock: LogClock;
  /** The last value of the counter shared by lease IDs, fencing tokens and job numbers. */
  token: number;
  /** Added to a log index to make a session ID, because two restores can use the same indexes. */
  sessionBase: number;
  /** The memory quota; undefined until a leader sets it. */
  quotaBytes: number | undefined;
  states: States;
  readonly limits: StateLimits;
  readonly sessions: Sessions;
  readonly idempotency: IdempotencyKeys;
  readonly calls: CallRecords;
  /** The code of the custom state machines. It is local, so `replaceState` keeps it. */
  definitions?: readonly MachineDefinition[];
  /** Local too. It is set while this server serves the etcd API. */
  observer?: CallObserver | undefined;
  /** Local too. `PendingEntry` sets it while it applies its entry. */
  preparedDeletions?: Map<number, object> | undefined;
};

/** The result of one transaction, with the session and sequence number of the waiting client. */
export type AppliedItem = {
  readonly session: number;
  readonly sequence: number;
  readonly result: Result;
  /** False if the transaction was a duplicate, was rejected or aborted. */
  readonly hadEffect: boolean;
};
