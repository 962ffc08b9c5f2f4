import { randomUUID } from 'node:crypto';
import { RequestProblem } from '../../api/core/problem.ts';
import { type WrittenLimit, writtenMember } from '../../api/core/raw-json.ts';
import { newJobOf } from '../../api/jobs/new-jobs.ts';
import { type ByteString, byteStringOf, utf8BytesOf } from '../../common/codec/byte-string.ts';
import { jsonMember } from '../../common/codec/json-member.ts';
import { splitJsonArray } from '../../common/codec/split-json-array.ts';
import { resultMaxBytes } from '../../machines/jobs/job.ts';
import type { KeyBounds } from '../../machines/kv/reserved.ts';
import type { Condition, Operation } from '../../machines/runtime/registry.ts';
import type { Transaction } from '../../machines/runtime/transaction.ts';
import { countObjects } from '../http/request/parse-json.ts';
import { keyOf, parseStoredKey } from '../kv/key-parameters.ts';
import { boundsOf, problemOfBounds } from '../kv/key-range.ts';
import { msOf } from '../kv/lease-fields.ts';
import type { ComparisonBody, OperationBody, TransactionBody } from './schema.ts';

type BranchName = 'then' | 'else';

/** Converts a validated request body to a transaction. Embedded user JSON keeps its exact bytes. */
export const transactionOf = (body: TransactionBody, bytes: Uint8Array): Transaction => ({
  compare: body.compare.map(conditionOf),
  success: operationsOf(body, 'then', bytes),
  failure: operationsOf(body, 'else', bytes),
});

/** Operations that embed user JSON. */
type Writing = Extract<OperationBody, { op: 'put_all' | 'add_jobs' | 'complete_job' }>;
const isWriting = (body: OperationBody): body is Writing =>
  body.op === 'put_all' || body.op === 'add_jobs' || body.op === 'complete_job';

function operationsOf(body: TransactionBody, branch: BranchName, bytes: Uint8Array): Operation[] {
  const operations = body[branch];
  const written = operations.some(isWriting) ? splitJsonArray(memberOf(bytes, branch)) : [];
  return operations.map((operation, place) =>
    isWriting(operation)
      ? writtenOperationOf(operation, written[place] ?? bytes, `${branch}.${place}`)
      : operationOf(operation),
  );
}

function writtenOperationOf(body: Writing, text: Uint8Array, at: string): Operation {
  switch (body.op) {
    case 'put_all':
      return appendOf(body.entries, memberOf(text, 'entries'));
    case 'add_jobs': {
      const texts = splitJsonArray(memberOf(text, 'jobs'));
      const jobs = body.jobs.map((job, place) =>
        newJobOf(
          job,
          limit => writtenMember(texts[place] ?? text, 'payload', limit),
          ` of "${at}.jobs.${place}"`,
        ),
      );
      return { op: 'jobs.add', jobs };
    }
    case 'complete_job': {
      const limit: WrittenLimit = { maxBytes: resultMaxBytes, place: `"${at}.result"` };
      const result = writtenMember(text, 'result', limit);
      return { op: 'jobs.finish', id: body.job, token: body.token, result };
    }
  }
}

/** The validated body was parsed from these bytes, so the member exists. */
const memberOf = (bytes: Uint8Array, name: string): Uint8Array =>
  jsonMember(bytes, name) ?? Buffer.from('[]');

const appendOf = (entries: readonly unknown[], data: Uint8Array): Operation => ({
  op: 'journal.append',
  batchId: randomUUID(),
  count: countObjects(entries),
  data,
});

type KeyFields = {
  readonly key?: string | undefined;
  readonly prefix?: string | undefined;
  readonly start?: string | undefined;
  readonly end?: string | undefined;
};

const endHint = 'An empty "end" means no upper bound.';

/** Returns the bounds of a single key, a prefix or a range. */
function placeOf({ key, prefix, start, end }: KeyFields): KeyBounds {
  const given = [key, prefix, start].filter(one => one !== undefined);
  if (given.length !== 1 || (start === undefined) !== (end === undefined)) {
    const detail = 'expected a "key", or a "prefix", or "start" and "end"';
    throw new RequestProblem('wrongShape', detail, endHint);
  }
  const range = {
    key: key === undefined ? undefined : parseStoredKey(key),
    prefix: boundOf(prefix),
    start: boundOf(start),
    end: boundOf(end),
  };
  const problem = problemOfBounds(range);
  if (problem === undefined) return boundsOf(range);
  throw new RequestProblem('wrongShape', `"end" is ${JSON.stringify(end)}, ${problem}`, endHint);
}

const boundOf = (text: string | undefined): ByteString | undefined =>
  text === undefined || text === '' ? (text as ByteString | undefined) : parseStoredKey(text);

/** The schema guarantees that each comparison tests exactly one field. */
function conditionOf(body: ComparisonBody): Condition {
  const { lock = '', job, token, is = '=' } = body;
  if (token !== undefined) {
    return job === undefined
      ? { on: 'keys.token', lock, token }
      : { on: 'jobs.holds', id: job, token };
  }
  if (body.alive !== undefined) return { on: 'leases.alive', lease: body.lease ?? 0 };
  const { key, prefix, start, end } = body;
  const place = placeOf({ key, prefix, start, end: start === undefined ? end : (end ?? '') });
  if (body.exists !== undefined) {
    return { on: 'keys.version', ...place, is: body.exists ? '>' : '=', number: 0 };
  }
  const numbers = { ...place, is };
  if (body.version !== undefined) {
    return { on: 'keys.version', ...numbers, number: body.version };
  }
  if (body.create_revision !== undefined) {
    return { on: 'keys.createRevision', ...numbers, number: body.create_revision };
  }
  if (body.mod_revision !== undefined) {
    return { on: 'keys.modRevision', ...numbers, number: body.mod_revision };
  }
  if (body.lease !== undefined) return { on: 'keys.lease', ...numbers, number: body.lease };
  return { on: 'keys.value', ...numbers, value: bytesGiven(body) };
}

function bytesGiven(body: {
  readonly value?: string | undefined;
  readonly value_base64?: string | undefined;
}): ByteString {
  const { value, value_base64: base64 } = body;
  if ((value === undefined) === (base64 === undefined)) {
    const detail = 'expected either "value" or "value_base64"';
    throw new RequestProblem('wrongShape', detail, 'Use "value_base64" for binary data.');
  }
  return value === undefined
    ? byteStringOf(Buffer.from(base64 ?? '', 'base64'))
    : utf8BytesOf(value);
}

function operationOf(body: Exclude<OperationBody, Writing>): Operation {
  switch (body.op) {
    case 'put':
      return putOf(body);
    case 'delete':
      return { op: 'keys.delete', ...placeOf(body), wantsPrevious: body.prev ?? false };
    case 'get': {
      const { key } = body;
      return { op: 'keys.range', ...placeOf({ key }), limit: 1, withValues: true };
    }
    case 'range': {
      const { limit, keys_only: keysOnly } = body;
      return { op: 'keys.range', ...placeOf(body), limit, withValues: !keysOnly };
    }
    case 'incr':
      return { op: 'keys.add', key: keyOf(body.key), by: body.by };
    case 'grant':
      return { op: 'leases.grant', ttlMs: body.ttlMs };
    case 'revoke':
      return { op: 'leases.revoke', leases: body.leases };
    default:
      return lockOperationOf(body);
  }
}

function putOf(body: Extract<OperationBody, { op: 'put' }>): Operation {
  const { ttl, lease, type = 'text/plain', prev: wantsPrevious = false } = body;
  const ttlMs = ttl === undefined ? undefined : msOf(ttl);
  const value = bytesGiven(body);
  return { op: 'keys.put', key: keyOf(body.key), value, type, ttlMs, lease, wantsPrevious };
}

type LockOperation = Extract<OperationBody, { op: 'acquire' | 'renew' | 'release' | 'guard' }>;

function lockOperationOf(body: LockOperation): Operation {
  const { lock } = body;
  switch (body.op) {
    case 'acquire': {
      const { holder, ttl, lease } = body;
      const ttlMs = ttl === undefined ? undefined : msOf(ttl);
      return { op: 'keys.acquire', lock, holder, ttlMs, lease, waits: false };
    }
    case 'renew':
      return { op: 'keys.renew', lock, token: body.token, ttlMs: msOf(body.ttl) };
    case 'release':
      return { op: 'keys.release', lock, token: body.token };
    case 'guard':
      return { op: 'keys.guard', lock, token: body.token };
  }
}
