import type { States } from '../../contract/draft.ts';
import { getState } from '../../contract/draft.ts';
import { keysSlot } from '../../kv/state.ts';
import { machines } from '../registry.ts';
import type { CallRecords } from '../retries/call-records.ts';
import type { IdempotencyKeys } from '../retries/idempotency-keys.ts';
import { type Sessions, sessionsMemoryBytes } from '../retries/sessions.ts';

/** The parts of the replicated state that the quota covers. */
export type MeteredState = {
  readonly quotaBytes: number | undefined;
  readonly level: number;
  readonly states: States;
  readonly sessions: Sessions;
  readonly idempotency: IdempotencyKeys;
  readonly calls: CallRecords;
};

/**
 * The fraction of the memory quota that key history, cached results, idempotency records and the
 * records of SDK writes may each use. They are capped because clients cannot delete them.
 */
const quotaFractions = {
  history: 1 / 8,
  results: 1 / 8,
  idempotency: 1 / 4,
  calls: 1 / 16,
} as const;

/**
 * Returns the maximum bytes that one kind of state in `quotaFractions` may use. Infinite while the
 * cluster has no memory quota.
 */
export const quotaShareBytes = (
  { quotaBytes = Number.POSITIVE_INFINITY }: Pick<MeteredState, 'quotaBytes'>,
  kind: keyof typeof quotaFractions,
): number => Math.ceil(quotaBytes * quotaFractions[kind]);

/**
 * Returns the bytes of the memory quota reserved for key history: its size limit, not its current
 * size. Otherwise deleting a key would free nothing, because the value only moves into the history.
 */
export function historyReserveBytes(state: MeteredState): number {
  const { limits } = getState(state.states, keysSlot);
  return Math.min(limits.bytesMax, quotaShareBytes(state, 'history'));
}

/** Estimated memory of all state machines. */
export function totalMachineBytes({
  states,
  level,
}: Pick<MeteredState, 'states' | 'level'>): number {
  let bytes = 0;
  for (const { name, memoryBytes } of machines) bytes += memoryBytes(states[name] ?? {}, level);
  return bytes;
}

/** Estimated memory of the history, the sessions and the idempotency records. */
export const bookkeepingBytes = (state: MeteredState): number =>
  historyReserveBytes(state) +
  sessionsMemoryBytes(state.sessions) +
  state.idempotency.table.sizeBytes +
  state.calls.bytes;

/** Returns the total estimated bytes that count against the memory quota. */
export const usedBytes = (state: MeteredState): number =>
  totalMachineBytes(state) + bookkeepingBytes(state);

/** Usage in total and by kind. `quotaBytes` is 0 while there is no quota. */
export const memoryMetrics = (state: MeteredState): Readonly<Record<string, number>> => ({
  quotaBytes: state.quotaBytes ?? 0,
  usedBytes: usedBytes(state),
  historyBytes: historyReserveBytes(state),
  sessionsBytes: sessionsMemoryBytes(state.sessions),
  idempotencyBytes: state.idempotency.table.sizeBytes,
  callsBytes: state.calls.bytes,
  ...Object.fromEntries(
    machines.map(({ name, memoryBytes }) => [
      `${name}Bytes`,
      memoryBytes(state.states[name] ?? {}, state.level),
    ]),
  ),
});
