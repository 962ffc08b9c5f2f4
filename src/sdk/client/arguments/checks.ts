import {
  describeValue,
  InvalidArgumentError,
  rejectPromise,
  rejectUndefined,
  suggestName,
} from '../../../common/errors/invalid-argument.ts';
import type { FieldName } from '../../../common/field-name.ts';

/* Argument checks. They do without zod, which takes longer to import than the rest of the client. */

/** Throws an InvalidArgumentError unless `value` is valid. `path` names it, as in `kv.put: key`. */
export type Check = (value: unknown, path: string) => void;
type OptionalCheck<IsExact extends boolean> = Check & { readonly isExact: IsExact };

/**
 * A check for each field of `Options`, or of any of its members if it is a union. The type decides:
 * `a?: T` needs `exactOptional`, and `a?: T | undefined` needs `optional`.
 */
export type FieldChecks<Options> = {
  readonly [Name in FieldName<Options>]: [Options] extends [{ readonly [_ in Name]: unknown }]
    ? Check
    : OptionalCheck<undefined extends FieldType<Options, Name> ? false : true>;
};
type FieldType<Options, Name> = Options extends unknown
  ? Required<Options>[Name & keyof Options]
  : never;

export function reject(path: string, value: unknown, expected: string): never {
  throw new InvalidArgumentError(`${path} is ${describeValue(value)}, expected ${expected}`);
}

export const expect =
  (expected: string, isValid: (value: unknown) => boolean): Check =>
  (value, path) => {
    if (!isValid(value)) reject(path, value, expected);
  };

const skipUndefined =
  (check: Check): Check =>
  (value, path) => {
    if (value !== undefined) check(value, path);
  };

/** A field for which undefined is the same as leaving it out: a setting with a default, or a cursor. */
export const optional = (check: Check): OptionalCheck<false> =>
  Object.assign(skipUndefined(check), { isExact: false } as const);

/**
 * A field that selects, guards or bounds a call. It may be left out, but `object` refuses it if it is
 * present and undefined, as after a misspelled property.
 */
export const exactOptional = (check: Check): OptionalCheck<true> =>
  Object.assign(skipUndefined(check), { isExact: true } as const);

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
  const checks = Object.entries<Check & { readonly isExact?: boolean }>(fields);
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
    for (const [name, check] of checks) {
      const member = value[name];
      if (member === undefined && check.isExact && name in value)
        rejectUndefined(`${path}.${name}`);
      check(member, `${path}.${name}`);
    }
  };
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
