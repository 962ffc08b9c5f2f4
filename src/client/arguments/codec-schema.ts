import { isUint8Array } from 'node:util/types';
import { z } from 'zod';
import { assert } from '../../common/assert.ts';
import { isByteString } from '../../common/codec/byte-string.ts';
import type { HasLayout, Layout } from '../../common/codec/layout.ts';
import { optionsSchema, suggestName } from '../../common/errors/arguments.ts';

const schemaCache = new WeakMap<HasLayout, z.ZodType>();

/**
 * Builds a zod schema that accepts only values that the codec can encode without loss. Encoders do
 * not validate: they skip unknown fields, treat any truthy value as `true` and truncate wide
 * characters in byte strings.
 */
export function codecSchema(codec: HasLayout): z.ZodType {
  const cachedSchema = schemaCache.get(codec);
  if (cachedSchema !== undefined) return cachedSchema;
  assert(codec.layout !== undefined, 'every request codec must have a layout');
  const schema = buildSchema(codec.layout);
  schemaCache.set(codec, schema);
  return schema;
}

/** The schema of each field of an object codec. */
export function fieldSchemas({ layout }: HasLayout): Record<string, z.ZodType> {
  assert(layout?.type === 'object', 'the codec must be an object codec to have fields');
  const entries = Object.entries(layout.fields);
  return Object.fromEntries(entries.map(([name, codec]) => [name, codecSchema(codec)]));
}

/** A schema that accepts one of `names`. Its error message suggests the most similar name. */
export const nameSchema = (names: readonly string[]): z.ZodType =>
  z.enum(names, { error: ({ input }) => formatSuggestion(input, names) });

export function integerSchema(min: number, max = Number.MAX_SAFE_INTEGER): z.ZodType {
  const isValid = (value: number) => Number.isInteger(value) && value >= min && value <= max;
  const error = `expected an integer from ${min} to ${max}`;
  return z.number({ error }).refine(isValid, { error });
}

const formatSuggestion = (input: unknown, names: readonly string[]): string =>
  suggestName(typeof input === 'string' ? input : '', names);

function buildSchema(layout: Layout): z.ZodType {
  switch (layout.type) {
    case 'integer':
      return integerSchema(layout.min, layout.max);
    case 'float':
      return z.number();
    case 'boolean':
      // JavaScript callers may omit flags, which are then encoded as false.
      return z.boolean().optional();
    case 'string':
      return sizedSchema('a string', layout, value =>
        typeof value === 'string' ? Buffer.byteLength(value) : -1,
      );
    case 'byteString':
      return sizedSchema('a ByteString (see encodeUtf8)', layout, value =>
        isByteString(value, layout.max) ? value.length : -1,
      );
    case 'bytes':
      return sizedSchema('a Uint8Array', layout, value =>
        isUint8Array(value) ? value.length : -1,
      );
    case 'enum':
      return nameSchema(layout.values);
    case 'optional':
      return codecSchema(layout.inner).optional();
    case 'list':
      return z.array(codecSchema(layout.element)).max(layout.max);
    case 'object':
      return optionsSchema(fieldSchemas({ layout }));
    case 'union':
      return unionSchema(layout);
    case 'refined':
      return codecSchema(layout.inner).refine(layout.isValid, `invalid: ${layout.violation}`);
  }
}

/**
 * Builds a schema for a value with a size limit. `measure` returns the value's size in bytes, or -1
 * if the value has the wrong type.
 */
function sizedSchema(
  kind: string,
  { min, max }: { readonly min: number; readonly max: number },
  measure: (value: unknown) => number,
): z.ZodType {
  const sizeSuffix = max === Number.MAX_SAFE_INTEGER ? '' : ` of ${min} to ${max} bytes`;
  return z.custom(value => {
    const sizeBytes = measure(value);
    return sizeBytes >= min && sizeBytes <= max;
  }, `expected ${kind}${sizeSuffix}`);
}

function unionSchema({ tag, variants }: Extract<Layout, { type: 'union' }>): z.ZodType {
  const [first, ...rest] = [...variants].map(([name, { shape }]) =>
    optionsSchema({ [tag]: z.literal(name), ...fieldSchemas(shape) }),
  );
  assert(first !== undefined, 'a union codec must have at least one variant');
  return z.discriminatedUnion(tag, [first, ...rest], {
    error: ({ code, input }) =>
      code === 'invalid_union'
        ? formatSuggestion((input as Record<string, unknown>)[tag], [...variants.keys()])
        : `expected an object with "${tag}"`,
  });
}
