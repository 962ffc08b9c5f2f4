import { z } from 'zod';
import { parseInteger } from '../../common/parse-integer.ts';
import { msPerSecond } from '../../common/units.ts';
import { ttlMaxMs } from '../../machines/leases/lease-table.ts';
import { jsonSchemaKeywords } from './json-schema.ts';

/* Schemas for parameters and headers. Parsing is strict, so that typos are rejected. */

const secondsPattern = /^(?:0|[1-9]\d*)(?:\.\d+)?$/;

/** Creates a string schema that fails with "expected …" when `parse` returns undefined. */
const parsedStringSchema = <Value>(
  parse: (text: string) => Value | undefined,
  expectation: string,
) =>
  z.string().transform((text, context) => {
    const value = parse(text);
    if (value !== undefined) return value;
    context.addIssue({ code: 'custom', message: `expected ${expectation}` });
    return z.NEVER;
  });

export const integerParam = ({ min, max }: { readonly min: number; readonly max: number }) =>
  parsedStringSchema(
    text => parseInteger(text, min, max),
    `an integer from ${min} to ${max}, in digits`,
  ).register(jsonSchemaKeywords, {
    type: 'integer',
    minimum: min,
    maximum: max,
  });

/** The page size of a list request. */
export const pageLimitParam = () => integerParam({ min: 1, max: 1000 }).default(100);

const booleanValues: Readonly<Record<string, boolean>> = {
  true: true,
  false: false,
  1: true,
  0: false,
};
export const booleanParam = () =>
  parsedStringSchema(
    text => (Object.hasOwn(booleanValues, text) ? booleanValues[text] : undefined),
    'true or false (or 1 or 0)',
  ).register(jsonSchemaKeywords, { type: 'boolean' });

/** Parses a duration in seconds, which may be fractional, to milliseconds. */
export const secondsParam = () =>
  parsedStringSchema(
    text => {
      const ttlMs = Math.round(msPerSecond * Number(text));
      const isValid = secondsPattern.test(text) && ttlMs >= 1 && ttlMs <= ttlMaxMs;
      return isValid ? ttlMs : undefined;
    },
    `seconds above 0, such as 30 or 0.5, and at most ${ttlMaxMs / msPerSecond}`,
  ).register(jsonSchemaKeywords, {
    type: 'number',
    exclusiveMinimum: 0,
    maximum: ttlMaxMs / msPerSecond,
  });

export const customParam = <Value>(
  parse: (text: string) => Value | undefined,
  expectation: string,
) => parsedStringSchema(parse, expectation);

export const hasLoneSurrogate = (text: string): boolean => !text.isWellFormed();
