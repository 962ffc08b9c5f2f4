import { isPlainObject } from '../../../common/copy-arguments.ts';
import {
  describeValue,
  InvalidArgumentError,
  rejectPromise,
  suggestName,
} from '../../../common/errors/invalid-argument.ts';
import { warnOnce } from '../../../common/errors/warn-once.ts';
import type { FieldName } from '../../../common/field-name.ts';

/* Argument checks. They do without zod, which takes longer to import than the rest of the client. */

/** Throws an InvalidArgumentError unless `value` is valid. `path` names it, as in `kv.put: key`. */
export type Check = (value: unknown, path: string) => void;
type FieldCheck = Check & { readonly adviceIfUndefined?: string };
/** A check for each field of `Options`, or of any of its members if it is a union. */
export type FieldChecks<Options> = { readonly [Name in FieldName<Options>]: FieldCheck };

export function reject(path: string, value: unknown, expected: string): never {
  throw new InvalidArgumentError(`${path} is ${describeValue(value)}, expected ${expected}`);
}

export const expect =
  (expected: string, isValid: (value: unknown) => boolean): Check =>
  (value, path) => {
    if (!isValid(value)) reject(path, value, expected);
  };

export const optional =
  (check: Check): Check =>
  (value, path) => {
    if (value !== undefined) check(value, path);
  };

/** An optional field that guards a write. `object` warns if it is present but undefined. */
export const condition = (check: Check, adviceIfUndefined: string): FieldCheck =>
  Object.assign(optional(check), { adviceIfUndefined });

export const integer = (min: number, max = Number.MAX_SAFE_INTEGER, noun = 'an integer'): Check =>
  expect(
    max === Number.MAX_SAFE_INTEGER
      ? `${noun} of at least ${min}`
      : `${noun} from ${min} to ${max}`,
    value => Number.isSafeInteger(value) && Number(value) >= min && Number(value) <= max,
  );

export const milliseconds = (min: number, max?: number): Check =>
  integer(min, max, 'an integer number of milliseconds');

export const boolean = expect('true or false', value => typeof value === 'boolean');
export const callback = expect('a function', value => typeof value === 'function');

export const text: Check = (value, path) => {
  if (typeof value !== 'string') reject(path, value, 'a string');
  // Every unpaired surrogate encodes as U+FFFD, so different strings would collide.
  if (!value.isWellFormed()) reject(path, value, 'a string without unpaired surrogates');
};

export const nonEmptyText: Check = (value, path) => {
  text(value, path);
  if (value === '') reject(path, value, 'at least one character');
};

/** A name that becomes a segment of a URL path, where `.` and `..` would be resolved. */
export const pathName: Check = (value, path) => {
  nonEmptyText(value, path);
  if (value === '.' || value === '..') reject(path, value, 'a name other than "." and ".."');
};

export const oneOf =
  (names: readonly string[]): Check =>
  (value, path) => {
    if (typeof value !== 'string') reject(path, value, `one of ${names.join(', ')}`);
    if (names.includes(value)) return;
    // A similar symbol means something else, so it is no useful suggestion.
    if (!/\w/.test(value)) reject(path, value, `one of ${names.join(', ')}`);
    throw new InvalidArgumentError(
      `${path} is ${describeValue(value)}; ${suggestName(value, names)}`,
    );
  };

export const arrayOf =
  (check: Check, { min = 0 } = {}): Check =>
  (value, path) => {
    if (!Array.isArray(value)) reject(path, value, 'an array');
    if (value.length < min) throw new InvalidArgumentError(`${path} is empty, expected elements`);
    for (const [index, element] of value.entries()) check(element, `${path}.${index}`);
  };

export const isRecord = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/**
 * An object with only the fields of `Options`. A call does not compile without that type, or without
 * a check for each of its fields. `advice` has hints for the names of other libraries.
 */
export function object<Options = never>(
  fields: [Options] extends [never] ? never : FieldChecks<Options>,
  advice: Readonly<Record<string, string>> = {},
): Check {
  const names = Object.keys(fields);
  const checks = Object.entries<FieldCheck>(fields);
  const conditions = checks.filter(([, check]) => check.adviceIfUndefined !== undefined);
  return (value, path) => {
    if (!isRecord(value) || value instanceof AbortSignal) {
      reject(path, value, `an object { ${names.join(', ')} }`);
    }
    rejectPromise(path, value);
    // Report a misspelled field first, because it usually explains a missing one.
    const unknown = Object.keys(value).find(name => !Object.hasOwn(fields, name));
    if (unknown !== undefined) {
      const hint = Object.hasOwn(advice, unknown) ? advice[unknown] : suggestName(unknown, names);
      const message = `${path} has an unknown option ${describeValue(unknown)}; ${hint}`;
      throw new InvalidArgumentError(message);
    }
    for (const [name, check] of checks) check(value[name], `${path}.${name}`);
    warnOfUnsetConditions(conditions, value, path);
  };
}

function warnOfUnsetConditions(
  conditions: readonly (readonly [string, FieldCheck])[],
  value: Readonly<Record<string, unknown>>,
  path: string,
): void {
  for (const [name, { adviceIfUndefined: advice }] of conditions) {
    if (name in value && value[name] === undefined)
      warnOnce(
        name,
        `${path}.${name} is undefined, so the write does not have that condition; ${advice}, or leave the field out`,
      );
  }
}

export const all =
  (...checks: readonly Check[]): Check =>
  (value, path) => {
    for (const check of checks) check(value, path);
  };

/** Requires exactly one of the fields of an object, or at most one if `isOptional`. */
export const exclusive =
  (names: readonly string[], { isOptional = false } = {}): Check =>
  (value, path) => {
    const given = names.filter(name => isRecord(value) && value[name] !== undefined);
    if (given.length === 1 || (isOptional && given.length === 0)) return;
    const found = given.length === 0 ? 'none' : given.join(' and ');
    const count = isOptional ? 'at most' : 'exactly';
    throw new InvalidArgumentError(
      `${path} needs ${count} one of ${names.join(', ')}; got ${found}`,
    );
  };

/** Deeper data is almost certainly circular. The servers allow the same depth. */
const jsonDepthMax = 100;

/** Data that `JSON.stringify` does not corrupt. Undefined fields are left out, as usual. */
export const json: Check = (value, path) => checkJson(value, [path], false);

/** Like `json`, but accepts every value that defines its own JSON form, such as a URL or Buffer. */
export const convertibleJson: Check = (value, path) => checkJson(value, [path], true);

const isJsonScalar = (value: unknown): boolean =>
  typeof value === 'string' ||
  typeof value === 'boolean' ||
  value === null ||
  Number.isFinite(value);

function checkJson(value: unknown, path: (string | number)[], trustsToJson: boolean): void {
  if (isJsonScalar(value)) return;
  const type = Object.prototype.toString.call(value).slice('[object '.length, -1);
  if (type === 'Date' && Number.isFinite(Number(value))) return;
  const hasToJson = typeof Object(value).toJSON === 'function';
  if (hasToJson && trustsToJson && type !== 'Date') return;
  if (typeof value !== 'object' || value === null) reject(path.join('.'), value, 'JSON data');
  if (type !== 'Object' && type !== 'Array') {
    throw new InvalidArgumentError(`${path.join('.')} has the type ${type}, expected JSON data`);
  }
  if (!hasToJson) checkMembers(value, path, trustsToJson);
}

function checkMembers(value: object, path: (string | number)[], trustsToJson: boolean): void {
  if (path.length > jsonDepthMax) {
    throw new InvalidArgumentError(
      `${path[0]} is circular or has more than ${jsonDepthMax} levels`,
    );
  }
  const isArray = Array.isArray(value);
  if (!isArray) {
    const members = Object.values(value);
    if (members.length === 0) warnOfHiddenState(value, path);
    if (members.every(isJsonScalar)) return;
  }
  for (const [name, member] of isArray ? value.entries() : Object.entries(value)) {
    path.push(name);
    if (isArray || member !== undefined) checkJson(member, path, trustsToJson);
    path.pop();
  }
}

/** An instance that has getters or methods, but no enumerable field, probably has private ones. */
function warnOfHiddenState(value: object, path: readonly (string | number)[]): void {
  if (!inheritsMembers(value)) return;
  const name = value.constructor?.name || 'a class';
  warnOnce(
    `empty instance of ${name}`,
    `${path.join('.')} is an instance of ${name} without enumerable fields, so it is stored as {}; add a toJSON method, or pass plain data`,
  );
}

function inheritsMembers(value: object): boolean {
  if (isPlainObject(value)) return false;
  const prototype: object = Object.getPrototypeOf(value);
  return (
    Reflect.ownKeys(prototype).some(key => key !== 'constructor') || inheritsMembers(prototype)
  );
}
