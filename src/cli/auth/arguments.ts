import { InvalidArgumentError } from 'commander';
import { dayMs } from '../../common/units.ts';
import { authNameRuleText, type Grant, isAuthName, parseGrant } from '../../machines/auth/grant.ts';
import { authLimits } from '../../machines/auth/state.ts';

const msByDurationUnit: Readonly<Record<string, number>> = {
  s: 1000,
  m: 60_000,
  h: 3_600_000,
  d: dayMs,
};

/** Applies a parser to each value of a variadic argument. */
export const variadicParser =
  <Value>(parse: (text: string) => Value) =>
  (text: string, previous: readonly Value[] = []): readonly Value[] => [...previous, parse(text)];

export function parseName(text: string): string {
  // A token pasted by mistake would pass the name check, and the secret would then be stored and
  // logged as a name.
  if (text.startsWith('grt_')) throw new InvalidArgumentError('Expected a name, not a token.');
  if (isAuthName(text)) return text;
  throw new InvalidArgumentError(`Expected ${authNameRuleText}.`);
}

export function parseGrantArgument(text: string): Grant {
  const grant = parseGrant(text);
  if (typeof grant === 'string') throw new InvalidArgumentError(grant);
  return grant;
}

export function parseTokenId(text: string): string {
  if (/^[0-9a-f]{16}$/.test(text)) return text;
  throw new InvalidArgumentError('Expected a token ID: the 16 hexadecimal digits after "grt_".');
}

export function parseLabel(text: string): string {
  if (Buffer.byteLength(text) <= authLimits.labelBytes) return text;
  throw new InvalidArgumentError(`Expected at most ${authLimits.labelBytes} bytes.`);
}

/**
 * Parses a duration such as `90m` or `7d` to milliseconds. A number without a unit means seconds.
 */
export function parseTtlMs(text: string): number {
  const [, count, unit = 's'] = /^(\d+)([smhd])?$/.exec(text) ?? [];
  const ttlMs = Number(count) * (msByDurationUnit[unit] ?? 0);
  if (ttlMs > 0 && ttlMs <= authLimits.tokenTtlMs) return ttlMs;
  throw new InvalidArgumentError(
    `Expected a duration from 1s to ${authLimits.tokenTtlMs / dayMs}d, such as 12h.`,
  );
}

/** Like `parseTtlMs`, but requires the unit, because `30` for `30d` could delete data. */
export function parseAgeMs(text: string): number {
  if (!/^\d+$/.test(text)) return parseTtlMs(text);
  throw new InvalidArgumentError(`Add the unit s, m, h or d, as in ${text}d.`);
}
