import { timingSafeEqual } from 'node:crypto';

/** Compares in constant time. Timing reveals only the length of the secret. */
export function isSameSecret(candidate: string, secret: string): boolean {
  const [actual, expected] = [Buffer.from(candidate), Buffer.from(secret)];
  return actual.length === expected.length && timingSafeEqual(actual, expected);
}
