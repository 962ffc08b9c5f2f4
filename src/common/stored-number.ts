/** Bounds the work per key. It is enough for any 64-bit integer or JavaScript number. */
const numberMaxLength = 32;
const numberPattern = /^-?\d+(?:\.\d+)?(?:[eE][+-]?\d+)?\r?\n?$/;

/**
 * Reads a key's value as a decimal number, or returns NaN. Rounding keeps the order, so a comparison
 * of any counter with a safe integer is exact. This is replicated behaviour.
 */
export const parseStoredNumber = (value = ''): number =>
  value.length <= numberMaxLength && numberPattern.test(value) ? Number(value) : Number.NaN;
