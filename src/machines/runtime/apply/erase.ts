import { ByteReader } from '../../../common/codec/byte-reader.ts';
import { toBuffer } from '../../../common/codec/byte-string.ts';
import { emptyStream } from '../../bullmq/event-stream.ts';
import { bullmqSlot } from '../../bullmq/state.ts';
import type { States } from '../../contract/draft.ts';
import { getState } from '../../contract/draft.ts';
import { journalSlot } from '../../journal/state.ts';
import { eraseJournalCopies } from '../../journal/trims.ts';
import { compactToRevision, keysSlot, newestRevision } from '../../kv/state.ts';
import { transactionResultCodec } from '../result.ts';
import { type CallRecords, dropCallResults } from '../retries/call-records.ts';
import type { IdempotencyKeys } from '../retries/idempotency-keys.ts';
import { dropResult, type Sessions } from '../retries/sessions.ts';

type ErasableState = {
  states: States;
  readonly level: number;
  readonly sessions: Sessions;
  readonly idempotency: IdempotencyKeys;
  readonly calls: CallRecords;
};

/**
 * Removes the copies of deleted data from the state: the key history, BullMQ's events, and the
 * results that are cached for retries. The records of the writes stay, so a retry never takes effect
 * again. It learns only that its outcome is unknown.
 */
export function eraseCopies(state: ErasableState): void {
  const { sessions, idempotency, calls, states } = state;
  const keys = getState(states, keysSlot);
  const bullmq = getState(states, bullmqSlot);
  state.states = {
    ...states,
    [keysSlot.name]: compactToRevision(keys, newestRevision(keys)),
    [journalSlot.name]: eraseJournalCopies(getState(states, journalSlot), state.level),
    [bullmqSlot.name]: { ...bullmq, stream: emptyStream(bullmq.stream.events.end) },
  };
  // A session's results are objects that a snapshot may normalise, so their content cannot decide.
  for (const session of sessions.byId.values()) {
    for (const sequence of session.cachedResults.keys()) dropResult(sessions, session, sequence);
  }
  idempotency.table.eraseResults(mayHoldData);
  dropCallResults(calls, result => mayHoldData(toBuffer(result)));
}

/** Whether an encoded result holds more than numbers and flags, such as a key or a value. */
function mayHoldData(encodedResult: Uint8Array): boolean {
  const result = transactionResultCodec.read(new ByteReader(encodedResult));
  return (
    result.type === 'aborted' || result.answers.some(({ op: _, ...fields }) => holdsText(fields))
  );
}

function holdsText(value: unknown): boolean {
  if (typeof value === 'string' || value instanceof Uint8Array) return true;
  return typeof value === 'object' && value !== null && Object.values(value).some(holdsText);
}
