import { z } from 'zod';
import { hasHalfCharacter, textOf, wholeNumber } from '../../api/core/fields.ts';
import { RequestProblem } from '../../api/core/problem.ts';
import type { ReadDemand } from '../../client/read/query.ts';
import { type ByteString, utf8BytesOf } from '../../common/codec/byte-string.ts';
import { lockNameMaxLength } from '../../machines/contract/input-rules.ts';
import { keyMaxBytes } from '../../machines/kv/item.ts';
import { endOfStoredKey, isLongMigratedKey } from '../../machines/kv/migrated-key.ts';
import { isReserved } from '../../machines/kv/reserved.ts';
import type { Condition, Operation } from '../../machines/runtime/registry.ts';

const consistencyNames = ['lease', 'quorum', 'bounded', 'local'] as const;
const stalenessMaxMs = 24 * 60 * 60 * 1000;

/** Validates a key and returns its UTF-8 bytes. Throws `badParameter` if it is invalid. */
export function keyOf(text: string): ByteString {
  const problem = problemOfKey(text);
  if (problem === undefined) return utf8BytesOf(text);
  throw new RequestProblem(
    'badParameter',
    problem,
    `A key must be 1 to ${keyMaxBytes} bytes of UTF-8.`,
  );
}

/** Like `parseKey`, for reads and deletes: also accepts a key that an upgrade has lengthened. */
export const parseStoredKey = (text: string): ByteString =>
  isMigrated(text) ? utf8BytesOf(text) : keyOf(text);

const isMigrated = (text: string): boolean =>
  isLongMigratedKey(utf8BytesOf(text)) && !hasHalfCharacter(text);

function problemOfKey(text: string): string | undefined {
  if (text === '') return 'the key is empty';
  // Every unpaired surrogate encodes as U+FFFD, so different keys would collide.
  if (hasHalfCharacter(text)) return 'the key contains an unpaired surrogate';
  if (isReserved(text)) {
    return 'the key begins with a zero byte, which is reserved for internal keys';
  }
  const { length } = utf8BytesOf(text);
  return length <= keyMaxBytes ? undefined : `the key has ${length} bytes`;
}

const keyText = (use: 'write' | 'lookup' | 'range') =>
  z.string().transform((text, context): ByteString => {
    if (use === 'range' && text === '') return '' as ByteString;
    const problem = problemOfKey(text);
    if (problem === undefined) return utf8BytesOf(text);
    if (use !== 'write' && isMigrated(text)) return utf8BytesOf(text);
    context.addIssue({ code: 'custom', message: `${problem}, expected 1 to ${keyMaxBytes} bytes` });
    return z.NEVER;
  });

export const keyField = () => keyText('lookup');
export const writableKeyField = () => keyText('write');
/** A prefix or range bound. An empty string means unbounded. */
export const rangeField = () => keyText('range');

/** Query parameters that select the read consistency and the server. */
export const readDemandFields = {
  consistency: z.enum(consistencyNames).default('lease'),
  maxStalenessMs: wholeNumber({ min: 1, max: stalenessMaxMs }).optional(),
  server: z.string().min(1, { error: 'expected the name of a server' }).optional(),
  minIndex: wholeNumber({ min: 1, max: Number.MAX_SAFE_INTEGER }).optional(),
};
export const revisionField = () => wholeNumber({ min: 1, max: Number.MAX_SAFE_INTEGER });

/** Rejects contradictory read options. */
export function checkReadDemand(demand: ReadDemand, context: z.RefinementCtx): void {
  const { consistency, maxStalenessMs, server } = demand;
  const refuse = (field: string, message: string): void =>
    context.addIssue({ code: 'custom', path: [field], message });
  if (consistency === 'bounded' && maxStalenessMs === undefined) {
    refuse('consistency', 'which needs a staleness bound, such as maxStalenessMs=1000');
  }
  if (consistency !== 'bounded' && maxStalenessMs !== undefined) {
    refuse('maxStalenessMs', 'but only consistency=bounded accepts it');
  }
  if (server !== undefined && (consistency === 'lease' || consistency === 'quorum')) {
    const other = 'use consistency=local or bounded to choose a server';
    refuse('server', `but consistency=${consistency} is served by the leader: ${other}`);
  }
}

const quotedNumber = /^(?:W\/)?"?(\d{1,15})"?$/;

/** Parses `*` or the revision in an ETag. */
const etagField = () =>
  textOf(text => {
    if (text === '*') return '*' as const;
    const [, digits] = quotedNumber.exec(text.trim()) ?? [];
    return digits === undefined ? undefined : Number(digits);
  }, 'an ETag of this key, such as "17", or *');

export const lockName = z
  .string()
  .min(1)
  .max(lockNameMaxLength)
  .refine(name => !hasHalfCharacter(name), { error: 'which contains an unpaired surrogate' });

/** Headers that fence a write with a lock and its token. */
const lockFields = {
  'X-Lock': lockName.optional(),
  'X-Fencing-Token': wholeNumber({ min: 0, max: Number.MAX_SAFE_INTEGER }).optional(),
};
type LockHeaders = z.output<z.ZodObject<typeof lockFields>>;

function checkLock(headers: LockHeaders, context: z.RefinementCtx): void {
  if ((headers['X-Lock'] === undefined) === (headers['X-Fencing-Token'] === undefined)) return;
  const [there, missing] =
    headers['X-Lock'] === undefined ? ['X-Fencing-Token', 'X-Lock'] : ['X-Lock', 'X-Fencing-Token'];
  const message = `but ${missing} is missing: send both headers or neither`;
  context.addIssue({ code: 'custom', path: [there ?? ''], message });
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
export function preconditionsOf(headers: WriteHeaders, key: ByteString): Condition[] {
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

export const etagOf = (modRevision: number): string => `"${modRevision}"`;

/** Returns the operation that aborts a fenced write unless its token still holds the lock. */
export function guardOf(headers: LockHeaders): Operation[] {
  const { 'X-Lock': lock, 'X-Fencing-Token': token } = headers;
  return lock === undefined || token === undefined ? [] : [{ op: 'keys.guard', lock, token }];
}
