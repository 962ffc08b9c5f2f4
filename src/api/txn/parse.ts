import { type ByteString, encodeUtf8, toByteString } from '../../common/codec/byte-string.ts';
import {
  findJsonMember,
  findJsonMemberInSteps,
  splitJsonMember,
} from '../../common/codec/json-member.ts';
import { mapRows, type Steps } from '../../common/steps.ts';
import { resultMaxBytes } from '../../machines/jobs/job.ts';
import type { KeyBounds } from '../../machines/kv/reserved.ts';
import type { Condition, Operation } from '../../machines/runtime/registry.ts';
import { operationsMax, type Transaction } from '../../machines/runtime/transaction.ts';
import { countObjects } from '../core/parse-json.ts';
import { RequestProblem } from '../core/problem.ts';
import { extractRawMember, type JsonSizeLimit } from '../core/raw-json.ts';
import { toInputText } from '../custom/call-fields.ts';
import { toAddOperation } from '../jobs/add-operation.ts';
import { toNewJob } from '../jobs/new-jobs.ts';
import { toSendOperation, toValueLimit } from '../jobs/steps.ts';
import { toAppendOperation, withTrace } from '../journal/append-operation.ts';
import { checkBatchCount, parseBatchList } from '../journal/batch-list.ts';
import { parseKey, parseStoredKey } from '../kv/key-parameters.ts';
import { toKeyBounds, validateBounds } from '../kv/key-range.ts';
import { secondsToMs } from '../kv/lease-fields.ts';
import type { ComparisonBody, OperationBody, TransactionBody } from './schema.ts';

type BranchName = 'then' | 'else';
export type ScannedBatch = { readonly count: number; readonly data: Uint8Array };
/** Returns the journal entries that were cut out of an array of the body, if any. */
type FindBatch = (array: Uint8Array) => ScannedBatch | undefined;

/** Converts a validated request body to a transaction. Embedded user JSON keeps its exact bytes. */
export function* parseTransaction(
  body: TransactionBody,
  bytes: Uint8Array,
  findBatch?: FindBatch,
): Steps<Transaction> {
  const compare = body.compare.map(parseCondition);
  const success = yield* parseBranch(body, 'then', bytes, findBatch);
  const failure = yield* parseBranch(body, 'else', bytes, findBatch);
  if (compare.length + success.length + failure.length > operationsMax) {
    const detail = `the transaction has more than ${operationsMax} comparisons and operations`;
    throw new RequestProblem('wrongShape', detail, 'Split it into smaller transactions.');
  }
  return { compare, success, failure };
}

/** Operations that embed user JSON. */
const rawJsonOperations = [
  'put_all',
  'put_batches',
  'add_jobs',
  'complete_job',
  'complete_step',
  'send',
  'call',
] as const;
type RawJsonOperation = Extract<OperationBody, { op: (typeof rawJsonOperations)[number] }>;
const hasRawJson = (body: OperationBody): body is RawJsonOperation =>
  (rawJsonOperations as readonly string[]).includes(body.op);

function* parseBranch(
  body: TransactionBody,
  branch: BranchName,
  bytes: Uint8Array,
  findBatch: FindBatch | undefined,
): Steps<Operation[]> {
  const texts = body[branch].some(hasRawJson) ? yield* splitJsonMember(bytes, branch) : [];
  const operations: Operation[] = [];
  let listedCount = 0;
  for (const [index, operation] of body[branch].entries()) {
    yield;
    const parsed = hasRawJson(operation)
      ? yield* parseRawOperation(operation, texts[index] ?? bytes, `${branch}.${index}`, findBatch)
      : parseOperation(operation);
    operations.push(parsed);
    if (parsed.op !== 'journal.appendBatches') continue;
    // The leader would refuse them too, but only after this process has held a million batches.
    listedCount += parsed.batches.length;
    checkBatchCount(listedCount, branch);
  }
  return operations;
}

function* parseRawOperation(
  body: RawJsonOperation,
  text: Uint8Array,
  path: string,
  findBatch: FindBatch | undefined,
): Steps<Operation> {
  switch (body.op) {
    case 'put_all': {
      const array = (yield* findJsonMemberInSteps(text, 'entries')) ?? text;
      const batch = findBatch?.(array) ?? {
        count: countObjects(body.entries),
        data: array,
      };
      return withTrace(toAppendOperation(batch, body), body.trace && JSON.stringify(body.trace));
    }
    case 'put_batches': {
      const array = (yield* findJsonMemberInSteps(text, 'batches')) ?? text;
      const { data = array, count = body.batches.length } = findBatch?.(array) ?? {};
      const list = { text: data, count, path: `${path}.batches` };
      const operation = yield* parseBatchList(list, body.stream);
      return withTrace(operation, body.trace && JSON.stringify(body.trace));
    }
    case 'add_jobs': {
      const texts = yield* splitJsonMember(text, 'jobs');
      const jobs = yield* mapRows(body.jobs, (job, index) =>
        toNewJob(
          job,
          limit => extractRawMember(texts[index] ?? text, 'payload', limit),
          ` of "${path}.jobs.${index}"`,
        ),
      );
      return toAddOperation(jobs);
    }
    case 'complete_job': {
      const limit: JsonSizeLimit = { maxBytes: resultMaxBytes, fieldName: `"${path}.result"` };
      const result = extractRawMember(text, 'result', limit);
      return { op: 'jobs.finish', id: body.job, token: body.token, result };
    }
    case 'complete_step': {
      const value = extractRawMember(text, 'result', toValueLimit(`${path}.result`));
      return { op: 'jobs.finishStep', id: body.job, token: body.token, name: body.name, value };
    }
    case 'send':
      return toSendOperation(
        body.job,
        body,
        extractRawMember(text, 'data', toValueLimit(`${path}.data`)),
      );
    case 'call': {
      const { machine, command, min_version: minVersion } = body;
      const input = toInputText(findJsonMember(text, 'input'), `"${path}.input"`);
      return { op: 'custom.call', machine, command, input, minVersion };
    }
  }
}

type KeyFields = {
  readonly key?: string | undefined;
  readonly prefix?: string | undefined;
  readonly start?: string | undefined;
  readonly end?: string | undefined;
};

const endHint = 'An empty "end" means no upper bound.';

/** Returns the bounds of a single key, a prefix or a range. */
function parseBounds({ key, prefix, start, end }: KeyFields): KeyBounds {
  const givenSelectors = [key, prefix, start].filter(field => field !== undefined);
  if (givenSelectors.length !== 1 || (start === undefined) !== (end === undefined)) {
    const detail = 'expected a "key", or a "prefix", or "start" and "end"';
    throw new RequestProblem('wrongShape', detail, endHint);
  }
  const range = {
    key: key === undefined ? undefined : parseStoredKey(key),
    prefix: parseBound(prefix),
    start: parseBound(start),
    end: parseBound(end),
  };
  const problem = validateBounds(range);
  if (problem === undefined) return toKeyBounds(range);
  throw new RequestProblem('wrongShape', `"end" is ${JSON.stringify(end)}, ${problem}`, endHint);
}

const parseBound = (text: string | undefined): ByteString | undefined =>
  text === undefined || text === '' ? (text as ByteString | undefined) : parseStoredKey(text);

/** The schema guarantees that each comparison tests exactly one field. */
function parseCondition(body: ComparisonBody): Condition {
  const { lock = '', job, token, is = '=' } = body;
  if (token !== undefined) {
    return job === undefined
      ? { on: 'keys.token', lock, token }
      : { on: 'jobs.holds', id: job, token };
  }
  if (body.alive !== undefined) return { on: 'leases.alive', lease: body.lease ?? 0 };
  const { key, prefix, start, end } = body;
  const bounds = parseBounds({ key, prefix, start, end: start === undefined ? end : (end ?? '') });
  if (body.exists !== undefined) {
    return { on: 'keys.version', ...bounds, is: body.exists ? '>' : '=', number: 0 };
  }
  const comparison = { ...bounds, is };
  if (body.version !== undefined) {
    return { on: 'keys.version', ...comparison, number: body.version };
  }
  if (body.create_revision !== undefined) {
    return { on: 'keys.createRevision', ...comparison, number: body.create_revision };
  }
  if (body.mod_revision !== undefined) {
    return { on: 'keys.modRevision', ...comparison, number: body.mod_revision };
  }
  if (body.lease !== undefined) return { on: 'keys.lease', ...comparison, number: body.lease };
  const { value } = body;
  if (typeof value === 'number') return { on: 'keys.number', ...comparison, number: value };
  return { on: 'keys.value', ...comparison, value: parseValue({ ...body, value }) };
}

function parseValue(body: {
  readonly value?: string | undefined;
  readonly value_base64?: string | undefined;
}): ByteString {
  const { value, value_base64: base64 } = body;
  if ((value === undefined) === (base64 === undefined)) {
    const detail = 'expected either "value" or "value_base64"';
    throw new RequestProblem('wrongShape', detail, 'Use "value_base64" for binary data.');
  }
  return value === undefined
    ? toByteString(Buffer.from(base64 ?? '', 'base64'))
    : encodeUtf8(value);
}

function parseOperation(body: Exclude<OperationBody, RawJsonOperation>): Operation {
  switch (body.op) {
    case 'put':
      return parsePut(body);
    case 'delete':
      return { op: 'keys.delete', ...parseBounds(body), wantsPrevious: body.prev ?? false };
    case 'get': {
      const { key } = body;
      return { op: 'keys.range', ...parseBounds({ key }), limit: 1, withValues: true };
    }
    case 'range': {
      const { limit, keys_only: keysOnly } = body;
      return { op: 'keys.range', ...parseBounds(body), limit, withValues: !keysOnly };
    }
    case 'incr':
      return { op: 'keys.add', key: parseKey(body.key), by: body.by };
    case 'grant':
      return { op: 'leases.grant', ttlMs: body.ttlMs };
    case 'revoke':
      return { op: 'leases.revoke', leases: body.leases };
    case 'delete_stream': {
      const { stream, after, history, force = false } = body;
      return { op: 'journal.deleteStream', stream, after, history, force };
    }
    case 'open_consumer': {
      const { name, stream, prefix, next } = body;
      return { op: 'journal.openConsumer', name, stream, prefix, next };
    }
    case 'move_consumer': {
      const { name, next, from, history } = body;
      return { op: 'journal.moveConsumer', name, next, from, history };
    }
    case 'fail_consumer':
      return { ...body, op: 'journal.failConsumer', error: body.error.toWellFormed() };
    case 'remove_consumer':
      return { op: 'journal.removeConsumer', name: body.name };
    case 'cancel_job':
      return { op: 'jobs.change', action: 'cancel', id: body.job };
    case 'promote_job':
      return { op: 'jobs.change', action: 'promote', id: body.job };
    case 'guard': {
      const { lock = '', job, token } = body;
      return job === undefined
        ? { op: 'keys.guard', lock, token }
        : { op: 'jobs.guard', id: job, token };
    }
    default:
      return parseLockOperation(body);
  }
}

function parsePut(body: Extract<OperationBody, { op: 'put' }>): Operation {
  const { ttl, lease, type = 'text/plain', prev: wantsPrevious = false } = body;
  const ttlMs = ttl === undefined ? undefined : secondsToMs(ttl);
  const value = parseValue(body);
  return { op: 'keys.put', key: parseKey(body.key), value, type, ttlMs, lease, wantsPrevious };
}

type LockOperation = Extract<OperationBody, { op: 'acquire' | 'renew' | 'release' }>;

function parseLockOperation(body: LockOperation): Operation {
  const { lock } = body;
  switch (body.op) {
    case 'acquire': {
      const { holder, ttl, lease, wait: waits = false } = body;
      const ttlMs = ttl === undefined ? undefined : secondsToMs(ttl);
      return { op: 'keys.acquire', lock, holder, ttlMs, lease, waits };
    }
    case 'renew':
      return { op: 'keys.renew', lock, token: body.token, ttlMs: secondsToMs(body.ttl) };
    case 'release':
      return { op: 'keys.release', lock, token: body.token };
  }
}
