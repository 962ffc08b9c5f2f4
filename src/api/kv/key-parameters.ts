import { isUtf8 } from 'node:buffer';
import { z } from 'zod';
import type { ReadOptions } from '../../client/read/query.ts';
import { type ByteString, encodeUtf8 } from '../../common/codec/byte-string.ts';
import { parseInteger } from '../../common/parse-integer.ts';
import { keyMaxBytes } from '../../machines/kv/item.ts';
import { endOfStoredKey, isLongMigratedKey } from '../../machines/kv/migrated-key.ts';
import { isReservedKey } from '../../machines/kv/reserved.ts';
import { lockNameMaxLength } from '../../machines/runtime/input-rules.ts';
import type { Condition, Operation } from '../../machines/runtime/registry.ts';
import { customParam, hasLoneSurrogate, integerParam } from '../core/fields.ts';
import { RequestProblem } from '../core/problem.ts';

const consistencyNames = ['lease', 'quorum', 'bounded', 'local'] as const;
export const stalenessMaxMs = 24 * 60 * 60 * 1000;

/** Validates a key and returns its UTF-8 bytes. Throws `badParameter` if it is invalid. */
export function parseKey(text: string): ByteString {
  const problem = validateKey(text);
  if (problem === undefined) return encodeUtf8(text);
  throw new RequestProblem(
    'badParameter',
    problem,
    `A key must be 1 to ${keyMaxBytes} bytes of UTF-8.`,
  );
}

/**
 * Like `parseKey`, for reads and deletes. Also accepts a key that is one byte over the limit
 * because the upgrade from 0.1.0 prefixed it.
 */
export const parseStoredKey = (text: string): ByteString =>
  isMigrated(text) ? encodeUtf8(text) : parseKey(text);

const isMigrated = (text: string): boolean =>
  isLongMigratedKey(encodeUtf8(text)) && !hasLoneSurrogate(text);

function validateKey(text: string): string | undefined {
  if (text === '') return 'the key is empty';
  // Every unpaired surrogate encodes as U+FFFD, so different keys would collide.
  if (hasLoneSurrogate(text)) return 'the key contains an unpaired surrogate';
  if (isReservedKey(text)) {
    return 'the key begins with a zero byte, which is reserved for internal keys';
  }
  const { length } = encodeUtf8(text);
  return length <= keyMaxBytes ? undefined : `the key has ${length} bytes`;
}

const keySchema = (use: 'write' | 'lookup' | 'range') =>
  z.string().transform((text, context): ByteString => {
    if (use === 'range' && text === '') return '' as ByteString;
    const problem = validateKey(text);
    if (problem === undefined) return encodeUtf8(text);
    if (use !== 'write' && isMigrated(text)) return encodeUtf8(text);
    context.addIssue({ code: 'custom', message: `${problem}, expected 1 to ${keyMaxBytes} bytes` });
    return z.NEVER;
  });

export const keyField = () => keySchema('lookup');
export const writableKeyField = () => keySchema('write');
/** A prefix or range bound. An empty string means unbounded. */
export const rangeField = () => keySchema('range');

/** Query parameters that select the read consistency and the server. */
export const readOptionFields = {
  consistency: z.enum(consistencyNames).default('lease'),
  maxStalenessMs: integerParam({ min: 1, max: stalenessMaxMs }).optional(),
  server: z.string().min(1, { error: 'expected the name of a server' }).optional(),
  minIndex: integerParam({ min: 1, max: Number.MAX_SAFE_INTEGER }).optional(),
};
export const revisionField = () => integerParam({ min: 1, max: Number.MAX_SAFE_INTEGER });

/** Rejects contradictory read options. */
export function checkReadOptions(
  readOptions: { readonly [Name in keyof ReadOptions]?: ReadOptions[Name] | undefined },
  context: z.RefinementCtx,
): void {
  const { consistency, maxStalenessMs, server } = readOptions;
  const reject = (field: string, message: string): void =>
    context.addIssue({ code: 'custom', path: [field], message });
  if (consistency === 'bounded' && maxStalenessMs === undefined) {
    reject('consistency', 'which needs a staleness bound, such as maxStalenessMs=1000');
  }
  if (consistency !== 'bounded' && maxStalenessMs !== undefined) {
    reject('maxStalenessMs', 'but only consistency=bounded accepts it');
  }
  if (server !== undefined && (consistency === 'lease' || consistency === 'quorum')) {
    const advice = 'use consistency=local or bounded to choose a server';
    reject('server', `but consistency=${consistency} is served by the leader: ${advice}`);
  }
}

/** The query of a read: its own parameters and the read options. */
export const readQuery = <Shape extends z.ZodRawShape>(shape: Shape) =>
  z
    .strictObject({ ...shape, ...readOptionFields })
    .superRefine((query, context) => checkReadOptions(query as ReadOptions, context));

const quotedNumber = /^(?:W\/)?"?(\d+)"?$/;

/** Parses `*` or the revision in an ETag. */
const etagField = () =>
  customParam(text => {
    if (text === '*') return '*' as const;
    const [, digits = ''] = quotedNumber.exec(text.trim()) ?? [];
    return parseInteger(digits, 0);
  }, 'an ETag of this key, such as "17", or *');

export const lockName = z
  .string()
  .min(1)
  .max(lockNameMaxLength)
  .refine(name => !hasLoneSurrogate(name), { error: 'which contains an unpaired surrogate' });

/** Node.js reads a header as Latin-1, which is how `fetch` sends it. curl sends UTF-8. */
function decodeHeader(text: unknown): string {
  const bytes = Buffer.from(String(text), 'latin1');
  return bytes.toString(isUtf8(bytes) ? 'utf8' : 'latin1');
}

/** Headers that fence a write with a lock and its token. */
const lockFields = {
  'X-Lock': z.preprocess(decodeHeader, lockName).optional(),
  'X-Fencing-Token': integerParam({ min: 0, max: Number.MAX_SAFE_INTEGER }).optional(),
};
type LockHeaders = z.output<z.ZodObject<typeof lockFields>>;

function checkLock(headers: LockHeaders, context: z.RefinementCtx): void {
  if ((headers['X-Lock'] === undefined) === (headers['X-Fencing-Token'] === undefined)) return;
  const [present, missing] =
    headers['X-Lock'] === undefined ? ['X-Fencing-Token', 'X-Lock'] : ['X-Lock', 'X-Fencing-Token'];
  const message = `but ${missing} is missing: send both headers or neither`;
  context.addIssue({ code: 'custom', path: [present ?? ''], message });
}

export const lockHeaders = z.strictObject(lockFields).superRefine(checkLock);

/** Headers that make a write conditional. */
export const writeHeaders = z
  .strictObject({
    'If-Match': etagField().optional(),
    'If-None-Match': etagField().optional(),
    ...lockFields,
  })
  .superRefine((headers, context) => {
    const { 'If-Match': match, 'If-None-Match': noneMatch } = headers;
    if (match !== undefined && (noneMatch === '*' || noneMatch === match)) {
      const message = 'which contradicts If-None-Match: send only one of them';
      context.addIssue({ code: 'custom', path: ['If-Match'], message });
    }
    checkLock(headers, context);
  });
export type WriteHeaders = z.output<typeof writeHeaders>;

/** Converts If-Match and If-None-Match to transaction conditions. */
export function toPreconditions(headers: WriteHeaders, key: ByteString): Condition[] {
  const conditions: Condition[] = [];
  const { 'If-Match': match, 'If-None-Match': noneMatch } = headers;
  const range = { start: key, end: endOfStoredKey(key) };
  if (match === '*') conditions.push({ on: 'keys.version', ...range, is: '>', number: 0 });
  else if (match !== undefined) {
    conditions.push({ on: 'keys.modRevision', ...range, is: '=', number: match });
  }
  if (noneMatch === '*') conditions.push({ on: 'keys.version', ...range, is: '=', number: 0 });
  else if (noneMatch !== undefined) {
    conditions.push({ on: 'keys.modRevision', ...range, is: '!=', number: noneMatch });
  }
  return conditions;
}

export const formatEtag = (modRevision: number): string => `"${modRevision}"`;

/** Returns the operation that aborts a fenced write unless its token still holds the lock. */
export function toFencingGuard(headers: LockHeaders): Operation[] {
  const { 'X-Lock': lock, 'X-Fencing-Token': token } = headers;
  return lock === undefined || token === undefined ? [] : [{ op: 'keys.guard', lock, token }];
}
