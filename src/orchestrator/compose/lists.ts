import { z } from 'zod';
import { isObject } from './keys.ts';

const stringError = 'expected a string';
const valueError = 'expected a value: variables are not inherited from your environment';
const value = z
  .union([z.string(), z.number(), z.boolean()], { error: valueError })
  .transform(String)
  .refine(text => !text.includes('\0'), { error: 'expected a string without NUL characters' });

/** Builds a schema that accepts `{NAME: value}` or `["NAME=value"]`. */
export const variableMapSchema = (error: string) =>
  z.preprocess(
    input => (Array.isArray(input) ? parsePairs(input) : input),
    z.record(z.string().regex(/^[^=\0]+$/, { error: stringError }), value, { error }),
  );

function parsePairs(lines: readonly unknown[]): unknown {
  if (!lines.every(line => typeof line === 'string')) return lines;
  return Object.fromEntries(
    lines.map(line => {
      const index = line.indexOf('=');
      return index < 0 ? [line, undefined] : [line.slice(0, index), line.slice(index + 1)];
    }),
  );
}

/** Builds a schema that accepts a string or a list of strings. */
export const stringOrList = (error: string) =>
  z.preprocess(
    input => (typeof input === 'string' ? [input] : input),
    z.array(z.string({ error }), { error }).max(100),
  );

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
    .max(1000);
