import { z } from 'zod';
import { mebibyte } from '../../common/types.ts';

/* Schemas for durations, memory sizes and CPU counts in Compose syntax. */

const msPerUnit: Readonly<Record<string, number>> = {
  ms: 1,
  s: 1000,
  m: 60_000,
  h: 3_600_000,
};
const durationMaxMs = 3_600_000;
const durationError = 'expected a duration such as "10s"';

/** Parses a duration such as `1m30s` into milliseconds. */
export const durationSchema = z
  .string({ error: durationError })
  .regex(/^(?:\d{1,9}(?:ms|s|m|h))+$/, { error: durationError })
  .transform(text =>
    [...text.matchAll(/(\d+)(ms|s|m|h)/g)].reduce(
      (sum, [, count, unit = 'ms']) => sum + Number(count) * (msPerUnit[unit] ?? 1),
      0,
    ),
  )
  .refine(ms => ms <= durationMaxMs, { error: 'expected at most an hour' });

const bytesPerUnit: Readonly<Record<string, number>> = {
  b: 1,
  k: 1024,
  m: mebibyte,
  g: 1024 * mebibyte,
};
const memoryMaxMib = 1024 * 1024;
const memoryError = 'expected an amount such as "64M"';

/** Parses a size such as `64M`, or a byte count, into MiB, rounded up. */
export const memorySchema = z
  .union([z.string(), z.number()], { error: memoryError })
  .transform(String)
  .refine(text => /^\d+(?:\.\d+)?(?:[bkmg]b?)?$/i.test(text), { error: memoryError })
  .transform(text => {
    const unit = /[bkmg]/i.exec(text)?.[0].toLowerCase() ?? 'b';
    return Math.ceil((Number.parseFloat(text) * (bytesPerUnit[unit] ?? 1)) / mebibyte);
  })
  .refine(mib => mib <= memoryMaxMib, { error: 'expected at most 1024G' });

const cpusError = 'expected a number such as 0.5';
const cpusMax = 1024;
const cpuMillePerCpu = 1000;

/** Parses a CPU count such as `0.5` into thousandths of a CPU. */
export const cpusSchema = z
  .union([z.string(), z.number()], { error: cpusError })
  .transform(String)
  .refine(text => /^\d+(?:\.\d+)?$/.test(text), { error: cpusError })
  .refine(text => Number(text) <= cpusMax, { error: `expected 0 to ${cpusMax}` })
  .transform(text => Math.round(cpuMillePerCpu * Number(text)));
