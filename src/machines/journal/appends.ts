import { encode, type ValuesOf } from '../../common/codec/codec.ts';
import {
  bytes,
  count,
  fields,
  identifier,
  list,
  optional,
  text,
} from '../../common/codec/codecs.ts';
import { storedBatchText } from '../../common/codec/stored-json.ts';
import { traceCodec } from '../../common/codec/trace-codec.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import type { Steps } from '../../common/steps.ts';
import { quoteToken } from '../../common/tokenize.ts';
import { traceMaxBytes } from '../../common/trace.ts';
import type { Draft } from '../contract/draft.ts';
import { operation, stepwiseOperation, unitCost } from '../contract/machine.ts';
import { noResultBytes } from '../contract/memory-estimate.ts';
import { needs, type Permission } from '../contract/permission.ts';
import { refused, unlimitedQuota } from '../contract/when-full.ts';
import type { JournalBatch } from './batch-table.ts';
import { extendChecksum, extendChecksumByWords } from './checksum.ts';
import { addClockStep } from './clock-steps.ts';
import { findDivergence } from './histories.ts';
import { historyCodec, type JournalState, journalSlot } from './state.ts';
import { streamNameCodec } from './streams.ts';

export const batchIdMaxBytes = 256;
/** The most batches in all `appendBatches` of one transaction. */
export const listedBatchesMax = 1000;
/** Storing this many batches of a list takes about as long as writing one key. */
const batchesPerRow = 16;
const checksumStepBytes = 256 * 1024;

export const batchId = identifier({ max: batchIdMaxBytes });
const entriesInput = { count: count({ min: 1 }), data: bytes() };
const batchInput = { batchId, ...entriesInput };
export const conditionInput = { after: optional(count()), history: optional(historyCodec) };
const output = { batchId, first: count(), last: count() };

/** An empty `trace` means none. */
type Batch = ValuesOf<typeof entriesInput> & { readonly trace?: string };
type Target = { readonly batchId: string; readonly stream?: string | undefined };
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
  apply: (draft, input) => store(draft, input, [input]),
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
  apply: (draft, input) => store(draft, input, [input]),
  text: formatAppend,
});

/** Like `append` or `appendToStream`, and stores the trace context of the call with the batch. */
export const appendTraced = stepwiseOperation({
  ...commonRules,
  code: 31,
  since: featureLevels.entryTraces,
  // The trace follows the data, so that a read fetches both as one part of the log entry.
  input: { ...batchInput, trace: traceCodec, stream: optional(streamNameCodec), ...conditionInput },
  permission: getPermission,
  whenFull: { ...refused, quotaFactor: getQuotaFactor },
  apply: (draft, input) => store(draft, input, [input]),
  text: formatAppend,
});

/**
 * Appends several batches, at a fraction of the cost of an operation for each. Readers get them as
 * separate appends. They share one batch ID.
 */
export const appendBatches = stepwiseOperation({
  ...commonRules,
  code: 32,
  since: featureLevels.batchLists,
  input: {
    batchId,
    stream: optional(streamNameCodec),
    // Each batch has its trace, or an empty one, where `appendTraced` has it.
    batches: list(fields({ ...entriesInput, trace: text({ max: traceMaxBytes }) }), {
      max: listedBatchesMax,
    }),
  },
  permission: getPermission,
  whenFull: { ...refused, quotaFactor: getQuotaFactor },
  cost: ({ batches }) => Math.ceil(batches.length / batchesPerRow),
  apply: (draft, input) => {
    draft.require(input.batches.length > 0, 'noBatches');
    return store(draft, input, input.batches);
  },
  text: ({ batches, stream }) =>
    batches.map(({ data }) => formatAppend({ data, stream })).join('\n'),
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

export type AppendName =
  'journal.append' | 'journal.appendToStream' | 'journal.appendTraced' | 'journal.appendBatches';

export const isAppend = <Operation extends { readonly op: string }>(
  operation: Operation,
): operation is Extract<Operation, { op: AppendName }> =>
  operation.op === 'journal.append' ||
  operation.op === 'journal.appendToStream' ||
  operation.op === 'journal.appendTraced' ||
  operation.op === 'journal.appendBatches';

/** Returns the batches that an append stores. */
export function listBatches(
  append: Target & (Batch | { readonly batches: readonly Batch[] }),
): (Pick<Batch, 'count' | 'data'> & Record<'stream' | 'trace', string | undefined>)[] {
  const { stream } = append;
  const batches = 'batches' in append ? append.batches : [append];
  return batches.map(({ count, data, trace }) => ({
    count,
    data,
    stream,
    trace: trace || undefined,
  }));
}

function getPermission({ stream }: Target): Permission {
  return stream === undefined ? needs.writeJournal() : needs.stream('write', stream);
}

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
}: Pick<Batch, 'data'> & Pick<Target, 'stream'> & Partial<Condition>): string {
  const entries = quoteToken(storedBatchText(data));
  if (stream === undefined) return `PUT_ALL ${entries}`;
  return `PUT_STREAM ${quoteToken(stream)} ${entries}${after === undefined ? '' : ` AFTER ${after}`}`;
}

/** Aborts unless `after` is the stream's last entry. An empty stream has a `last` of 0. */
export function requireStreamEnd(
  draft: Draft,
  stream: string,
  { after, history }: Partial<Condition>,
): { readonly first: number; readonly last: number } {
  const before = draft.get(journalSlot);
  const { first = before.lastSeq + 1, last = 0 } = before.streams.get(stream) ?? {};
  if (after !== undefined) {
    draft.require(!findDivergence(before, history, after), `streamRestored ${last}`);
    draft.require(after === last, `streamConflict ${last}`);
  }
  return { first, last };
}

function* store(
  draft: Draft,
  target: Target & Partial<Condition>,
  batches: readonly Batch[],
): Steps<ValuesOf<typeof output>> {
  const { batchId, stream } = target;
  const streamFirst = stream === undefined ? 0 : requireStreamEnd(draft, stream, target).first;
  const state = getOwnState(draft);
  const first = state.lastSeq + 1;
  const extend = draft.level < featureLevels.wordChecksum ? extendChecksum : extendChecksumByWords;
  let unyieldedBytes = 0;
  for (const batch of batches) {
    const { data } = batch;
    let { checksum } = state;
    const coveredBytes = draft.level < featureLevels.journalTrim ? 0 : data.length;
    for (let start = 0; start < coveredBytes; start += checksumStepBytes) {
      if (unyieldedBytes >= checksumStepBytes) {
        unyieldedBytes = 0;
        yield;
      }
      checksum = extend(checksum, data, start, start + checksumStepBytes);
      unyieldedBytes += coveredBytes - start;
    }
    addBatch(draft, state, batch, stream, checksum);
  }
  const last = state.lastSeq;
  state.validFrom = draft.level < featureLevels.validBatches ? 0 : state.validFrom || first;
  const [fromMs, toMs] = [state.lastAppendMs, draft.at.wallMs];
  if (toMs < fromMs)
    state.clockSteps = addClockStep(state.clockSteps, { first, last: first, fromMs, toMs });
  if (draft.level >= featureLevels.entryClockSteps) state.lastAppendMs = toMs;
  if (stream !== undefined)
    state.streams = state.streams.with({ name: stream, first: streamFirst, last });
  const { term, index } = draft.at;
  draft.onCommit(() => state.byBatchId.set(batchId, { first, last, term, index }));
  return { batchId, first, last };
}

/** Numbers a batch, and records its place in the log. `dataChecksum` already covers its data. */
function addBatch(
  draft: Draft,
  state: OwnState,
  { count, data, trace }: Batch,
  stream: string | undefined,
  dataChecksum: number,
): void {
  const [first, previousChecksum] = [state.lastSeq + 1, state.checksum];
  const encodedTrace = trace ? encode(traceCodec, trace) : undefined;
  const traceBytes = encodedTrace?.length ?? 0;
  const checksum = encodedTrace ? extendChecksum(dataChecksum, encodedTrace) : dataChecksum;
  state.lastSeq += count;
  state.checksum = checksum;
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
  });
}

type OwnState = { -readonly [Field in keyof JournalState]: JournalState[Field] };

/** Returns the transaction's own copy of the state, so that a group of appends copies it only once. */
function getOwnState(draft: Draft): OwnState {
  const state = draft.get(journalSlot);
  if (state === draft.before(journalSlot)) draft.set(journalSlot, { ...state });
  return draft.get(journalSlot);
}
