import { z } from 'zod';
import { composeNameSchema } from '../../spec/field-rules.ts';
import { nonEmptyTextSchema, scalarTextSchema } from './scalars.ts';
import { isObject } from './support.ts';

/* Schemas for lists and maps, most of which have a short and a long syntax. */

const itemsMax = 1000;

const isTextList = (value: unknown): value is readonly string[] =>
  Array.isArray(value) && value.every(item => typeof item === 'string');

/** Accepts `{NAME: value}` or `["NAME=value"]`. A name without a value maps to null. */
export const assignmentsSchema = z.preprocess(
  input => (isTextList(input) ? Object.fromEntries(input.map(splitAssignment)) : input),
  z.record(z.string().regex(/^[^=\0]+$/), scalarTextSchema.nullable(), {
    error: 'expected {"NAME": "value"} or ["NAME=value"]',
  }),
);

function splitAssignment(text: string): [string, string | null] {
  const index = text.indexOf('=');
  return index < 0 ? [text, null] : [text.slice(0, index), text.slice(index + 1)];
}

/** Like `assignmentsSchema`, but a name without a value maps to the empty string. */
export const textMapSchema = assignmentsSchema.transform(
  (values): Record<string, string> =>
    Object.fromEntries(Object.entries(values).map(([name, value]) => [name, value ?? ''])),
);

/** Builds a schema for a list, in which a single string stands for a list of one item. */
export const listOf = <Schema extends z.ZodType>(schema: Schema) =>
  z.preprocess(
    input => (typeof input === 'string' ? [input] : input),
    z.array(schema, { error: 'expected a list' }).max(itemsMax),
  );

/** A list of distinct texts. Empty items, which unset variables leave, are dropped. */
export const textListSchema = listOf(scalarTextSchema).transform(items =>
  [...new Set(items)].filter(item => item !== ''),
);

export const pathListSchema = listOf(nonEmptyTextSchema);

/** Builds a schema for a list whose items may use Compose's short or long syntax. */
export const shortOrLongList = <Schema extends z.ZodType>(
  error: string,
  expandShortSyntax: (shortSyntax: string) => object | undefined,
  schema: Schema,
) =>
  z
    .array(
      z
        .preprocess(
          input => {
            const isShort = typeof input === 'string' || typeof input === 'number';
            return isShort ? expandShortSyntax(String(input)) : input;
          },
          z.custom<unknown>(isObject, { error }),
        )
        .pipe(schema),
      { error: `expected a list in which each item is ${error.replace(/^expected /, '')}` },
    )
    .max(itemsMax);

/** Builds a schema for a map whose keys must be valid Compose names. */
export const namedMap = <Schema extends z.ZodType>(schema: Schema, error: string) =>
  z.record(z.string(), schema, { error }).superRefine((members, context) => {
    for (const name of Object.keys(members)) {
      const message = composeNameSchema.safeParse(name).error?.issues[0]?.message;
      if (message !== undefined) context.addIssue({ code: 'custom', path: [name], message });
    }
  });

/** Like `namedMap`, but also accepts a plain list of names. */
export const namedMapOrList = <Schema extends z.ZodType>(noun: string, schema: Schema) =>
  z.preprocess(
    value => (isTextList(value) ? Object.fromEntries(value.map(name => [name, {}])) : value),
    namedMap(
      z.preprocess(value => value ?? {}, schema),
      `expected ${noun}, as a list of names or an object`,
    ),
  );
