import assert from 'node:assert/strict';
import { type Codec, decode, encode } from '../../src/common/codec/codec.ts';
import type { Random } from '../../src/simulation/core/random.ts';

const extremeNumbers = [0, 1, 10, 86_400_000, 2 ** 32, 2 ** 52, Number.MAX_SAFE_INTEGER] as const;
const extremeStrings = [
  '',
  '\0',
  '__proto__',
  'j-9999999999999999',
  '😀'.repeat(25),
  ...[100, 128, 200, 768, 1024].map(length => 'x'.repeat(length)),
  'ÿ'.repeat(1024),
] as const;

export const pick = <Item>(items: readonly Item[], random: Random): Item =>
  items[random.below(items.length)] ?? assert.fail('nothing to pick');

/** Replaces one leaf with a boundary value, or repeats the elements of one list. */
function distort(value: unknown, random: Random): unknown {
  if (typeof value === 'string') return random.pick(extremeStrings);
  if (typeof value === 'boolean') return !value;
  if (typeof value !== 'object' || value === null) return random.pick(extremeNumbers);
  const entries = Object.entries(value);
  if (entries.length === 0 || value instanceof Uint8Array) return value;
  const [key, child] = pick(entries, random);
  if (!Array.isArray(value)) return { ...value, [key]: distort(child, random) };
  return random.chance(0.2)
    ? [...value, ...value]
    : value.with(Number(key), distort(child, random));
}

/**
 * Encodes and decodes a value. Returns undefined if the codec rejects the value, in which case no
 * server can receive it.
 */
export function roundTrip<Value>(codec: Codec<Value>, value: Value): Value | undefined {
  try {
    return decode(codec, encode(codec, value));
  } catch {
    return undefined;
  }
}

/** Returns the value, often with boundary values in some of its fields, if its codec accepts them. */
export function distortWithin<Value>(codec: Codec<Value>, original: Value, random: Random): Value {
  let value = original;
  for (let attempts = random.pick([0, 0, 2, 10]); attempts > 0; attempts -= 1) {
    value = roundTrip(codec, distort(value, random) as Value) ?? value;
  }
  return value;
}
