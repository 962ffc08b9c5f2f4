import { z } from 'zod';
import { boundedInteger } from '../../../common/errors/validation-message.ts';
import { mebibyte } from '../../../common/types.ts';
import { hourMs } from '../../../common/units.ts';

/* Schemas for single values. Each also accepts text, because that is what a variable yields. */

export const textSchema = z
  .string({ error: 'expected a string' })
  .refine(text => !text.includes('\0'), { error: 'expected a string without NUL characters' });

export const nonEmptyTextSchema = textSchema.min(1, { error: 'expected a non-empty string' });

/** Text, or a number or boolean that is converted to text. */
export const scalarTextSchema = z.preprocess(
  value => (typeof value === 'number' || typeof value === 'boolean' ? String(value) : value),
  textSchema,
);

/** An optional value. As in Compose, the empty text of an unset variable counts as absent. */
export const optionalValue = <Schema extends z.ZodType>(schema: Schema) =>
  z.preprocess(value => (value === '' ? undefined : value), schema.optional());

export const optionalTextSchema = optionalValue(scalarTextSchema);

export const oneOf = <const Value extends string>(...values: readonly [Value, ...Value[]]) =>
  z.enum(values, { error: `expected ${values.map(value => `"${value}"`).join(', ')}` });

export function parseBoolean(value: unknown): unknown {
  if (typeof value !== 'string') return value;
  if (/^(?:true|y|yes|on)$/i.test(value)) return true;
  return /^(?:false|n|no|off)$/i.test(value) ? false : value;
}

export const booleanSchema = z.preprocess(
  parseBoolean,
  z.boolean({ error: 'expected true or false' }),
);

export const integerSchema = (min: number, max = Number.MAX_SAFE_INTEGER) =>
  z.preprocess(
    value => (typeof value === 'string' && /^[-+]?\d+$/.test(value) ? Number(value) : value),
    boundedInteger('an integer', min, max),
  );

const modeError = 'expected permissions such as 0440';
/** Permission bits, as a number or as octal text. */
export const modeSchema = (max: number) =>
  z.preprocess(
    value =>
      typeof value === 'string' && /^(?:0o)?[0-7]+$/.test(value)
        ? Number.parseInt(value.replace('0o', ''), 8)
        : value,
    z.int({ error: modeError }).min(0, { error: modeError }).max(max, { error: modeError }),
  );

/** Builds a schema for a number that `parse` reads from text. `parse` returns NaN on failure. */
const quantitySchema = (parse: (text: string) => number, error: string) =>
  z.preprocess(
    value => (typeof value === 'string' || typeof value === 'number' ? parse(`${value}`) : value),
    z.number({ error }),
  );

const decimalPattern = String.raw`(\d{1,18}(?:\.\d{0,18})?|\.\d{1,18})`;
const msPerUnit: Readonly<Record<string, number>> = {
  ns: 1e-6,
  us: 1e-3,
  µs: 1e-3,
  μs: 1e-3,
  ms: 1,
  s: 1000,
  m: 60_000,
  h: hourMs,
  d: 24 * hourMs,
  w: 7 * 24 * hourMs,
};
const durationPartPattern = new RegExp(
  `${decimalPattern}(${Object.keys(msPerUnit).join('|')})`,
  'gy',
);

export function parseDurationMs(text: string): number {
  if (text === '0') return 0;
  if (text === '' || text.replaceAll(durationPartPattern, '') !== '') return Number.NaN;
  const ms = [...text.matchAll(durationPartPattern)].reduce(
    (sum, [, count, unit = '']) => sum + Number(count) * (msPerUnit[unit] ?? 0),
    0,
  );
  return ms > 0 ? Math.max(1, Math.round(ms)) : 0;
}

/** Parses a duration such as `1m30s` or `1.5s` into milliseconds. */
export const durationSchema = quantitySchema(
  parseDurationMs,
  'expected a duration such as "10s"',
).refine(ms => ms <= 24 * hourMs, { error: 'expected at most 24h' });

const sizePattern = new RegExp(`^${decimalPattern} ?(?:([kmgtp])i?)?b?$`, 'i');

/** Returns NaN for a text that is not a size. */
export function parseBytes(text: string): number {
  const [, count, prefix] = sizePattern.exec(text) ?? [];
  const exponent = prefix === undefined ? 0 : 'kmgtp'.indexOf(prefix.toLowerCase()) + 1;
  return Math.floor(Number(count) * 1024 ** exponent);
}

/** Parses a size such as `64M`, `1.5GiB` or a byte count into bytes. All units are binary. */
export const bytesSchema = quantitySchema(parseBytes, 'expected an amount such as "64M"').refine(
  bytes => bytes <= 1024 ** 4,
  { error: 'expected at most 1024G' },
);

/** Parses a size into MiB, rounded up. */
export const memorySchema = bytesSchema.transform(bytes => Math.ceil(bytes / mebibyte));

const cpusMax = 1024;
const cpusPattern = new RegExp(`^${decimalPattern}$`);

/** Parses a CPU count such as `0.5` into thousandths of a CPU. */
export const cpusSchema = quantitySchema(
  text => (cpusPattern.test(text) ? Number(text) : Number.NaN),
  'expected a number such as 0.5',
)
  .refine(cpus => cpus <= cpusMax, { error: `expected 0 to ${cpusMax}` })
  .transform(cpus => Math.round(1000 * cpus));
