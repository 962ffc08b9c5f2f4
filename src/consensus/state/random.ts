/**
 * The state of a mulberry32 generator. It is part of the replica, so that replays are
 * deterministic.
 */
export type RandomState = { value: number };

/** Returns a pseudorandom number in [0, 1). */
export function nextRandomFraction(random: RandomState): number {
  random.value = (random.value + 0x6d2b79f5) | 0;
  let mixed = Math.imul(random.value ^ (random.value >>> 15), 1 | random.value);
  mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed;
  return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32;
}

/** Returns a pseudorandom duration in [lowMs, highMs). */
export function nextRandomBetween(random: RandomState, lowMs: number, highMs: number): number {
  return lowMs + nextRandomFraction(random) * (highMs - lowMs);
}
