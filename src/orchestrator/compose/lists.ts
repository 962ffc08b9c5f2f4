import { z } from 'zod';
import { isObject } from './keys.ts';

const textError = 'expected a string';
const valueError = 'expected a value: variables are not inherited from your environment';
const value = z
  .union([z.string(), z.number(), z.boolean()], { error: valueError })
  .transform(String)
  .refine(text => !text.includes('\0'), { error: 'expected a string without NUL characters' });

/** Builds a schema that accepts `{NAME: value}` or `["NAME=value"]`. */
export const variables = (error: string) =>
  z.preprocess(
    written => (Array.isArray(written) ? pairsOf(written) : written),
    z.record(z.string().regex(/^[^=\0]+$/, { error: textError }), value, { error }),
  );

function pairsOf(lines: readonly unknown[]): unknown {
  if (!lines.every(line => typeof line === 'string')) return lines;
  return Object.fromEntries(
    lines.map(line => {
      const place = line.indexOf('=');
      return place < 0 ? [line, undefined] : [line.slice(0, place), line.slice(place + 1)];
    }),
  );
}

/** Builds a schema that accepts a string or a list of strings. */
export const texts = (error: string) =>
  z.preprocess(
    written => (typeof written === 'string' ? [written] : written),
    z.array(z.string({ error }), { error }).max(100),
  );

/** Builds a schema for a list whose items may use Compose's short or long syntax. */
export const longForms = <Shape extends z.ZodType>(
  error: string,
  longOf: (short: string) => object | undefined,
  shape: Shape,
) =>
  z
    .array(
      z
        .preprocess(
          written => {
            const isShort = typeof written === 'string' || typeof written === 'number';
            return isShort ? longOf(String(written)) : written;
          },
          z.custom<unknown>(isObject, { error }),
        )
        .pipe(shape),
      { error: `expected a list in which each item is ${error.replace(/^expected /, '')}` },
    )
    .max(1000);
