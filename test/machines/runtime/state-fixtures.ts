import { createReplicatedState } from '../../../src/machines/runtime/replicated-state.ts';
import type { Result } from '../../../src/machines/runtime/result.ts';
import { LogHarness } from './log-harness.ts';

/** Encoded size of the result of appending one journal entry with a one-letter batch ID. */
export const resultBytes = 10;
export const minute = 60 * 1000;
export const hour = 60 * minute;

export const createLog = (state = createReplicatedState()): LogHarness => {
  const log = new LogHarness(state);
  log.open();
  return log;
};

/** Returns the first operation result of a successful or replayed transaction. */
export function firstResult(result: Result | undefined): object | undefined {
  if (result?.type === 'remembered') return firstResult(result.result);
  return result?.type === 'done' ? result.answers[0] : undefined;
}

export const idempotencyKey = (key: string, fingerprint = 'f1') => ({ key, fingerprint });
