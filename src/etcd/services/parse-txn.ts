import {
  branchOf,
  type Comparison,
  rootBranch,
  type Step,
  type StepOf,
  stepsMax,
} from '../../machines/etcd/steps.ts';
import { keyMaxBytes } from '../../machines/kv/item.ts';
import type { RevisionFilter, SortOrder } from '../../machines/kv/read-range.ts';
import {
  isKeyInRange,
  isReservedKey,
  type KeyBounds,
  type KeyRange,
  toKeyRange,
} from '../../machines/kv/reserved.ts';
import { noLeaseId } from '../../machines/leases/aliases.ts';
import { EtcdError, etcdError } from '../wire/errors.ts';
import { toBounds } from '../wire/key-value.ts';
import {
  type Compare,
  type KeySelector,
  type PutRequest,
  type RangeRequest,
  type RequestOp,
  readBytes,
  readId,
  type TxnRequest,
  toNumber,
} from '../wire/messages.ts';

/** etcd's default limit on each list of a transaction. A nested one gets what its parent leaves. */
const operationsMax = 128;
const sortFields = ['key', 'version', 'createRevision', 'modRevision', 'value'] as const;
const sortOrders = { none: 0, ascend: 1, descend: 2 };
const relations = ['=', '>', '<', '!='] as const;

/** The fields of a range request that shape only its response, and so are not logged. */
export type RangeOptions = SortOrder &
  RevisionFilter & {
    readonly limit: number;
    readonly withValues: boolean;
    readonly countOnly: boolean;
  };

export type ParsedTxn = {
  readonly steps: readonly Step[];
  /** By the index of their step. */
  readonly rangeOptions: readonly (RangeOptions | undefined)[];
  /** Whether every range accepts stale data. */
  readonly isSerializable: boolean;
};

/** The keys that the operations of one branch, with all nested branches, may write. */
type Writes = { readonly puts: string[]; readonly deletes: KeyRange[] };

/** Validates an operation, or a tree of them, and converts it to steps. Throws an EtcdError. */
export function parseOperation(operation: RequestOp): ParsedTxn {
  const parser = new TxnParser();
  parser.add(operation, rootBranch, operationsMax);
  // etcd reports any other problem first.
  if (parser.hasConflict) throw etcdError('duplicateKey');
  return parser;
}

class TxnParser implements ParsedTxn {
  readonly steps: Step[] = [];
  readonly rangeOptions: (RangeOptions | undefined)[] = [];
  isSerializable = true;
  hasConflict = false;
  #comparisonCount = 0;

  add(operation: RequestOp, branch: number, listMax: number): Writes {
    const { request_range, request_put, request_delete_range, request_txn } = operation;
    if (this.steps.length + this.#comparisonCount >= stepsMax) throw etcdError('tooManyOperations');
    if (request_txn) return this.#addTxn(request_txn, branch, listMax);
    if (request_put) {
      const step = parsePut(request_put, branch);
      this.steps.push(step);
      return { puts: [step.key], deletes: [] };
    }
    if (request_delete_range) {
      const { start, end } = parseBounds(request_delete_range);
      const wantsPrevious = request_delete_range.prev_kv;
      this.steps.push({ kind: 'delete', branch, start, end, wantsPrevious });
      return { puts: [], deletes: [toKeyRange({ start, end })] };
    }
    // This is etcd's error for an empty operation.
    if (!request_range) throw etcdError('keyNotFound');
    this.#addRange(request_range, branch);
    return { puts: [], deletes: [] };
  }

  #addRange(request: RangeRequest, branch: number): void {
    const { start, end } = parseBounds(request);
    const options = parseRangeOptions(request);
    const revision = Math.max(0, toNumber(request.revision));
    const { sort, isDescending, countOnly } = options;
    const isSorted = !countOnly && (sort !== 'key' || (isDescending && revision > 0));
    this.rangeOptions[this.steps.length] = options;
    this.steps.push({ kind: 'range', branch, start, end, revision, isSorted });
    this.isSerializable &&= request.serializable;
  }

  #addTxn({ compare, success, failure }: TxnRequest, branch: number, listMax: number): Writes {
    const longest = Math.max(compare.length, success.length, failure.length);
    if (longest > listMax) throw etcdError('tooManyOperations');
    const index = this.steps.length;
    this.steps.push({ kind: 'txn', branch, compare: compare.map(parseComparison) });
    this.#comparisonCount += compare.length;
    const onSuccess = this.#addBranch(success, branchOf(index, true), listMax - longest);
    const onFailure = this.#addBranch(failure, branchOf(index, false), listMax - longest);
    // Only one of the branches runs, so they may write the same keys.
    return {
      puts: [...onSuccess.puts, ...onFailure.puts],
      deletes: [...onSuccess.deletes, ...onFailure.deletes],
    };
  }

  #addBranch(operations: readonly RequestOp[], branch: number, listMax: number): Writes {
    const writes: Writes = { puts: [], deletes: [] };
    const putKeys = new Set<string>();
    for (const operation of operations) {
      const { puts, deletes } = this.add(operation, branch, listMax);
      this.hasConflict ||=
        puts.some(key => putKeys.has(key)) ||
        coversAny(writes.deletes, puts) ||
        coversAny(deletes, writes.puts);
      for (const key of puts) putKeys.add(key);
      writes.puts.push(...puts);
      writes.deletes.push(...deletes);
    }
    return writes;
  }
}

const coversAny = (ranges: readonly KeyRange[], keys: readonly string[]): boolean =>
  ranges.some(range => keys.some(key => isKeyInRange(range, key)));

function parseBounds(selector: KeySelector): KeyBounds {
  if (selector.key.length === 0) throw etcdError('emptyKey');
  return toBounds(selector);
}

function parsePut(request: PutRequest, branch: number): StepOf<'put'> {
  const key = readBytes(request.key);
  const lease = toNumber(request.lease) === 0 ? noLeaseId : readId(request.lease);
  if (key === '') throw etcdError('emptyKey');
  if (request.ignore_value && request.value.length > 0) throw etcdError('valueProvided');
  if (request.ignore_lease && lease !== noLeaseId) throw etcdError('leaseProvided');
  if (isReservedKey(key)) throw etcdError('reservedKey');
  if (key.length > keyMaxBytes) throw etcdError('keyTooLong');
  return {
    kind: 'put',
    branch,
    key,
    value: request.ignore_value ? undefined : readBytes(request.value),
    lease: request.ignore_lease ? undefined : lease,
    wantsPrevious: request.prev_kv,
  };
}

function parseRangeOptions(request: RangeRequest): RangeOptions {
  const { sort_order: order } = request;
  const sort = sortFields[request.sort_target];
  if (sort === undefined || order < sortOrders.none || order > sortOrders.descend) {
    throw etcdError('invalidSort');
  }
  const limit = toNumber(request.limit);
  return {
    sort,
    isDescending: order === sortOrders.descend,
    limit: limit > 0 ? limit : Number.POSITIVE_INFINITY,
    withValues: !request.keys_only,
    countOnly: request.count_only,
    createdFrom: toNumber(request.min_create_revision),
    createdThrough: toNumber(request.max_create_revision),
    modifiedFrom: toNumber(request.min_mod_revision),
    modifiedThrough: toNumber(request.max_mod_revision),
  };
}

function parseComparison(compare: Compare): Comparison {
  const { start, end } = parseBounds(compare);
  const is = relations[compare.result];
  if (is === undefined) throw invalidEnum('result', compare.result);
  switch (compare.target) {
    case 0:
      return { target: 'version', start, end, is, number: toNumber(compare.version) };
    case 1:
      return {
        target: 'createRevision',
        start,
        end,
        is,
        number: toNumber(compare.create_revision),
      };
    case 2:
      return { target: 'modRevision', start, end, is, number: toNumber(compare.mod_revision) };
    case 3:
      return { target: 'value', start, end, is, value: readBytes(compare.value) };
    case 4:
      return { target: 'lease', start, end, is, id: readId(compare.lease) };
    default:
      throw invalidEnum('target', compare.target);
  }
}

const invalidEnum = (field: string, value: number): EtcdError =>
  new EtcdError('invalidArgument', `etcdserver: unknown compare ${field} ${value}`);
