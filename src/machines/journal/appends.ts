import { encode, type ValuesOf } from '../../common/codec/codec.ts';
import { bytes, count, identifier, optional } from '../../common/codec/codecs.ts';
import { storedBatchText } from '../../common/codec/stored-json.ts';
import { traceCodec } from '../../common/codec/trace-codec.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import type { Steps } from '../../common/steps.ts';
import { quoteToken } from '../../common/tokenize.ts';
import type { Draft } from '../contract/draft.ts';
import { operation, stepwiseOperation, unitCost } from '../contract/machine.ts';
import { noResultBytes } from '../contract/memory-estimate.ts';
import { needs } from '../contract/permission.ts';
import { refused, unlimitedQuota } from '../contract/when-full.ts';
import type { JournalBatch } from './batch-table.ts';
import { extendChecksum, extendChecksumByWords } from './checksum.ts';
import { addClockStep } from './clock-steps.ts';
import { findDivergence } from './histories.ts';
import { historyCodec, type JournalState, journalSlot } from './state.ts';
import { streamNameCodec } from './streams.ts';

export const batchIdMaxBytes = 256;
const checksumStepBytes = 256 * 1024;

export const batchId = identifier({ max: batchIdMaxBytes });
const batchInput = { batchId, count: count({ min: 1 }), data: bytes() };
export const conditionInput = { after: optional(count()), history: optional(historyCodec) };
const output = { batchId, first: count(), last: count() };

type Batch = ValuesOf<typeof batchInput> & { readonly trace?: string };
type Condition = ValuesOf<typeof conditionInput>;

const commonRules = {
  output,
  proposedBy: 'client',
  isAudited: false,
  resultBytes: noResultBytes,
  cost: unitCost,
} as const;

/** Appends a JSON array of objects to the journal, exactly as submitted. */
export const append = stepwiseOperation({
  ...commonRules,
  code: 1,
  since: featureLevels.initial,
  input: batchInput,
  permission: needs.writeJournal,
  whenFull: {
    ...refused,
    // The journal is on disk. Memory holds only a table of bounded size.
    quotaFactor: () => unlimitedQuota,
  },
  apply: (draft, batch) => appendBatch(draft, batch, undefined),
  text: formatAppend,
});

/** Like `append`, with a stream. With `after`, it aborts unless that is the stream's last entry. */
export const appendToStream = stepwiseOperation({
  ...commonRules,
  code: 3,
  since: featureLevels.journalStreams,
  input: { ...batchInput, stream: streamNameCodec, ...conditionInput },
  permission: ({ stream }) => needs.stream('write', stream),
  whenFull: { ...refused, quotaFactor: getQuotaFactor },
  apply: (draft, input) => appendIfCurrent(draft, input, input.stream),
  text: formatAppend,
});

/** Like `append` or `appendToStream`, and stores the trace context of the call with the batch. */
export const appendTraced = stepwiseOperation({
  ...commonRules,
  code: 31,
  since: featureLevels.entryTraces,
  // The trace follows the data, so that a read fetches both as one part of the log entry.
  input: { ...batchInput, trace: traceCodec, stream: optional(streamNameCodec), ...conditionInput },
  permission: ({ stream }) =>
    stream === undefined ? needs.writeJournal() : needs.stream('write', stream),
  whenFull: { ...refused, quotaFactor: getQuotaFactor },
  apply: (draft, input) =>
    input.stream === undefined
      ? appendBatch(draft, input, undefined)
      : appendIfCurrent(draft, input, input.stream),
  text: formatAppend,
});

/**
 * Ends a transaction of merged appends. With `follows`, it aborts unless that batch is stored, so a
 * request that overtakes an earlier one of its client cannot reorder a stream.
 */
export const endGroup = operation({
  ...commonRules,
  code: 20,
  since: featureLevels.appendGroups,
  input: { follows: optional(batchId) },
  output: {},
  permission: () => needs.stream('write', undefined),
  whenFull: { ...refused, quotaFactor: () => unlimitedQuota },
  apply: (draft, { follows }) => {
    draft.require(isInOrder(draft.get(journalSlot), follows), `batchMissing ${follows}`);
    return {};
  },
  text: () => 'NO-OP',
});

/**
 * Makes `batchId` another name of a stored batch, whose group a client has repeated with its
 * idempotency key. The groups that follow the repetition can then be stored. If it has overtaken its
 * own predecessor, it gets no name, so that they cannot pass that one either.
 */
export function nameRepeatedBatch(
  state: JournalState,
  { batchId, follows }: { readonly batchId: string; readonly follows: string | undefined },
  batch: JournalBatch,
): void {
  if (isInOrder(state, follows) && state.byBatchId.get(batchId) === undefined)
    state.byBatchId.set(batchId, batch);
}

const isInOrder = ({ byBatchId }: JournalState, follows: string | undefined): boolean =>
  follows === undefined || byBatchId.get(follows) !== undefined;

export type AppendName = 'journal.append' | 'journal.appendToStream' | 'journal.appendTraced';

export const isAppend = <Operation extends { readonly op: string }>(
  operation: Operation,
): operation is Extract<Operation, { op: AppendName }> =>
  operation.op === 'journal.append' ||
  operation.op === 'journal.appendToStream' ||
  operation.op === 'journal.appendTraced';

/** Only a new stream takes memory. */
function getQuotaFactor(
  { stream }: { readonly stream: string | undefined },
  draft: Pick<Draft, 'before'>,
): number {
  return stream === undefined || draft.before(journalSlot).streams.has(stream) ? unlimitedQuota : 1;
}

function formatAppend({
  data,
  stream,
  after,
}: Batch & Partial<Condition> & { readonly stream?: string | undefined }): string {
  const entries = quoteToken(storedBatchText(data));
  if (stream === undefined) return `PUT_ALL ${entries}`;
  return `PUT_STREAM ${quoteToken(stream)} ${entries}${after === undefined ? '' : ` AFTER ${after}`}`;
}

/** Aborts unless `after` is the stream's last entry. An empty stream has a `last` of 0. */
export function requireStreamEnd(
  draft: Draft,
  stream: string,
  { after, history }: Condition,
): { readonly first: number; readonly last: number } {
  const before = draft.get(journalSlot);
  const { first = before.lastSeq + 1, last = 0 } = before.streams.get(stream) ?? {};
  if (after !== undefined) {
    draft.require(!findDivergence(before, history, after), `streamRestored ${last}`);
    draft.require(after === last, `streamConflict ${last}`);
  }
  return { first, last };
}

function* appendIfCurrent(
  draft: Draft,
  input: Batch & Condition,
  stream: string,
): Steps<ValuesOf<typeof output>> {
  const { first } = requireStreamEnd(draft, stream, input);
  const batch = yield* appendBatch(draft, input, stream);
  const state = getOwnState(draft);
  state.streams = state.streams.with({ name: stream, first, last: batch.last });
  return batch;
}

function* appendBatch(
  draft: Draft,
  { batchId, count, data, trace }: Batch,
  stream: string | undefined,
): Steps<ValuesOf<typeof output>> {
  const state = getOwnState(draft);
  const [first, last] = [state.lastSeq + 1, state.lastSeq + count];
  const previousChecksum = state.checksum;
  let checksum = previousChecksum;
  const coveredBytes = draft.level < featureLevels.journalTrim ? 0 : data.length;
  const extend = draft.level < featureLevels.wordChecksum ? extendChecksum : extendChecksumByWords;
  for (let start = 0; start < coveredBytes; start += checksumStepBytes) {
    if (start > 0) yield;
    checksum = extend(checksum, data, start, start + checksumStepBytes);
  }
  const encodedTrace = trace === undefined ? undefined : encode(traceCodec, trace);
  const traceBytes = encodedTrace?.length ?? 0;
  if (encodedTrace !== undefined) checksum = extendChecksum(checksum, encodedTrace);
  state.validFrom = draft.level < featureLevels.validBatches ? 0 : state.validFrom || first;
  state.lastSeq = last;
  state.checksum = checksum;
  const [fromMs, toMs] = [state.lastAppendMs, draft.at.wallMs];
  if (toMs < fromMs)
    state.clockSteps = addClockStep(state.clockSteps, { first, last: first, fromMs, toMs });
  if (draft.level >= featureLevels.entryClockSteps) state.lastAppendMs = toMs;
  draft.onCommit(() => {
    const { term, index, item, wallMs, payload } = draft.at;
    const source = draft.level < featureLevels.wordChecksum ? undefined : payload;
    const label = {
      term,
      wallMs,
      stream,
      count,
      data,
      traceBytes,
      source,
      previousChecksum,
      checksum,
    };
    state.places.add({ first, index, item, isOfFailure: !draft.succeeded }, label);
    state.byBatchId.set(batchId, { first, last, term, index });
  });
  return { batchId, first, last };
}

/** Returns the transaction's own copy of the state, so that a group of appends copies it only once. */
function getOwnState(draft: Draft): {
  -readonly [Field in keyof JournalState]: JournalState[Field];
} {
  const state = draft.get(journalSlot);
  if (state === draft.before(journalSlot)) draft.set(journalSlot, { ...state });
  return draft.get(journalSlot);
}
