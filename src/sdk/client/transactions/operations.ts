import type { JobState } from '../../../machines/jobs/job.ts';
import {
  all,
  arrayOf,
  boolean,
  type Check,
  exactOptional,
  exclusive,
  expect,
  type FieldChecks,
  integer,
  isRecord,
  milliseconds,
  nonEmptyText,
  object,
  oneOf,
  optional,
  reject,
} from '../arguments/checks.ts';
import { json } from '../arguments/json-checks.ts';
import {
  appendTargetFields,
  checkConsumerName,
  checkHistory,
  checkStreamName,
} from '../journal/journal-checks.ts';
import {
  hasDeletableRange,
  hasRange,
  type KeyRange,
  rangeFields,
  rangeOfKey,
  selectRange,
} from '../keys/key-range.ts';
import {
  automaticFormat,
  decodeItem,
  type KeyItem,
  type Value,
  type ValueFormat,
} from '../keys/values.ts';
import type { ItemBody } from '../transport/transport.ts';
import { checkExactJobFields, type ExactJobInput } from './job-fields.ts';

/* The operations of a transaction. Each has an entry in `OperationTypes` and one in `operations`. */

export type StoreOptions = {
  /** Deletes the key after this many milliseconds. By default, it does not expire. */
  readonly ttlMs?: number;
  /** Deletes the key when this lease ends. Pass the lease or its ID. */
  readonly lease?: number | { readonly id: number };
  /** Stored with the value. Defaults to the type for text, JSON or bytes. */
  readonly contentType?: string | undefined;
};

export type PutResult = {
  /** The revision of the write. */
  readonly revision: number;
  /** The number of writes since the key was created; 1 if this write created it. */
  readonly version: number;
};

/** The sequence numbers of the first and the last appended entry. */
export type AppendResult = { readonly first: number; readonly last: number };

export type AppendTarget = {
  /** The stream to which the entries belong. It needs no creation. Defaults to none. */
  readonly stream?: string;
  /**
   * Appends only if the stream's last entry has this sequence number, or with 0, if it has none.
   * Otherwise the call rejects with `streamConflict`, whose `last` is the actual number.
   */
  readonly after?: number;
  /** The `history` of the page that gave `after`, so that a restore cannot make it match again. */
  readonly history?: string | undefined;
  /**
   * The trace context to store with the entries, as headers such as `traceparent`. Defaults to
   * OpenTelemetry's active context, unless the call has an `idempotencyKey`.
   */
  readonly trace?: Readonly<Record<string, string>> | undefined;
};

type StreamDeletion = Pick<AppendTarget, 'history'> & {
  readonly stream: string;
  /** Deletes only if this is the stream's last entry. Otherwise the call rejects with `streamConflict`. */
  readonly after?: number;
  /**
   * Deletes entries that a consumer has not processed, which stops that consumer. By default, the
   * call then rejects with `consumerBehind`.
   */
  readonly force?: boolean | undefined;
};

type OperationTypes = {
  put: { input: { key: string; value: Value } & StoreOptions; result: PutResult };
  get: { input: { key: string }; result: KeyItem | undefined };
  /** Returns at most `limit` keys, by default all. A transaction's results must fit in 64 KiB. */
  list: { input: KeyRange & { limit?: number }; result: KeyItem[] };
  /** Returns whether the key existed. */
  delete: { input: { key: string }; result: boolean };
  /** Returns the number of deleted keys. */
  deleteRange: { input: KeyRange; result: number };
  /** Returns the new value. `by` defaults to 1. */
  increment: { input: { key: string; by?: number }; result: number };
  append: { input: { entries: readonly object[] } & AppendTarget; result: AppendResult };
  /** Returns whether the stream existed. Needs the grant `journal:delete`. */
  deleteStream: { input: StreamDeletion; result: boolean };
  /** Sets the next entry of a consumer; 0 is the oldest. With `from`, only if that is its position. */
  moveConsumer: {
    input: { name: string; next: number; from?: number; history?: string | undefined };
    result: undefined;
  };
  removeConsumer: { input: { name: string }; result: undefined };
  addJobs: {
    input: { jobs: readonly ExactJobInput[] };
    result: { readonly id: string; readonly state: JobState; readonly duplicate?: true }[];
  };
  completeJob: { input: { id: string; token: number; result?: unknown }; result: undefined };
  /** Stores the result of a running step. A step's `commit` adds this operation. */
  completeStep: {
    input: { id: string; token: number; name: string; result?: unknown };
    result: undefined;
  };
  /** Sends a message to an unfinished job. */
  send: { input: { id: string; name: string; data?: unknown }; result: undefined };
  /** These abort the transaction if the job is missing, or its state does not allow the change. */
  cancelJob: { input: { id: string }; result: undefined };
  promoteJob: { input: { id: string }; result: undefined };
  /** Runs a command of a custom state machine. `client.machine` builds these with their types. */
  call: {
    input: { machine: string; command: string; input?: unknown; minVersion?: number };
    result: unknown;
  };
};

type OperationName = keyof OperationTypes;
type Input<Name extends OperationName> = Readonly<OperationTypes[Name]['input']>;

/** An operation of `client.transaction`. */
export type TxnOperation = {
  [Name in OperationName]: { readonly op: Name } & Input<Name>;
}[OperationName];

declare const resultType: unique symbol;

/** A command of a custom state machine, which carries the type of its result. */
export type MachineOperation<Result> = Input<'call'> & {
  readonly op: 'call';
  readonly [resultType]?: Result;
};

/** The result of one operation. */
export type TxnOperationResult<Operation> =
  Operation extends MachineOperation<infer Result>
    ? Result
    : Operation extends { op: infer Name }
      ? OperationTypes[Name & OperationName]['result']
      : never;

type OperationRule<Name extends OperationName> = {
  readonly fields: FieldChecks<Input<Name>>;
  /** Checks how the fields go together. */
  readonly check?: Check;
  /** Returns the operation of `POST /v1/txn`. */
  encode(input: Input<Name>): object;
  /** Converts its result. The parameter's type states what the response contains. */
  decode(body: never): OperationTypes[Name]['result'];
};

const isLeaseId = (value: unknown): boolean => Number.isSafeInteger(value) && Number(value) >= 1;
export const storeFields: FieldChecks<StoreOptions> = {
  ttlMs: exactOptional(milliseconds(1)),
  lease: exactOptional(
    expect('a lease or its ID', value => isLeaseId(isRecord(value) ? value['id'] : value)),
  ),
  contentType: optional(nonEmptyText),
};
export const hasOneExpiry = exclusive(['ttlMs', 'lease'], { isOptional: true });

export function encodePut<Type>(
  key: string,
  value: Type,
  { ttlMs, lease, contentType }: StoreOptions,
  format: ValueFormat<Type>,
): object {
  const { type, ...stored } = format.encode(value);
  const expiry = {
    ttl: ttlMs === undefined ? undefined : ttlMs / 1000,
    lease: typeof lease === 'object' ? lease.id : lease,
  };
  return { op: 'put', key, ...stored, type: contentType ?? type, ...expiry };
}

export const checkEntries = arrayOf(all(expect('an object', isRecord), json), { min: 1 });
export const checkIncrement = expect('an integer', Number.isSafeInteger);
export const pageMaxItems = 10_000;

const key = nonEmptyText;
type RangeBody = { readonly keys: readonly ItemBody[] };

export const operations: { readonly [Name in OperationName]: OperationRule<Name> } = {
  put: {
    fields: { key, value: automaticFormat.check, ...storeFields },
    check: hasOneExpiry,
    encode: input => encodePut(input.key, input.value, input, automaticFormat),
    decode: ({ mod_revision: revision, version }: ItemBody) => ({ revision, version }),
  },
  get: {
    fields: { key },
    // The result of the API's `get` lacks the content type.
    encode: input => ({ op: 'range', ...rangeOfKey(input.key), limit: 1 }),
    decode: ({ keys: [item] }: RangeBody) => item && decodeItem(item, automaticFormat),
  },
  list: {
    fields: { ...rangeFields, limit: exactOptional(integer(1, pageMaxItems)) },
    check: hasRange,
    // A longer range aborts the transaction. Without a limit, a 0.10.0 gateway returns 100 keys.
    encode: input => ({ op: 'range', ...selectRange(input), limit: input.limit ?? pageMaxItems }),
    decode: ({ keys }: RangeBody) => keys.map(item => decodeItem(item, automaticFormat)),
  },
  delete: {
    fields: { key },
    encode: input => ({ op: 'delete', key: input.key }),
    decode: ({ deleted }: { deleted: boolean }) => deleted,
  },
  deleteRange: {
    fields: rangeFields,
    check: hasDeletableRange,
    encode: input => ({ op: 'delete', ...selectRange(input) }),
    decode: ({ deleted }: { deleted: number }) => deleted,
  },
  increment: {
    fields: { key, by: exactOptional(checkIncrement) },
    encode: input => ({ op: 'incr', key: input.key, by: input.by }),
    decode: ({ value }: { value: string }) => Number(value),
  },
  append: {
    fields: { entries: checkEntries, ...appendTargetFields },
    encode: ({ entries, stream, after, history, trace }) => ({
      op: 'put_all',
      entries,
      stream,
      after,
      history,
      trace,
    }),
    decode: ({ first, last }: AppendResult) => ({ first, last }),
  },
  deleteStream: {
    fields: {
      stream: checkStreamName,
      after: appendTargetFields.after,
      history: checkHistory,
      force: optional(boolean),
    },
    encode: input => ({ ...input, op: 'delete_stream' }),
    decode: ({ deleted }: { deleted: boolean }) => deleted,
  },
  moveConsumer: {
    fields: {
      name: checkConsumerName,
      next: integer(0),
      from: exactOptional(integer(0)),
      history: checkHistory,
    },
    encode: input => ({ ...input, op: 'move_consumer' }),
    decode: () => undefined,
  },
  removeConsumer: {
    fields: { name: checkConsumerName },
    encode: ({ name }) => ({ op: 'remove_consumer', name }),
    decode: () => undefined,
  },
  addJobs: {
    fields: { jobs: all(checkEntries, arrayOf(checkExactJobFields)) },
    encode: ({ jobs }) => ({ op: 'add_jobs', jobs }),
    decode: ({ jobs }: { jobs: OperationTypes['addJobs']['result'] }) => jobs,
  },
  completeJob: {
    fields: { id: nonEmptyText, token: integer(0), result: optional(json) },
    encode: ({ id, token, result }) => ({ op: 'complete_job', job: id, token, result }),
    decode: () => undefined,
  },
  completeStep: {
    fields: {
      id: nonEmptyText,
      token: integer(0),
      name: nonEmptyText,
      result: optional(json),
    },
    encode: ({ id, token, name, result }) => ({
      op: 'complete_step',
      job: id,
      token,
      name,
      result,
    }),
    decode: () => undefined,
  },
  send: {
    fields: { id: nonEmptyText, name: nonEmptyText, data: optional(json) },
    encode: ({ id, name, data }) => ({ op: 'send', job: id, name, data }),
    decode: () => undefined,
  },
  cancelJob: {
    fields: { id: nonEmptyText },
    encode: ({ id }) => ({ op: 'cancel_job', job: id }),
    decode: () => undefined,
  },
  promoteJob: {
    fields: { id: nonEmptyText },
    encode: ({ id }) => ({ op: 'promote_job', job: id }),
    decode: () => undefined,
  },
  call: {
    fields: {
      machine: nonEmptyText,
      command: nonEmptyText,
      input: optional(json),
      minVersion: exactOptional(integer(1)),
    },
    encode: ({ minVersion, ...call }) => ({ ...call, op: 'call', min_version: minVersion }),
    decode: ({ result }: { result?: unknown }) => result,
  },
};

const checkName = oneOf(Object.keys(operations));
const checksByName = new Map<unknown, Check>(
  Object.entries(operations).map(([name, { fields, check }]) => {
    const checkFields = object<Record<string, unknown>>({ op: nonEmptyText, ...fields });
    return [name, check === undefined ? checkFields : all(checkFields, check)];
  }),
);

export const checkOperation: Check = (value, path) => {
  if (!isRecord(value)) reject(path, value, "an operation such as { op: 'get', key }");
  checkName(value['op'], `${path}.op`);
  checksByName.get(value['op'])?.(value, path);
};

export const encodeOperation = (operation: TxnOperation): object =>
  operations[operation.op].encode(operation as never);

export const decodeResult = ({ op }: Pick<TxnOperation, 'op'>, body: object | undefined): unknown =>
  operations[op].decode(body as never);
