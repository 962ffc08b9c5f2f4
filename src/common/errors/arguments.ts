import { z } from 'zod';
import type { FieldName } from '../field-name.ts';
import { timerMaxMs } from '../types.ts';
import {
  describeValue,
  InvalidArgumentError,
  rejectPromise,
  rejectUndefined,
  suggestName,
} from './invalid-argument.ts';
import { validateValue } from './validation-message.ts';

export { InvalidArgumentError, suggestName };

/** A schema for each field of `Options`, and for no other. */
export type FieldSchemas<Options> = Record<FieldName<Options>, z.ZodType>;

type UncheckedField<Value, Input> = Value extends readonly (infer Element)[]
  ? Input extends readonly (infer InputElement)[]
    ? UncheckedField<Element, InputElement>
    : never
  : [FieldName<Input>] extends [never]
    ? never
    : Exclude<FieldName<Value>, FieldName<Input>>;

/** An argument for `Schema`. It does not compile if its type has a field that the schema would reject. */
export type CheckedBy<Schema extends z.ZodType, Value> = Value &
  ([UncheckedField<Value, z.input<Schema>>] extends [never]
    ? unknown
    : { readonly fieldWithoutCheck: UncheckedField<Value, z.input<Schema>> });

/**
 * Throws an InvalidArgumentError unless `value`, the argument `name` of `functionName`, fits
 * `schema`.
 */
export function assertArgument<Schema extends z.ZodType, Value>(
  functionName: string,
  name: string,
  schema: Schema,
  value: CheckedBy<Schema, Value>,
): void {
  rejectUnsetValues(`${functionName}: ${name}`, schema, value);
  if (schema.safeParse(value).success) return;
  const describePath = (path: string): string => (path === '' ? name : `${name}.${path}`);
  const result = validateValue(schema, value, { describePath, noun: 'option' });
  if (result.type === 'invalid')
    throw new InvalidArgumentError(`${functionName}: ${result.problem}`);
}

/**
 * Throws if `value` has a promise where `schema` has an object, which zod accepts, or undefined in an
 * `exactOptional` field. Declare a field in that way if it selects, guards or bounds the call.
 */
export function rejectUnsetValues(path: string, schema: z.core.$ZodType, value: unknown): void {
  if (typeof value !== 'object' || value === null) return;
  const { def } = (schema as z.core.$ZodTypes)._zod;
  if ('innerType' in def) rejectUnsetValues(path, def.innerType, value);
  if (def.type === 'object') rejectPromise(path, value);
  else if (def.type !== 'array') return;
  for (const [name, member] of Object.entries(value)) {
    const inner = def.type === 'array' ? def.element : def.shape[name];
    if (member === undefined && inner instanceof z.ZodExactOptional)
      rejectUndefined(`${path}.${name}`);
    if (typeof member === 'object' && inner?._zod)
      rejectUnsetValues(`${path}.${name}`, inner, member);
  }
}

/**
 * Builds the schema of an options object that rejects unknown options. `hintsByOption` maps the
 * names of other libraries' options to a hint for the error message.
 */
export function optionsSchema<Fields extends z.ZodRawShape>(
  fields: Fields,
  hintsByOption: Readonly<Record<string, string>> = {},
) {
  const knownNames = Object.keys(fields);
  return z.strictObject(fields, {
    error: issue => {
      if (issue.code !== 'unrecognized_keys')
        return `expected an object { ${knownNames.join(', ')} }`;
      const [name = ''] = issue.keys;
      const hint = Object.hasOwn(hintsByOption, name)
        ? hintsByOption[name]
        : suggestName(name, knownNames);
      return `unknown option ${describeValue(name)}; ${hint}`;
    },
  });
}

export const stringSchema = z.string({ error: 'expected a string' });

export const functionSchema = z.custom(value => typeof value === 'function', {
  error: 'expected a function',
});

/** A duration that a Node.js timer can represent; a longer timer would fire immediately. */
export const timeoutSchema = z
  .number({ error: `expected milliseconds from 0 to ${timerMaxMs}` })
  .min(0)
  .max(timerMaxMs);
