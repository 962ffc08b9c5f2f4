import { createRowCounter, runToEnd, type Steps } from '../../common/steps.ts';
import { branchOf, type Step, type StepOf } from '../../machines/etcd/steps.ts';
import type { StepOutcome, TxnOutcome } from '../../machines/etcd/txn.ts';
import { matchesFilter, sortKeys } from '../../machines/kv/read-range.ts';
import { toKeyRange } from '../../machines/kv/reserved.ts';
import { countKeys, type KeyEntry, scanKeys } from '../../machines/kv/select.ts';
import { bytesToRows } from '../../machines/runtime/quota/write-cost.ts';
import type { ResponseMeter } from '../core/response-meter.ts';
import { toKeyValue } from '../wire/key-value.ts';
import { type Encoded, embed, encode } from '../wire/messages.ts';
import { messageType } from '../wire/schema.ts';
import type { ParsedTxn, RangeOptions } from './parse-txn.ts';

const rangeResponse = messageType('RangeResponse');
const putResponse = messageType('PutResponse');
const deleteResponse = messageType('DeleteRangeResponse');
const txnResponse = messageType('TxnResponse');

/** Field numbers of `TxnResponse.responses` and of the variants of `ResponseOp`. */
const responsesField = 3;
const responseOpFields = { range: 1, put: 2, delete: 3, txn: 4 };

/** Keys are encoded in chunks of about this size, with a chance to yield between them. */
const chunkMaxBytes = 64 * 1024;
/** Upper bound on the encoded size of a key's metadata. */
const keyOverheadBytes = 48;
/** Estimated memory of one entry in a sorted list. */
const sortedKeyBytes = 80;
const inlineSortMaxKeys = 100;
const emptyChunk = new Uint8Array(0);

type Selection = Pick<RangeOptions, 'limit' | 'withValues'> & {
  readonly filter?: RangeOptions;
  /** Encodes the next keys. `more` is set only for the last chunk. */
  encodeChunk(kvs: readonly object[], isFirst: boolean, more: boolean): Uint8Array;
};

const getValueBytes = ({ value }: KeyEntry[1], withValues: boolean): number =>
  withValues ? value.length : 0;

/**
 * Encodes the response to a transaction or a single operation. It reads immutable states, so it
 * can yield to the event loop during a long range without mixing revisions.
 */
export class ResponseEncoder {
  readonly #txn: ParsedTxn;
  readonly #outcome: TxnOutcome;
  readonly #meter: ResponseMeter;
  readonly #isStepOver = createRowCounter();
  /** The index of the next step to encode. Steps are listed depth first. */
  #nextIndex = 0;

  constructor(txn: ParsedTxn, outcome: TxnOutcome, meter: ResponseMeter) {
    this.#txn = txn;
    this.#outcome = outcome;
    this.#meter = meter;
  }

  /** Encodes the response to the next step, which must have run. */
  encodeStep(header: object): Steps<Encoded> {
    const index = this.#nextIndex++;
    const step = this.#txn.steps[index] as Step;
    const outcome = this.#outcome.steps[index] as StepOutcome;
    switch (step.kind) {
      case 'txn':
        return this.#encodeTxn(index, header);
      case 'range':
        return this.#encodeRange(
          step,
          this.#txn.rangeOptions[index] as RangeOptions,
          outcome,
          header,
        );
      case 'put':
        return this.#encodeKeys(step.wantsPrevious ? outcome.previous : [], {
          limit: 1,
          withValues: true,
          encodeChunk: ([previous]) => encode(putResponse, { header, prev_kv: previous }),
        });
      case 'delete': {
        const deleted = outcome.previous.length;
        return this.#encodeKeys(step.wantsPrevious ? outcome.previous : [], {
          limit: deleted,
          withValues: true,
          encodeChunk: (prev_kvs, isFirst) =>
            encode(deleteResponse, isFirst ? { header, deleted, prev_kvs } : { prev_kvs }),
        });
      }
    }
  }

  *#encodeTxn(index: number, header: object): Steps<Encoded> {
    const { steps } = this.#txn;
    const succeeded = this.#outcome.branches.has(branchOf(index, true));
    const responses: Encoded[] = [];
    while (this.#nextIndex < steps.length) {
      const { kind, branch } = steps[this.#nextIndex] as Step;
      const outcome = this.#outcome.steps[this.#nextIndex];
      if (outcome === undefined) {
        this.#nextIndex += 1;
        continue;
      }
      if (branch !== branchOf(index, succeeded)) break;
      if (this.#isStepOver()) yield;
      // As in etcd, an inner header has only a revision, and that of a nested Txn is empty.
      const inner = yield* this.encodeStep(kind === 'txn' ? {} : { revision: outcome.revision });
      responses.push(embed(responsesField, embed(responseOpFields[kind], inner)));
    }
    return [encode(txnResponse, { header, succeeded })].concat(...responses);
  }

  *#encodeRange(
    step: StepOf<'range'>,
    options: RangeOptions,
    { keys }: StepOutcome,
    header: object,
  ): Steps<Encoded> {
    const { sort, isDescending, limit, withValues, countOnly } = options;
    const range = toKeyRange(step);
    const revision = step.revision === 0 ? Number.POSITIVE_INFINITY : step.revision;
    const count = countKeys(keys, range, revision);
    const select = () => sortKeys(keys, range, { sort, isDescending, revision, count }, options);
    const isLargeSort = step.isSorted && !countOnly && count > inlineSortMaxKeys;
    if (isLargeSort) {
      // Take the memory only when the sort has its turn.
      yield;
      this.#meter.add(count * sortedKeyBytes);
    }
    let entries: Iterable<KeyEntry> = [];
    if (isLargeSort && this.#meter.isMeasuring) entries = scanKeys(keys, range, revision);
    else if (isLargeSort) entries = yield* select();
    else if (!countOnly) entries = runToEnd(select());
    return yield* this.#encodeKeys(entries, {
      limit,
      withValues,
      filter: options,
      encodeChunk: (kvs, isFirst, more) =>
        encode(rangeResponse, isFirst ? { header, kvs, more, count } : { kvs, more }),
    });
  }

  *#encodeKeys(entries: Iterable<KeyEntry>, selection: Selection): Steps<Encoded> {
    const { limit, withValues, filter, encodeChunk } = selection;
    const chunks: Uint8Array[] = [];
    let kvs: object[] = [];
    let chunkBytes = 0;
    let keyCount = 0;
    /** The size of the keys that were left out of this chunk while measuring. */
    let measuredBytes = 0;
    const finishChunk = (more: boolean): Encoded => {
      const chunk = encodeChunk(kvs, chunks.length === 0, more);
      this.#meter.add(chunk.length + measuredBytes);
      chunks.push(this.#meter.isMeasuring ? emptyChunk : chunk);
      measuredBytes = 0;
      kvs = [];
      chunkBytes = 0;
      return chunks;
    };
    for (const [key, record] of entries) {
      if (chunkBytes >= chunkMaxBytes) {
        finishChunk(false);
        yield;
      }
      // A key that the filter skips counts too, so that a long scan yields.
      chunkBytes += keyOverheadBytes;
      if (filter !== undefined && !matchesFilter(record, filter)) continue;
      if (keyCount === limit) return finishChunk(true);
      keyCount += 1;
      const contentBytes = key.length + getValueBytes(record, withValues);
      chunkBytes += contentBytes;
      if (this.#meter.isMeasuring) measuredBytes += keyOverheadBytes + contentBytes;
      else kvs.push(toKeyValue(key, record, this.#outcome.aliases, withValues));
    }
    // A transaction can have thousands of ranges that are each shorter than a chunk.
    if (this.#isStepOver(bytesToRows(chunkBytes))) yield;
    return finishChunk(false);
  }
}
